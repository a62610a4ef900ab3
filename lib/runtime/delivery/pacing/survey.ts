import type { Consumer } from './consumer.js';

/** Finds out when half of an event's listeners have finished all that was emitted so far. */
export class Survey {
  /** From then on, emits have been waiting for the slow listener alone. */
  aloneSince = Infinity;
  private readonly working = new Map<Consumer, (now: number) => boolean>();
  private readonly half: number;

  constructor(slow: Consumer, listeners: readonly Consumer[], now: number) {
    for (const listener of listeners) {
      listener.poll(now);
      // One that gets far fewer events finishes sooner without being faster.
      const hasFinished = 2 * listener.recentEvents < slow.recentEvents ? undefined : listener.watch(now);
      if (hasFinished !== undefined) this.working.set(listener, hasFinished);
    }
    this.half = this.working.size / 2;
  }

  update(listener: Consumer, now: number): void {
    if (!this.working.get(listener)?.(now)) return;
    this.working.delete(listener);
    if (this.working.size <= this.half) this.aloneSince = Math.min(this.aloneSince, now);
  }
}
