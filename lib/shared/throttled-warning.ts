import type { Log } from './log.js';
import { type Clock, Coalescer } from './coalescer.js';
import type { WarningCode } from './warning-codes.js';

/** Minimum time between two warnings of one kind, so that bad events cannot flood the log. */
const INTERVAL_MS = 10_000;

/** Its timers do not keep the process alive. */
const CLOCK: Clock = {
  now: () => performance.now(),
  schedule(at, callback) {
    const timer = setTimeout(callback, Math.max(0, at - performance.now())).unref();
    return () => clearTimeout(timer);
  },
};

/** Logs the first warning at once, and the latest one with a count at the end of each interval. */
export class ThrottledWarning {
  private readonly warnings: Coalescer<{ latest: string; count: number }>;

  constructor(logger: Log, code: WarningCode, level: 'warn' | 'error' = 'warn') {
    this.warnings = new Coalescer(CLOCK, {
      intervalMs: INTERVAL_MS,
      merge: (pending, { latest }) => ({ latest, count: (pending?.count ?? 0) + 1 }),
      emit: ({ latest, count }) =>
        logger[level](code, count === 1 ? latest : `${latest} (and ${count - 1} more like this)`),
    });
  }

  warn(message: string): void {
    this.warnings.add({ latest: message, count: 1 });
  }

  /** Logs what was suppressed, and lets the next warning through at once. */
  reportPending(): void {
    this.warnings.reset();
  }
}
