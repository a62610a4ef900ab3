import type { GwyhLogger } from '../../runtime/logging/logger.js';

/** Minimum time between two warnings of one kind, so that bad events cannot flood the log. */
const INTERVAL_MS = 10_000;

/** Logs the first warning at once, and the latest one with a count at the end of each interval. */
export class ThrottledWarning {
  private timer: NodeJS.Timeout | undefined;
  private latest = '';
  private count = 0;

  constructor(private readonly logger: Pick<GwyhLogger, 'warn'>) {}

  warn(message: string): void {
    this.latest = message;
    this.count++;
    if (this.timer === undefined) this.endInterval();
  }

  /** Logs what was suppressed and stops the timer. */
  flush(): void {
    const { latest, count } = this;
    clearTimeout(this.timer);
    this.timer = undefined;
    this.count = 0;
    if (count > 0) this.logger.warn(count === 1 ? latest : `${latest} (and ${count - 1} more like this)`);
  }

  private readonly endInterval = (): void => {
    const isActive = this.count > 0;
    this.flush();
    if (isActive) this.timer = setTimeout(this.endInterval, INTERVAL_MS).unref();
  };
}
