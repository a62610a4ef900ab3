import type { GwyhLogger, GwyhNode } from '../../runtime/index.js';
import { LogThrottle } from '../../runtime/logging/log-throttle.js';
import type { Topic } from '../base/invalidation.js';

const CAUSES = {
  join: 'The node has joined the cluster, and lacks earlier invalidations. Warm the cache again on its "ready" event.',
  missed: 'The node has missed messages, which may include invalidations. Its warning "Missed ..." names the cause.',
  gap: "Another instance's invalidations never arrived. Look for a crash, a full send queue or a network fault.",
  freeze:
    'The process stood still, and may have missed invalidations. Look for a blocked event loop, a paused or throttled ' +
    'container, or a step of the system clock.',
  isolation: 'The node has lost its last peer or found one again, and "bypassWhenIsolated" is set.',
  unreadable: 'An invalidation could not be read. If a later release has sent it, upgrade this instance.',
} as const;

const NAMES: Record<Topic, string> = { cache: 'GwyhCache', keyv: 'GwyhKeyvStore' };

/** For each reason, ms. A line has the count, which shows the flushes in between. */
const LOG_INTERVAL_MS = 1_000;

export type FlushReason = keyof typeof CAUSES;

export interface Flush {
  readonly reason: FlushReason;
  /** How many were dropped. */
  readonly entries: number;
  /** On the node's clock. */
  readonly at: number;
}

/** Counts and logs the flushes of one cache that have dropped entries. */
export class FlushLog {
  readonly counts: Record<FlushReason, number> = { join: 0, missed: 0, gap: 0, freeze: 0, isolation: 0, unreadable: 0 };
  last: Flush | undefined;
  private readonly throttle: LogThrottle;

  constructor(
    private readonly node: GwyhNode,
    private readonly logger: Pick<GwyhLogger, 'warn'>,
    private readonly topic: Topic,
  ) {
    this.throttle = new LogThrottle(node.clock, LOG_INTERVAL_MS);
  }

  record(reason: FlushReason, entries: number): void {
    // The cache of a closed node serves nothing, so it loses nothing.
    if (entries === 0 || this.node.isClosed) return;
    this.counts[reason]++;
    this.last = { reason, entries, at: this.node.clock.now() };
    if (!this.throttle.admit(reason)) return;
    const dropped = `${entries} cache ${entries === 1 ? 'entry' : 'entries'}`;
    const message = `${NAMES[this.topic]} flushed ${dropped} (reason: ${reason}, count: ${this.counts[reason]}). ${CAUSES[reason]}`;
    // A join is part of every deploy.
    if (reason === 'join') this.node.logger.log(message);
    else this.logger.warn(message);
  }
}
