import type { GwyhNode } from '../../index.js';

/** Timed waits that can be ended early, which also cancels their timers. */
export class Waits {
  private readonly pending = new Set<() => void>();

  constructor(private readonly node: GwyhNode) {}

  until(deadline: number): Promise<void> {
    return new Promise(resolve => {
      const end = (): void => {
        cancelTimer();
        this.pending.delete(end);
        resolve();
      };
      const cancelTimer = this.node.clock.schedule(deadline, end);
      this.pending.add(end);
    });
  }

  endAll(): void {
    for (const end of this.pending) end();
  }
}
