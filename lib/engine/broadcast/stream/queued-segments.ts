import type { QueuedFrames } from '../../peers/fair-queue.js';
import { Priority } from '../../peers/outbox.js';
import type { Peer } from '../../peers/peer.js';
import { ForwardingMode, Frame } from '../../wire/frame.js';
import { isOfStream, segmentOf } from '../../wire/segment-frame.js';
import type { OriginStream } from './origin-stream.js';
import type { SegmentCache } from './segment-cache.js';

/** The source of a stream that saturates the way here counts as interrupted after this long without data, ms. */
const SATURATED_GAP_MS = 200;

/** The sequences from the first to the last frame in one queue of a peer's outbox. */
interface QueuedRange {
  readonly from: number;
  readonly upTo: number;
}

const NOTHING: QueuedRange = { from: Infinity, upTo: -Infinity };

/** Returns a test for the stream's frames that are now queued for the peer, and so need not be sent again. */
export function queuedFor(stream: OriginStream, { outbox }: Peer): (frame: Uint8Array) => boolean {
  // Small messages overtake long ones, so each kind has its own range.
  const small = rangeOf(stream, outbox.framesIn(Priority.event, stream.lane));
  const long = rangeOf(stream, outbox.framesIn(Priority.bulk, stream.lane));
  return frame => {
    if (small === NOTHING && long === NOTHING) return false;
    const { sequence, count } = segmentOf(frame)!;
    const { from, upTo } = count > 1 ? long : small;
    return sequence >= from && sequence <= upTo;
  };
}

/** Retransmissions queued for the peer. On a slow link it repeats its NACK before they are sent. */
export function queuedRepairsOf(stream: OriginStream, peer: Peer): ReadonlySet<number> {
  const frames = peer.outbox.framesIn(Priority.repair, stream.lane).toArray();
  return new Set(frames.flatMap(frame => sequenceIn(stream, frame) ?? []));
}

/** Whether the stream's next segments wait in the queue of its source, so that other peers could only add copies. */
export function isQueuedForUs({ routing, activeAt }: OriginStream, now: number): boolean {
  return now < routing.saturatedUntil && now - activeAt < SATURATED_GAP_MS;
}

/** Whether a large message is still being received, or is queued for an eager peer. */
export function isLargeInFlight({ large, window, links, lane }: OriginStream): boolean {
  if (large === undefined) return false;
  if (window.settled < large.last) return true;
  for (const { peer, sendMode } of links.values()) {
    if (sendMode === ForwardingMode.eager && peer.outbox.framesIn(Priority.bulk, lane).length > 0) return true;
  }
  return false;
}

/** Age of the oldest cached segment that is next in a send queue of these links, ms; 0 when none waits. */
export function sendDelayMs(
  links: readonly Peer[],
  streams: Iterable<OriginStream>,
  cache: SegmentCache,
  now: number,
): number {
  let oldest = now;
  for (const { outbox } of links) {
    if (!outbox.hasData) continue;
    for (const stream of streams) {
      for (const priority of [Priority.event, Priority.bulk, Priority.repair]) {
        const sequence = sequenceIn(stream, outbox.framesIn(priority, stream.lane).peek());
        if (sequence !== undefined) oldest = Math.min(oldest, cache.arrivalOf(stream, sequence));
      }
    }
  }
  return now - oldest;
}

/** Empty unless the first and last frames belong to the stream, which shares its lane with others. */
function rangeOf(stream: OriginStream, frames: QueuedFrames): QueuedRange {
  const first = frames.peek();
  const last = frames.peekLast();
  if (sequenceIn(stream, first) === undefined || sequenceIn(stream, last) === undefined) return NOTHING;
  const head = segmentOf(first!)!;
  // A marker follows the messages that it stands for.
  const from = first![1] === Frame.marker ? head.last + 1 : head.sequence;
  return { from, upTo: segmentOf(last!)!.last };
}

function sequenceIn(stream: OriginStream, frame: Uint8Array | undefined): number | undefined {
  const segment = frame === undefined ? undefined : segmentOf(frame);
  return segment !== undefined && isOfStream(segment, stream) ? segment.sequence : undefined;
}
