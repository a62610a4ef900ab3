import { clearTimeout, setTimeout } from '../runtime/internal.js';
import { VirtualNetwork } from './virtual-network.js';

/** A virtual network whose clock also advances by itself, at most as fast as real time. */
export class RunningNetwork extends VirtualNetwork {
  private timer: NodeJS.Timeout | undefined;
  private runs = 0;

  start(): void {
    this.timer = setTimeout(() => {
      this.start();
      if (this.runs === 0) this.advance(1);
    }, 1);
  }

  stop(): void {
    clearTimeout(this.timer);
  }

  override async runUntil(condition: () => boolean, timeoutMs: number): Promise<boolean> {
    this.runs++;
    try {
      return await super.runUntil(condition, timeoutMs);
    } finally {
      this.runs--;
    }
  }
}
