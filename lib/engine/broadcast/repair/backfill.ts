import { Timer } from '../../base/timer-heap.js';
import type { EngineContext } from '../../context/engine-context.js';
import { Priority } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import type { Peer } from '../../peers/peer.js';
import { Frame } from '../../wire/frame.js';
import type { MessagePackReader } from '../../wire/message-pack-reader.js';
import type { OriginStream } from '../stream/origin-stream.js';
import type { SegmentCache } from '../stream/segment-cache.js';
import type { Streams } from '../stream/streams.js';
import { chooseHolder } from './holder-selection.js';
import { REPAIR_RETRY_ROUND_TRIPS, type Retransmission } from './retransmission.js';
import { readStreamControl, writeStreamControl } from '../../wire/stream-control-frames.js';

/**
 * Delay before the first request, ms. A shorter one requests segments that were only reordered; a longer one delays
 * missed events until a fast stream's window has passed them.
 */
export const BACKFILL_DELAY_MS = 20;
const BACKFILL_BACKOFF = 1.5;

/** Max unanswered requests in a row, over about 12 s. Enough for 30 % loss; more would only waste datagrams. */
export const BACKFILL_ATTEMPTS = 14;

interface Query {
  readonly timer: Timer;
  attempts: number;
}

/** Finds where a stream starts on this node. See "Where a stream starts" in docs/internals/protocol/broadcast.md. */
export class Backfill {
  private readonly queries = new Map<OriginStream, Query>();

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly streams: Streams,
    private readonly cache: SegmentCache,
    private readonly retransmission: Retransmission,
  ) {}

  /** Call when a stream is created or restarted. */
  onStreamCreated(stream: OriginStream, now: number): void {
    if (stream.window.expectedFrom <= 1) return;
    const timer = new Timer(at => this.sendRequest(stream, at));
    this.queries.set(stream, { timer, attempts: 0 });
    stream.isBackfilling = true;
    this.context.timers.set(timer, now + BACKFILL_DELAY_MS);
  }

  forget(stream: OriginStream): void {
    const query = this.queries.get(stream);
    if (query === undefined) return;
    this.context.timers.cancel(query.timer);
    this.queries.delete(stream);
    stream.isBackfilling = false;
  }

  /** A node that cannot answer stays silent, and the requester tries another. */
  onRequest(peer: Peer, reader: MessagePackReader, now: number): void {
    const [name, before, ageMs] = readStreamControl(reader);
    const stream = reader.failed ? undefined : this.streams.table.findBoot(name);
    if (stream === undefined) return;
    const count = this.cache.countSince(stream, before, now - ageMs);
    if (count > 0 || this.knowsOfNone(stream, before, ageMs, now)) {
      const frame = writeStreamControl(this.context.writer, Frame.backfillReply, stream, before, count);
      this.peers.send(peer, Priority.control, frame);
    }
  }

  /** Returns the stream if its start is now known. */
  onReply(reader: MessagePackReader, now: number): OriginStream | undefined {
    const [name, before, count] = readStreamControl(reader);
    if (count >= before) reader.fail();
    const stream = reader.failed ? undefined : this.streams.table.findBoot(name);
    if (stream === undefined) return undefined;
    const query = this.queries.get(stream);
    if (query === undefined) return undefined;
    const { expectedFrom } = stream.window;
    this.retransmission.expectFrom(stream, before - count, now);
    // The peer may have gaps itself, so repeat until a reply adds nothing.
    if (stream.window.expectedFrom < expectedFrom) query.attempts = 0;
    else if (before === expectedFrom) this.forget(stream);
    return stream.isBackfilling ? undefined : stream;
  }

  private sendRequest(stream: OriginStream, now: number): void {
    const query = this.queries.get(stream)!;
    const { expectedFrom } = stream.window;
    if (expectedFrom <= 1 || query.attempts >= BACKFILL_ATTEMPTS) return this.forget(stream);
    const wanted = { upTo: expectedFrom - 1, isOverdue: query.attempts > 0 };
    const peer = chooseHolder(this.peers.broadcastLinks, stream, wanted, query.attempts++);
    if (peer !== undefined) {
      const ageMs = Math.floor(this.streams.expectedSpanMs(now));
      const frame = writeStreamControl(this.context.writer, Frame.backfillRequest, stream, expectedFrom, ageMs);
      this.peers.send(peer, Priority.control, frame);
      this.context.counters.backfillsRequested++;
    }
    const roundTripsMs = REPAIR_RETRY_ROUND_TRIPS * (peer?.roundTrip.smoothedMs ?? 0);
    const delayMs = BACKFILL_DELAY_MS * BACKFILL_BACKOFF ** query.attempts;
    this.context.timers.set(query.timer, now + Math.max(delayMs, roundTripsMs));
  }

  /** Whether a count of 0 is reliable: the previous segment arrived earlier, or the local backfill has ended. */
  private knowsOfNone(stream: OriginStream, before: number, ageMs: number, now: number): boolean {
    const { window } = stream;
    if (before > window.expectedFrom) return window.has(before - 1);
    return !this.queries.has(stream) && ageMs <= this.streams.expectedSpanMs(now);
  }
}
