import { Coalescer, describeValue, mergeCounts } from '../../../shared/index.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';

const LOG_INTERVAL_MS = 10_000;

const CAUSES = {
  noHeir: 'none of its instances could be reached within "requestTimeoutMs"',
  full: 'the dead letters that are waiting to be sent have filled "maxSendQueueBytes"',
  dropped: 'its instance has a lower "maxMessageBytes", or is short of memory',
  closed: 'this instance shut down before it could hand them over',
};

export type UnstoredCause = keyof typeof CAUSES;

/** By service and cause. */
type Batch = Map<string, { service: string; eventId: string; cause: UnstoredCause; count: number }>;

/** Logs the dead letters that no heir has taken, at most every 10 s for each service and cause. */
export class UnstoredWarnings {
  private readonly batches: Coalescer<Batch>;

  constructor(private readonly parts: Pick<MessagingParts, 'scheduler' | 'settings'>) {
    this.batches = new Coalescer<Batch>(parts.scheduler, {
      collectMs: 0,
      intervalMs: LOG_INTERVAL_MS,
      merge: mergeCounts,
      emit: batch => this.log(batch),
    });
  }

  add(service: string, eventId: string, cause: UnstoredCause): void {
    this.batches.add(new Map([[`${cause} ${service}`, { service, eventId, cause, count: 1 }]]));
  }

  reportPending(): void {
    this.batches.reportPending();
  }

  private log(batch: Batch): void {
    for (const { service, eventId, cause, count } of batch.values()) {
      const letters = count === 1 ? `1 dead letter (${eventId})` : `${count} dead letters (first ${eventId})`;
      this.parts.settings.logger.warn(
        'GWYH_GROUP_DEAD_LETTERS_LOST',
        `Service ${describeValue(service)} did not receive ${letters} for events that one of its former instances ` +
          `had emitted: ${CAUSES[cause]}. To store such events here, add an @OnGwyhUndelivered() method to this ` +
          'application.',
      );
    }
  }
}
