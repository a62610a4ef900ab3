import { Timer } from '../../../engine/index.js';
import type { Topic } from '../log/topic.js';
import type { Consumer } from './consumer.js';
import type { Survey } from './survey.js';

/** The longest time for which an emit waits, unless memory is short, ms. */
export const MAX_WAIT_MS = 1_000;

/**
 * | State      | What waits                        | Until                                   | Next                        |
 * | ---------- | --------------------------------- | --------------------------------------- | --------------------------- |
 * | `holding`  | Gossip in the send queue, no emit | Half of the normal limit is free        | `draining` if an emit joins |
 * | `draining` | Emits, above the normal limit     | The same                                |                             |
 * | `capping`  | Emits, above a raised limit       | The backlog is back at the raised limit |                             |
 *
 * Each also ends when the consumer no longer sets the pace, or by a timeout.
 */
export type WaitState = 'holding' | 'draining' | 'capping';

/** Shared by all that wait for one consumer. Times are monotonic ms. */
export class Wait {
  readonly promise: Promise<void>;
  /** Resolves the promise. */
  readonly end: () => void;
  readonly timer: Timer;
  /** The number of emits that wait, and the topic of the last. */
  callers = 0;
  topic: Topic | undefined;
  /** The time before this has been logged, and charged to the consumer's wait budget. */
  chargedUntil: number;
  /** The last timeout that found the backlog smaller, or the start. */
  progressAt: number;
  /** The backlog at the start, and at the last emit or timeout. */
  readonly firstPending: number;
  lastPending: number;
  private lastCallerAt: number;

  /** @param survey undefined in `capping`, which is too short to compare listeners. */
  constructor(
    public state: WaitState,
    readonly consumer: Consumer,
    readonly survey: Survey | undefined,
    private readonly beganAt: number,
    onTimeout: (wait: Wait, now: number) => void,
  ) {
    ({ promise: this.promise, resolve: this.end } = Promise.withResolvers<void>());
    this.timer = new Timer(now => onTimeout(this, now));
    this.chargedUntil = beganAt;
    this.progressAt = beganAt;
    this.lastCallerAt = beganAt;
    this.firstPending = consumer.pending;
    this.lastPending = consumer.pending;
  }

  /**
   * Whether new callers were still arriving in the second half of the wait. Loops that await their emits have all stopped
   * by then, so these callers are independent, like HTTP requests, and waiting does not slow them.
   */
  get isOverloaded(): boolean {
    return this.lastCallerAt - this.beganAt >= MAX_WAIT_MS / 2;
  }

  addCaller(topic: Topic, pending: number, now: number): void {
    if (this.state === 'holding') this.state = 'draining';
    this.topic = topic;
    this.callers++;
    this.lastCallerAt = now;
    this.lastPending = pending;
  }
}
