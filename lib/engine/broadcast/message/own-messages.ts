import { Fifo } from '../../base/fifo.js';
import type { EngineContext } from '../../context/engine-context.js';
import type { BroadcastEvent, ChannelEvent } from '../../context/engine-event.js';

/** The reserved zone of the host's own protocol messages. They are not counted as the application's. */
export const NOTICE_ZONE = '\0gwyh';

/** A notice is for the host itself, so it does not count as a delivered broadcast. */
export function isNotice(event: BroadcastEvent | ChannelEvent): boolean {
  return event.type === 'channel' && event.zone === NOTICE_ZONE;
}

/** Messages accepted within this many ms share an entry. */
const RUN_MS = 1_000;

/** Time for a confirmation to arrive, ms. */
const CONFIRMATION_MS = 5_000;

/** Beyond this many entries the last one grows, and counts become estimates. */
const MAX_RUNS = 4_096;

/** Consecutive own messages with the same number of segments. */
interface Run {
  readonly at: number;
  readonly segments: number;
  messages: number;
  lastSequence: number;
}

/** Tracks which own messages no peer has confirmed yet, and reports those that none ever does. */
export class OwnMessages {
  /** How many messages are neither confirmed nor reported. */
  unconfirmed = 0;
  /** Every sequence up to here is confirmed or reported. */
  settled = 0;
  private readonly runs = new Fifo<Run>();
  private lastSequence = 0;

  constructor(private readonly context: EngineContext) {}

  /** @param lastSequence that of the message's last segment. */
  accepted(lastSequence: number, now: number): void {
    const segments = lastSequence - this.lastSequence;
    const run = this.runs.peekLast();
    const isNext = run?.lastSequence === this.lastSequence && run.segments === segments;
    this.lastSequence = lastSequence;
    this.unconfirmed++;
    if (run !== undefined && ((isNext && now - run.at < RUN_MS) || this.runs.length >= MAX_RUNS)) {
      run.messages++;
      run.lastSequence = lastSequence;
    } else this.runs.push({ at: now, segments, messages: 1, lastSequence });
  }

  /** The sequences up to this one belong to a message that is not tracked. */
  skip(lastSequence: number): void {
    this.lastSequence = lastSequence;
  }

  /** Messages up to this sequence can no longer be sent. */
  discarded(sequence: number): void {
    const count = this.countUndelivered(sequence);
    if (count > 0) this.context.events.push({ type: 'undelivered', count, sequence });
  }

  /** Like `discarded()`, but returns the count instead of raising an event. */
  countUndelivered(sequence: number): number {
    const count = this.settle(sequence);
    this.context.counters.broadcastsUndelivered += count;
    return count;
  }

  /**
   * Reports what has aged out of the repair cache unconfirmed. What a full cache evicts sooner may have arrived: a
   * confirmation takes longer than a fast stream takes to fill the cache.
   */
  expire(evicted: number, now: number): void {
    const acceptedBy = now - this.context.options.repairCache.maxAgeMs - CONFIRMATION_MS;
    const run = this.runs.toArray().findLast(({ at }) => at <= acceptedBy);
    this.discarded(Math.min(run?.lastSequence ?? 0, evicted));
  }

  /** Stops tracking the messages that end by this sequence, as when a peer confirms them. Returns their number. */
  settle(sequence: number): number {
    const before = this.unconfirmed;
    this.settled = Math.max(this.settled, sequence);
    for (let run = this.runs.peek(); run !== undefined; run = this.runs.peek()) {
      const left = Math.min(run.messages, Math.max(0, Math.ceil((run.lastSequence - sequence) / run.segments)));
      this.unconfirmed -= run.messages - left;
      run.messages = left;
      if (left > 0) break;
      this.runs.shift();
    }
    return before - this.unconfirmed;
  }
}
