import type { Clock } from '../base/coalescer.js';
import { LogThrottle } from '../logging/log-throttle.js';
import type { GwyhLogger } from '../logging/logger.js';

/** The longest time for which backpressure delays the promise of one emit, ms. */
export const MAX_WAIT_MS = 1_000;

/** Waiting is logged when it adds up to this much within a log interval, ms. A short burst is not worth a line. */
const LOGGED_MS = 1_000;
const LOG_INTERVAL_MS = 30_000;

/** Shared by the emits that wait for the same listener or group. */
export interface EmitWait {
  readonly promise: Promise<void>;
  /** Resolves the promise. Does nothing if the wait has ended. */
  release(): void;
}

/** Delays the promises of emits, for `MAX_WAIT_MS` at most, and counts and logs the delay. Events are never delayed. */
export class EmitWaits {
  /** Total time in which at least one emit waited, ms. */
  totalMs = 0;
  private readonly open = new Set<EmitWait>();
  private readonly throttle: LogThrottle;
  private countedUntil = 0;
  private periodStart = -Infinity;
  private periodMs = 0;

  constructor(
    private readonly clock: Clock,
    private readonly logger: Pick<GwyhLogger, 'warn'>,
  ) {
    this.throttle = new LogThrottle(clock, LOG_INTERVAL_MS);
  }

  /**
   * @param describe says what waits for whom, such as `"order.paid" for "billing" on "host-1"`.
   * @param onEnd called once, before the promise resolves.
   */
  begin(describe: () => string, onEnd: (hasTimedOut: boolean) => void): EmitWait {
    const since = this.clock.now();
    let resolve!: () => void;
    const end = (hasTimedOut: boolean): void => {
      if (!this.open.delete(wait)) return;
      cancel();
      this.count(since, describe);
      onEnd(hasTimedOut);
      resolve();
    };
    const cancel = this.clock.schedule(since + MAX_WAIT_MS, () => end(true));
    const wait = { promise: new Promise<void>(settle => (resolve = settle)), release: () => end(false) };
    this.open.add(wait);
    return wait;
  }

  releaseAll(): void {
    for (const wait of this.open) wait.release();
  }

  private count(since: number, describe: () => string): void {
    const now = this.clock.now();
    const ms = now - Math.max(since, this.countedUntil);
    this.countedUntil = now;
    this.totalMs += ms;
    if (since - this.periodStart >= LOG_INTERVAL_MS) [this.periodStart, this.periodMs] = [since, 0];
    this.periodMs += ms;
    if (this.periodMs < LOGGED_MS || !this.throttle.admit()) return;
    this.logger.warn(
      `Backpressure delays emits of ${describe()}, which is not keeping up. Other listeners get the events at once.`,
    );
  }
}
