/**
 * Calls back shortly before the platform may kill a process that shuts down. A platform counts from its signal, whereas
 * several steps of the shutdown have a grace period each.
 */
export class KillDeadline {
  /** An application that goes on serving on purpose, as with Terminus's delay, has been given more time. */
  isServing = (): boolean => false;
  private timer: NodeJS.Timeout | undefined;

  constructor(
    private readonly delayMs: number,
    private readonly onNear: () => void,
  ) {}

  /** Does nothing while the time runs, or after the callback. */
  start(): void {
    this.timer ??= setTimeout(() => this.expire(), this.delayMs).unref();
  }

  stop(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
  }

  private expire(): void {
    if (this.isServing()) this.stop();
    else this.onNear();
  }
}
