import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf, logOf } from '../../runtime/internal.js';
import { type Log, LogThrottle } from '../../shared/index.js';
import { CACHE_TYPES, type CacheTopic } from '../base/invalidation.js';

const CAUSES = {
  join:
    'The node has joined the cluster, and did not receive earlier invalidations. Warm the cache again on its "ready" ' +
    'event.',
  missed: 'The node has missed messages, which may include invalidations. Its warning "Missed ..." names the cause.',
  gap: "Another instance's invalidations never arrived. Look for a crash, a full send queue or a network fault.",
  freeze:
    'The process was paused, and may have missed invalidations. Look for a blocked event loop, a paused or throttled ' +
    'container, or a jump of the system clock.',
  isolation: 'The node has lost its last peer or found one again, and "bypassWhenIsolated" is set.',
  unreadable:
    'An invalidation could not be read. If the sender runs a newer release of nestjs-gwyh, upgrade this instance.',
} as const;

/** For each reason, ms. A line has the count, which shows the flushes in between. */
const LOG_INTERVAL_MS = 1_000;

/** Flushes of different caches for one reason count as one within this time, ms. Each notices a freeze at its next read. */
const SAME_CAUSE_MS = 10_000;

export type FlushReason = keyof typeof CAUSES;

export interface Flush {
  readonly reason: FlushReason;
  /** How many were dropped. */
  readonly entries: number;
  /** On the node's clock. */
  readonly at: number;
}

/** Counts and logs the flushes that have dropped entries, for a node's caches of one type. */
export class FlushLog {
  readonly counts: Record<FlushReason, number> = { join: 0, missed: 0, gap: 0, freeze: 0, isolation: 0, unreadable: 0 };
  last: Flush | undefined;
  private cachesOfLast = new WeakSet<object>();
  private readonly throttles = new WeakMap<object, LogThrottle>();

  constructor(
    private readonly node: GwyhNode,
    private readonly topic: CacheTopic,
  ) {}

  /** @param settings of the cache, which has its own logger and so its own throttle. */
  record(reason: FlushReason, entries: number, settings: { readonly logger: Log }): void {
    // The cache of a closed node serves nothing, so it loses nothing.
    if (entries === 0 || this.node.isClosed) return;
    this.count(reason, entries, settings);
    const cache = CACHE_TYPES[this.topic];
    cacheInternalsOf(this.node).diagnostics.publish({ subject: 'flush', cache, reason, entries });
    const createThrottle = (): LogThrottle => new LogThrottle(this.node.clock, LOG_INTERVAL_MS);
    if (!this.throttles.getOrInsertComputed(settings, createThrottle).admit(reason)) return;
    const dropped = `${entries} cache ${entries === 1 ? 'entry' : 'entries'}`;
    const message = `${cache} flushed ${dropped} (reason: ${reason}, count: ${this.counts[reason]}). ${CAUSES[reason]}`;
    // A join is part of every deploy.
    if (reason === 'join') logOf(this.node).log(message);
    else settings.logger.warn('GWYH_CACHE_FLUSHED', message);
  }

  private count(reason: FlushReason, entries: number, cache: object): void {
    const { last } = this;
    const now = this.node.clock.now();
    if (last?.reason === reason && now - last.at < SAME_CAUSE_MS && !this.cachesOfLast.has(cache)) {
      this.last = { ...last, entries: last.entries + entries };
      this.cachesOfLast.add(cache);
      return;
    }
    this.counts[reason]++;
    this.last = { reason, entries, at: now };
    this.cachesOfLast = new WeakSet([cache]);
  }
}
