import { clearTimeout, setTimeout } from '../runtime/internal.js';
import { VirtualNetwork } from './virtual-network.js';

/** A virtual network whose clock also advances by itself, at most as fast as real time. */
export class RunningNetwork extends VirtualNetwork {
  private timer: NodeJS.Timeout | undefined;

  start(): void {
    this.timer = setTimeout(() => {
      this.start();
      if (super.isPaused) this.advance(1);
    }, 1);
  }

  stop(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
  }

  override get isPaused(): boolean {
    return this.timer === undefined && super.isPaused;
  }
}
