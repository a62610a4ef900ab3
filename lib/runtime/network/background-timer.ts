import { ownContext } from './own-context.js';
import { setTimeout } from './system-timers.js';

/** A timer in real time, for housekeeping. It does not keep the process alive, and a test's fake timers do not see it. */
export class BackgroundTimer {
  private isRunning = false;

  constructor(private readonly callback: () => void) {}

  /** Does nothing if the timer is running already. */
  start(delayMs: number): void {
    if (this.isRunning) return;
    this.isRunning = true;
    ownContext.runInAsyncScope(() => setTimeout(this.fire, delayMs).unref());
  }

  private readonly fire = (): void => {
    this.isRunning = false;
    this.callback();
  };
}
