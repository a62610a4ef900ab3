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
  /** Whether it includes the small messages. They overtake long ones, unless a graft queued them together. */
  readonly hasSmall: boolean;
  readonly hasLong: boolean;
}

/** The ranges of this stream's segments that are queued for the peer, and so need not be sent again. */
export function queuedRangesOf(stream: OriginStream, { outbox }: Peer): QueuedRange[] {
  const { lane } = stream;
  return [
    rangeOf(stream, outbox.firstEventIn(lane), outbox.lastEventIn(lane), false),
    rangeOf(stream, outbox.firstBulkIn(lane), outbox.lastBulkIn(lane), true),
  ].filter(range => range !== undefined);
}

/** Retransmissions queued for the peer. On a slow link it repeats its NACK before they are sent. */
export function queuedRepairsOf(stream: OriginStream, peer: Peer): ReadonlySet<number> {
  const sequences = new Set<number>();
  peer.outbox.forEachRepairIn(stream.lane, frame => {
    const sequence = sequenceIn(stream, frame);
    if (sequence !== undefined) sequences.add(sequence);
  });
  return sequences;
}

/** Whether the frame's segment is in the queued ranges. */
export function isQueued(frame: Uint8Array, ranges: readonly QueuedRange[]): boolean {
  if (ranges.length === 0) return false;
  const { sequence, count } = segmentOf(frame)!;
  return ranges.some(
    ({ from, upTo, hasSmall, hasLong }) => sequence >= from && sequence <= upTo && (count > 1 ? hasLong : hasSmall),
  );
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
    if (sendMode === ForwardingMode.eager && peer.outbox.firstBulkIn(lane) !== undefined) return true;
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
      const { lane } = stream;
      for (const frame of [outbox.firstEventIn(lane), outbox.firstBulkIn(lane), outbox.firstRepairIn(lane)]) {
        const sequence = sequenceIn(stream, frame);
        if (sequence !== undefined) oldest = Math.min(oldest, cache.arrivalOf(stream, sequence));
      }
    }
  }
  return now - oldest;
}

/** Undefined unless both frames belong to the stream, which shares its lane with others. */
function rangeOf(
  stream: OriginStream,
  first: Uint8Array | undefined,
  last: Uint8Array | undefined,
  hasLong: boolean,
): QueuedRange | undefined {
  if (sequenceIn(stream, first) === undefined || sequenceIn(stream, last) === undefined) return undefined;
  const head = segmentOf(first!)!;
  // A marker follows the messages that it stands for.
  const from = first![1] === Frame.marker ? head.last + 1 : head.sequence;
  const startsSmall = head.count === 1;
  const tail = segmentOf(last!)!;
  return { from, upTo: tail.last, hasSmall: startsSmall || tail.count === 1, hasLong };
}

function sequenceIn(stream: OriginStream, frame: Uint8Array | undefined): number | undefined {
  const segment = frame === undefined ? undefined : segmentOf(frame);
  return segment !== undefined && isOfStream(segment, stream) ? segment.sequence : undefined;
}
