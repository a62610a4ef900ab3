import { type Clock, type Log, LogThrottle } from '../../../shared/index.js';

/** Waiting is logged when it adds up to this much within a log interval, ms. A short burst is not worth a line. */
const LOGGED_MS = 1_000;
const LOG_INTERVAL_MS = 30_000;

export class BackpressureWarnings {
  /** Total time in which at least one emit waited, ms. */
  totalMs = 0;
  private readonly throttle: LogThrottle;
  private countedUntil = 0;
  private periodStart = -Infinity;
  private periodMs = 0;

  constructor(
    clock: Clock,
    private readonly logger: Log,
  ) {
    this.throttle = new LogThrottle(clock, LOG_INTERVAL_MS);
  }

  /** @param describe says what has waited for whom, such as `"order.paid" for "billing" on "host-1"`. */
  add(since: number, now: number, describe: () => string): void {
    const ms = now - Math.max(since, this.countedUntil);
    this.countedUntil = now;
    this.totalMs += ms;
    if (since - this.periodStart >= LOG_INTERVAL_MS) {
      this.periodStart = since;
      this.periodMs = 0;
    }
    this.periodMs += ms;
    if (this.periodMs < LOGGED_MS || !this.throttle.admit()) return;
    this.logger.warn(
      'GWYH_EVENT_BACKPRESSURE',
      `Backpressure delays emits of ${describe()}, which is not keeping up. Other listeners get the events without ` +
        'delay.',
    );
  }
}
