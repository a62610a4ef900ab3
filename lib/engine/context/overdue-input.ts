import type { EngineContext } from './engine-context.js';
import { OVERDUE_INPUT_MS } from './pressure.js';

/**
 * A node whose input is overdue raises `missed` by itself. Warnings of late events would wait in that input, and emitters
 * hardly gossip any in a severe shortage of CPU.
 */
export class OverdueInput {
  /** Before that, no event is promised to the node. */
  private hasJoined = false;
  private reportedAt = -Infinity;

  constructor(private readonly context: EngineContext) {}

  review(isReady: boolean, now: number): void {
    const { pressure, events } = this.context;
    this.hasJoined ||= isReady;
    if (!this.hasJoined || !pressure.isInputLongOverdue(now) || now - this.reportedAt < OVERDUE_INPUT_MS) return;
    this.reportedAt = now;
    events.push({ type: 'missed', reason: 'delayed' });
  }
}
