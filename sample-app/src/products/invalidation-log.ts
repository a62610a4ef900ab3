import { Injectable } from '@nestjs/common';
import type { CacheInvalidation } from './cache-invalidation.js';

/** One arrival of an event. A duplicate would get its own record. */
export interface InvalidationReceived extends CacheInvalidation {
  /** Id of the emitting node. */
  readonly from: string;
  /** Number of links that the event crossed. */
  readonly hops: number;
  /** Milliseconds from the emit to the handler. */
  readonly afterMs: number;
}

const MAX_RECORDS = 1_000;

/** The latest invalidations that this instance received. The demo reads them to report delivery. */
@Injectable()
export class InvalidationLog {
  private readonly received: InvalidationReceived[] = [];

  add(invalidation: InvalidationReceived): void {
    this.received.push(invalidation);
    if (this.received.length > MAX_RECORDS) this.received.shift();
  }

  all(): readonly InvalidationReceived[] {
    return this.received;
  }

  ofKey(key: string): readonly InvalidationReceived[] {
    return this.received.filter(invalidation => invalidation.key === key);
  }
}
