import { Timer } from '../../engine/index.js';
import type { Scheduler } from '../messaging/scheduler.js';
import type { Delivery } from './delivery.js';
import type { NodeParts } from './node-parts.js';

/** Also the time that an event gets for its hand-over before a warning counts it, ms. */
const REVIEW_MS = 250;

/**
 * Watches the events of a node that may be killed at any moment, or may go on emitting for minutes. Those that no member
 * takes over are logged, and become dead letters after `closeTimeoutMs` if they can be stored.
 */
export class Ending {
  private warnedAt = -Infinity;
  private warnedWaiting = 0;
  private readonly timer = new Timer(now => this.review(now));

  constructor(
    private readonly parts: NodeParts,
    private readonly scheduler: Scheduler,
    private readonly events: Delivery,
  ) {
    scheduler.after(this.timer, REVIEW_MS);
  }

  private review(now: number): void {
    const { shutdown, handlers } = this.parts;
    const { groupSender, services } = this.events;
    this.scheduler.after(this.timer, REVIEW_MS);
    // These steps wait for the events anyway, and give them up at their end.
    const isSettling = shutdown.hasReached('releasingEvents') && !shutdown.hasReached('awaitingDeadLetters');
    if (isSettling || shutdown.hasReached('refusingRequests')) return;
    const cutoff = shutdown.overdueCutoff(now);
    if (shutdown.since('givingUp') <= cutoff) {
      groupSender.closing.giveUpStranded(cutoff, now);
      if (handlers.groups.takesDeadLetters()) services.giveUpWaiting(each => !each.confirm && each.emittedAt <= cutoff);
    }
    if (this.warnedAt > cutoff) return;
    if (groupSender.closing.warnOfKill(now - REVIEW_MS)) this.warnedAt = now;
    if (this.warnOfWaiting()) this.warnedAt = now;
  }

  /** Returns whether it has logged. */
  private warnOfWaiting(): boolean {
    const { waiting } = this.events.services;
    const hasGrown = waiting > this.warnedWaiting;
    this.warnedWaiting = waiting;
    if (!hasGrown) return false;
    this.parts.settings.logger.warn(
      'GWYH_SHUTDOWN_HANDOVER_PENDING',
      `Still closing: events for services without a running replica (${waiting}) will be lost if this process is ` +
        'killed now. Start those services.',
    );
    return true;
  }
}
