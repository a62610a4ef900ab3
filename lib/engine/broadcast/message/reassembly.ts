import type { Counters } from '../../context/counters.js';
import type { LostMessage } from '../../context/engine-event.js';
import type { Segment } from '../../wire/segment-frame.js';
import type { OriginStream } from '../stream/origin-stream.js';
import { PartialMessage, PartialMessages } from './partial-messages.js';

/** Min time without progress before a message is abandoned, ms. Matches the default repair cache age. */
export const REASSEMBLY_STALL_MS = 30_000;

/** Reassembly memory, in max-size messages. With fewer, concurrent senders evict each other's messages. */
export const CONCURRENT_LARGEST_MESSAGES = 8;

/**
 * Fewest payload bytes of a segment that is not its message's last. Ours carry twice as much; without this bound one
 * small segment could claim a message of 65,536 slots.
 */
export const MIN_SEGMENT_BYTES = 512;

/** Max partial messages, at a few hundred bytes of bookkeeping each. Too few cause the same evictions. */
export const MAX_PARTIALS = 4_096;

/** An abandoned message. `zones` is known only if its first segment arrived. */
export interface IncompleteMessage extends Omit<LostMessage, 'origin'> {
  readonly stream: OriginStream;
  readonly zones: readonly string[] | undefined;
}

/** Has the sequence of its first segment. */
type CompleteMessage = Pick<Segment, 'sequence' | 'payload' | 'zones' | 'hops'>;

/** Puts messages of several segments together, within a bound of memory. */
export class Reassembly {
  private readonly partials = new PartialMessages();
  /** Lookup cache: consecutive segments usually belong to one message. */
  private last: PartialMessage | undefined;
  bytes = 0;

  constructor(
    private readonly maxMessageBytes: number,
    private readonly counters: Counters,
    private readonly onGivenUp: (message: IncompleteMessage) => void,
    /** Called once for a message that is too large or contradicts itself. */
    private readonly onRefused: (stream: OriginStream, zones: readonly string[] | undefined) => void,
  ) {}

  get pending(): number {
    return this.partials.size;
  }

  /** Takes one segment that has not been seen before; returns the message when this was the last one. */
  add(stream: OriginStream, segment: Segment, now: number): CompleteMessage | undefined {
    if ((segment.count - 1) * MIN_SEGMENT_BYTES > this.maxMessageBytes) {
      this.counters.drop('message_refused');
      if (segment.index === 0) this.onRefused(stream, segment.zones);
      return undefined;
    }
    const start = segment.sequence - segment.index;
    let partial = this.last;
    if (partial === undefined || partial.start !== start || partial.tag !== stream.tag) {
      this.last = partial = this.partialOf(stream, start, segment, now);
    }
    partial.progressAt = now;
    if (partial.isRefused) return undefined;
    if (segment.index === 0) partial.zones = segment.zones;
    const payloadBytes = partial.payloadBytes + segment.payload.length;
    const contradicts = partial.count !== segment.count || partial.parts[segment.index] !== undefined;
    if (contradicts || payloadBytes > this.maxMessageBytes) {
      this.counters.drop('message_refused');
      this.onRefused(stream, partial.zones);
      this.release(partial);
      this.partials.refuse(partial);
      this.makeRoom(partial);
      return undefined;
    }
    partial.parts[segment.index] = segment.payload;
    partial.received++;
    partial.payloadBytes = payloadBytes;
    this.bytes += segment.payload.length;
    if (partial.received < partial.count) {
      this.makeRoom(partial);
      return undefined;
    }
    this.remove(partial);
    const { zones, hops } = partial;
    const payload = join(partial.parts as Uint8Array[], partial.payloadBytes);
    this.release(partial);
    return { sequence: start, payload, zones, hops };
  }

  /** Gives up what has stalled for longer than the repair caches keep segments. */
  expire(now: number, maxAgeMs = 0): void {
    for (const partial of this.partials) {
      // On a slow link its missing segments may be queued behind those of other messages.
      const { gap, window } = partial.stream;
      const repair = window.settled < partial.start + partial.count - 1 ? gap?.requests[0] : undefined;
      const progressAt = Math.max(partial.progressAt, repair?.progressAt ?? -Infinity);
      if (now - progressAt < Math.max(REASSEMBLY_STALL_MS, maxAgeMs)) continue;
      this.giveUp(partial, 'stalled');
      this.remove(partial);
    }
  }

  /** Each step frees one message, so the work per segment is constant on average. */
  private makeRoom(newest: PartialMessage): void {
    const { partials } = this;
    while (partials.size > MAX_PARTIALS) {
      const partial = oldestExcept(partials.oldest!, newest);
      this.giveUp(partial, 'crowded_out');
      this.remove(partial);
    }
    // One message cannot exceed the bound, so there is another.
    while (this.bytes > this.maxMessageBytes * CONCURRENT_LARGEST_MESSAGES) {
      const partial = oldestExcept(partials.oldestActive!, newest);
      this.giveUp(partial, 'crowded_out');
      // Keep the entry to drop its remaining segments, which would evict other messages.
      partials.refuse(partial);
    }
  }

  private giveUp(partial: PartialMessage, reason: LostMessage['reason']): void {
    const { stream, start, zones, count, received, payloadBytes, isRefused } = partial;
    this.release(partial);
    // What was refused has been counted.
    if (isRefused) return;
    this.counters.drop(reason === 'stalled' ? 'reassembly_stalled' : 'reassembly_full');
    this.onGivenUp({
      stream,
      zones,
      sequence: start,
      receivedBytes: payloadBytes,
      segments: count,
      missingSegments: count - received,
      reason,
    });
  }

  private partialOf(stream: OriginStream, start: number, { count, hops }: Segment, now: number): PartialMessage {
    let partial = this.partials.find(stream.tag, start);
    if (partial !== undefined) return partial;
    partial = new PartialMessage(stream, stream.tag, start, count, hops, now);
    this.partials.add(partial);
    this.bytes += partial.footprint;
    return partial;
  }

  private remove(partial: PartialMessage): void {
    this.partials.remove(partial);
    if (this.last === partial) this.last = undefined;
  }

  private release(partial: PartialMessage): void {
    this.bytes -= partial.footprint;
    partial.payloadBytes = 0;
    partial.parts.length = 0;
  }
}

function oldestExcept(oldest: PartialMessage, spared: PartialMessage): PartialMessage {
  return oldest === spared ? oldest.newer! : oldest;
}

function join(parts: readonly Uint8Array[], bytes: number): Uint8Array {
  const payload = new Uint8Array(bytes);
  let position = 0;
  for (const part of parts) {
    payload.set(part, position);
    position += part.length;
  }
  return payload;
}
