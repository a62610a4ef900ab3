import { put, Timer } from '../../../engine/index.js';
import { describeValue } from '../../base/errors.js';
import type { MessagingParts } from '../../routing/load-balancing/messaging-parts.js';

const LOG_INTERVAL_MS = 10_000;

const CAUSES = {
  noHeir: 'none of its instances could be reached within "requestTimeoutMs"',
  full: 'the waiting ones have filled "maxSendQueueBytes"',
  dropped: 'its instance has a lower "maxMessageBytes", or is short of memory',
  closed: 'this node closed first',
};

export type UnstoredCause = keyof typeof CAUSES;

/** Logs the dead letters that no heir has taken, at most every 10 s for each service and cause. */
export class UnstoredWarnings {
  private readonly unlogged = new Map<
    string,
    { service: string; eventId: string; cause: UnstoredCause; count: number }
  >();
  private quietUntil = -Infinity;
  private readonly timer = new Timer(() => this.reportPending());

  constructor(private readonly parts: MessagingParts) {}

  add(service: string, eventId: string, cause: UnstoredCause): void {
    const { scheduler } = this.parts;
    const key = `${cause} ${service}`;
    const entry = this.unlogged.get(key) ?? put(this.unlogged, key, { service, eventId, cause, count: 0 });
    entry.count++;
    scheduler.at(this.timer, Math.max(scheduler.now(), this.quietUntil));
  }

  reportPending(): void {
    this.quietUntil = this.parts.scheduler.now() + LOG_INTERVAL_MS;
    for (const { service, eventId, cause, count } of this.unlogged.values()) {
      const letters = count === 1 ? `1 dead letter (${eventId})` : `${count} dead letters (first ${eventId})`;
      this.parts.settings.logger.warn(
        `Service ${describeValue(service)} has not taken ${letters} of an instance that is gone: ${CAUSES[cause]}. ` +
          'To store such events here, add an @OnGwyhUndelivered() method to this application.',
      );
    }
    this.unlogged.clear();
  }
}
