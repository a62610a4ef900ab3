import type { Peer } from '../../peers/peer.js';
import { ForwardingMode } from '../../wire/frame.js';
import { isOfStream, segmentOf } from '../../wire/segment-frame.js';
import type { OriginStream } from './origin-stream.js';
import type { SegmentCache } from './segment-cache.js';

/** Segments of longer messages that wait for a peer: they need not be sent again. */
interface QueuedRange {
  readonly from: number;
  readonly upTo: number;
}

const NOTHING: QueuedRange = { from: Infinity, upTo: -Infinity };

/** The range of this stream's bulk segments queued for the peer. */
export function queuedRangeOf(stream: OriginStream, peer: Peer): QueuedRange {
  const { outbox } = peer;
  const from = sequenceIn(stream, outbox.firstBulkIn(stream.lane));
  const upTo = sequenceIn(stream, outbox.lastBulkIn(stream.lane));
  return from === undefined || upTo === undefined ? NOTHING : { from, upTo };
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

/** Whether the frame's segment is in the queued range. */
export function isQueued(frame: Uint8Array, { from, upTo }: QueuedRange): boolean {
  if (upTo < from) return false;
  const { sequence, count } = segmentOf(frame)!;
  // Small messages overtake long ones.
  return sequence >= from && sequence <= upTo && count > 1;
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

function sequenceIn(stream: OriginStream, frame: Uint8Array | undefined): number | undefined {
  const segment = frame === undefined ? undefined : segmentOf(frame);
  return segment !== undefined && isOfStream(segment, stream) ? segment.sequence : undefined;
}
