import * as system from '../network/system-timers.js';

/** Counts what runs, and waits for it to end. */
export class InFlight {
  size = 0;
  private idleListeners: (() => void)[] = [];

  /** Counts one more, until {@link end}. */
  begin(): void {
    this.size++;
  }

  end(): void {
    this.size--;
    if (this.size > 0 || this.idleListeners.length === 0) return;
    for (const listener of this.idleListeners.splice(0)) listener();
  }

  /** Counts one more until the promise settles. */
  track(work: Promise<unknown>): void {
    const end = (): void => this.end();
    this.begin();
    work.then(end, end);
  }

  /** Resolves to true once nothing runs, or to false after `timeoutMs`. */
  settled(timeoutMs: number): Promise<boolean> {
    if (this.size === 0) return Promise.resolve(true);
    return new Promise(resolve => {
      const finish = (isIdle = false): void => {
        clearTimeout(timer);
        system.clearTimeout(systemTimer);
        resolve(isIdle);
      };
      // A test with fake timers may advance them to end the wait; if it does not, real time ends it.
      const timer = setTimeout(finish, timeoutMs);
      const systemTimer = system.setTimeout(finish, timeoutMs);
      this.idleListeners.push(() => finish(true));
    });
  }
}
