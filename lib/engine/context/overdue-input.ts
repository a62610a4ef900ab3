import type { EngineContext } from './engine-context.js';
import { OVERDUE_INPUT_MS } from './own-delay.js';

/**
 * A node whose input is overdue raises `missed` by itself. Warnings of late events would wait in that input, and emitters
 * gossip few in a severe shortage of CPU.
 */
export class OverdueInput {
  /** Before that, no event is promised to the node. */
  private hasJoined = false;
  private reportedAt = -Infinity;

  constructor(private readonly context: EngineContext) {}

  review(isReady: boolean, now: number): void {
    this.hasJoined ||= isReady;
    if (!this.hasJoined || !this.isLongOverdue(now) || now - this.reportedAt < OVERDUE_INPUT_MS) return;
    this.reportedAt = now;
    this.context.events.push({ type: 'missed', reason: 'delayed' });
  }

  /** The answer time is a generous estimate, so the node must also have been swamped long enough for an event to be late. */
  private isLongOverdue(now: number): boolean {
    const { seconds, swampedSince } = this.context.ownDelay;
    return 1_000 * seconds >= OVERDUE_INPUT_MS && now - swampedSince >= OVERDUE_INPUT_MS;
  }
}
