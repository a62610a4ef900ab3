import { describeValue } from '../../../shared/index.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import { LossLog } from '../base/loss-log.js';

const CAUSES = {
  noHeir: 'none of its instances could be reached within "requestTimeoutMs"',
  full: 'the dead letters that are waiting to be sent have filled "maxSendQueueBytes"',
  dropped: 'its instance has a lower "maxMessageBytes", or is short of memory',
  closed: 'this instance shut down before it could hand them over',
};

export type UnstoredCause = keyof typeof CAUSES;

type Line = { service: string; eventId: string; cause: UnstoredCause; count: number };

/** Logs the dead letters that no heir has taken, at most every 10 s for each service and cause. */
export class UnstoredWarnings {
  private readonly lines: LossLog<Line>;

  constructor(private readonly parts: Pick<MessagingParts, 'scheduler' | 'settings'>) {
    this.lines = new LossLog(parts.scheduler, line => this.log(line));
  }

  add(service: string, eventId: string, cause: UnstoredCause): void {
    this.lines.add(new Map([[`${cause} ${service}`, { service, eventId, cause, count: 1 }]]));
  }

  reportPending(): void {
    this.lines.reportPending();
  }

  private log({ service, eventId, cause, count }: Line): void {
    const letters = count === 1 ? `1 dead letter (${eventId})` : `${count} dead letters (first ${eventId})`;
    this.parts.settings.logger.warn(
      'GWYH_GROUP_DEAD_LETTERS_LOST',
      `Service ${describeValue(service)} did not receive ${letters} for events that one of its former instances ` +
        `had emitted: ${CAUSES[cause]}. To store such events here, add an @OnGwyhUndelivered() method to this ` +
        'application.',
    );
  }
}
