import type { LeftBehindReason } from '../../monitoring/warnings/left-behind-warnings.js';
import { WaitBudget } from './wait-budget.js';

/** While half of the send queue is in use, a consumer that holds more than this part of it is short of memory. */
export const MEMORY_SHARE = 1 / 32;

/** Emits do not wait for a consumer that has finished nothing for this long, ms. */
export const NO_PROGRESS_MS = 5_000;

/** The count of recent events halves in this time, ms. */
const HALF_LIFE_MS = 5_000;

/** What an emit may wait for: a listener, a queue group, a replica, or the links that carry gossip. */
export abstract class Consumer {
  /** While no more than this is pending, emits do not wait for the consumer. 0 if the normal limit applies. */
  raisedLimit = 0;
  /** How long emits have waited at the raised limit, ms. */
  waitedAtLimitMs = 0;
  /** Whether memory was short when the limit was last set. */
  wasMemoryShort = false;
  /** Whether the limit was raised because waiting cannot bound the backlog. Its oldest events may then be dropped. */
  isOverloaded = false;
  readonly waitBudget = new WaitBudget();
  /** A decaying count of the events that it was sent. */
  recentEvents = 0;
  private period = 0;

  /** The size of its backlog, in any unit. */
  abstract readonly pending: number;
  abstract readonly isMemoryShort: boolean;

  /** Whether the backlog, with `unsent` more events, exceeds this share of what the consumer should have at most. */
  abstract isBehind(share: number, unsent: number, now: number): boolean;

  /** Whether emits wait for the consumer when it is behind. */
  abstract setsPace(now: number): boolean;

  /** Its name in the log. Without one, waits are neither logged nor counted. */
  describe?(): string;

  countEvents(events: number, now: number): void {
    const period = Math.floor(now / HALF_LIFE_MS);
    this.recentEvents = events + this.recentEvents / 2 ** (period - this.period);
    this.period = period;
  }

  raiseLimit(pending: number, isOverloaded = false): void {
    this.raisedLimit = pending;
    this.isOverloaded = isOverloaded;
    this.waitedAtLimitMs = 0;
    this.wasMemoryShort = this.isMemoryShort;
  }

  resetLimit(): void {
    this.raiseLimit(0);
  }

  /** Whether that many waiting emits may come from all the handlers that could make room, which would be a deadlock. */
  isBlockedBy(_callers: number): boolean {
    return false;
  }

  /** Whether it has stopped answering for a moment, or has only just started. */
  isPaused(_now: number): boolean {
    return false;
  }

  /** Requests a progress report. */
  poll(_now: number): void {}

  /** Returns a test of whether it has finished its present events. Undefined if others must not be compared with it. */
  watch(_now: number): ((now: number) => boolean) | undefined {
    return undefined;
  }

  leaveBehind(_reason: LeftBehindReason): void {}
}
