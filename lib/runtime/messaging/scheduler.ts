import { Timer, TimerHeap } from '../../engine/index.js';
import type { DatagramNetwork } from '../network/datagram-network.js';

/** Runs many timers on one timer of the network's clock. */
export class Scheduler {
  private readonly timers = new TimerHeap();
  private wakeAt = Infinity;
  private cancelWake: (() => void) | undefined;

  constructor(private readonly clock: Pick<DatagramNetwork, 'now' | 'schedule'>) {}

  now(): number {
    return this.clock.now();
  }

  /** Sets the timer, unless it is due earlier. */
  at(timer: Timer, at: number): void {
    this.timers.setEarlier(timer, at);
    this.arm();
  }

  /** Sets the timer, unless it is set. */
  after(timer: Timer, ms: number): void {
    if (!timer.isSet) this.at(timer, this.now() + ms);
  }

  /** Like the clock's method, but the callback does not run after `stop()`. */
  schedule(at: number, callback: () => void): () => void {
    const timer = new Timer(callback);
    this.at(timer, at);
    return () => this.cancel(timer);
  }

  /** Leaves the clock's timer armed: one idle wake-up is cheaper than re-arming it for every request. */
  cancel(timer: Timer): void {
    this.timers.cancel(timer);
  }

  /** No timer fires after this. */
  stop(): void {
    this.cancelWake?.();
    this.wakeAt = -Infinity;
  }

  private arm(): void {
    const at = this.timers.deadline();
    if (at >= this.wakeAt) return;
    this.cancelWake?.();
    this.wakeAt = at;
    this.cancelWake = this.clock.schedule(at, this.wake);
  }

  private readonly wake = (): void => {
    this.wakeAt = Infinity;
    this.cancelWake = undefined;
    this.timers.fireDue(this.now());
    this.arm();
  };
}
