import type { LeftBehindReason } from '../../warnings/left-behind-warnings.js';
import { WaitBudget } from './wait-budget.js';

/** While half of the send queue is in use, a consumer that holds more than this part of it is short of memory. */
export const MEMORY_SHARE = 1 / 32;

/** The count of recent events halves in this time, ms. */
const HALF_LIFE_MS = 5_000;

/** What an emit may wait for: a listener, a queue group, or the links that carry gossip. */
export abstract class Consumer {
  /** Emits do not wait while no more than this is pending. */
  raisedLimit = 0;
  /** How long emits have waited at that level, ms, and whether memory was short when it was set. */
  waitedAtLimitMs = 0;
  wasMemoryShort = false;
  /** Whether callers keep coming, so that waiting cannot bound the backlog. */
  isOverloaded = false;
  readonly waitBudget = new WaitBudget();
  /** Its recent events. */
  offered = 0;
  private period = 0;

  /** The size of its backlog, in any unit. */
  abstract readonly pending: number;
  abstract readonly isMemoryShort: boolean;

  /** Whether the backlog, with `unsent` more events, exceeds this share of what the consumer should have. */
  abstract isBehind(share: number, unsent: number, now: number): boolean;

  /** Whether to wait for it, given that it is behind. */
  abstract isFollowed(now: number): boolean;

  /** Its name in the log. Without one, waits are neither logged nor counted. */
  describe?(): string;

  countOffered(events: number, now: number): void {
    const period = Math.floor(now / HALF_LIFE_MS);
    this.offered = events + this.offered / 2 ** (period - this.period);
    this.period = period;
  }

  allow(pending: number, isOverloaded = false): void {
    this.raisedLimit = pending;
    this.isOverloaded = isOverloaded;
    this.waitedAtLimitMs = 0;
    this.wasMemoryShort = this.isMemoryShort;
  }

  /** Whether so many callers may be all the handlers that could make room. */
  isBlockedBy(_callers: number): boolean {
    return false;
  }

  /** Whether it has stopped answering for a moment, or has only just started. */
  isPaused(_now: number): boolean {
    return false;
  }

  /** Requests a progress report. */
  poll(_now: number): void {}

  /** Returns a test of whether it has finished its present events. Undefined if its rate is no yardstick for others. */
  watch(_now: number): ((now: number) => boolean) | undefined {
    return undefined;
  }

  leaveBehind(_reason: LeftBehindReason): void {}
}
