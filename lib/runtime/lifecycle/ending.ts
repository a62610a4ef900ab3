import { Timer } from '../../engine/index.js';
import type { MessagingParts } from '../routing/messaging-parts.js';
import type { Delivery } from './delivery.js';

/** Also the time that an event gets for its hand-over before a warning counts it, ms. */
const REVIEW_MS = 250;

/**
 * Watches the events of a node that may be killed at any moment, or may go on emitting for minutes. Those that no member
 * takes over are logged, and become dead letters after `closeTimeoutMs` if they can be stored.
 */
export class Ending {
  /** Set while the node waits for its events anyway, and gives them up at the end of that wait. */
  isPaused = false;
  private givesUpSince = Infinity;
  private warnedAt = -Infinity;
  private warnedWaiting = 0;
  private readonly timer = new Timer(now => this.review(now));

  constructor(
    private readonly parts: MessagingParts,
    private readonly events: Delivery,
  ) {}

  begin(): void {
    this.events.heir.beginClose();
    this.events.groupSender.closing.hold.expectsKill = true;
    this.events.beginEarlyHandOver();
    this.parts.scheduler.after(this.timer, REVIEW_MS);
  }

  beginGivingUp(): void {
    this.givesUpSince = Math.min(this.givesUpSince, this.parts.scheduler.now());
  }

  private review(now: number): void {
    const { scheduler, settings, handlers } = this.parts;
    const { groupSender, services } = this.events;
    scheduler.after(this.timer, REVIEW_MS);
    if (this.isPaused) return;
    const cutoff = now - settings.closeTimeoutMs;
    if (this.givesUpSince <= cutoff) {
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
      'GWYH_SHUTDOWN_SERVICE_ABSENT',
      `Still closing: events for services without a running replica (${waiting}) will be lost if this process is ` +
        'killed now. Start those services.',
    );
    return true;
  }
}
