import type { GwyhNode } from '../../runtime/index.js';
import { ChangeLog } from '../base/change-log.js';
import type { Invalidation } from '../base/invalidation.js';

/** What a `GwyhCache` remembers of its invalidations, for `sourceLagMs` and for tags that are computed from a value. */
export class RecentInvalidations {
  /** On the node's clock. */
  private readonly keyTimes: ChangeLog<number>;
  private readonly tagTimes: ChangeLog<number>;
  /** By `tagSequence`, because a load and an invalidation can have the same time. */
  private readonly tagSequences: ChangeLog<number>;
  private sequence = 0;
  private lastTagAt = -Infinity;
  private remembersIds = false;

  constructor(
    private readonly clock: GwyhNode['clock'],
    maxIds: number,
  ) {
    this.keyTimes = new ChangeLog(maxIds, at => at);
    this.tagTimes = new ChangeLog(maxIds, at => at);
    this.tagSequences = new ChangeLog(maxIds, sequence => sequence);
  }

  /** Grows with each invalidation of a tag that is remembered. */
  get tagSequence(): number {
    return this.sequence;
  }

  /** Until this is called, each invalidation counts as a clear, so a cache that uses neither feature keeps no ids. */
  rememberIds(): void {
    this.remembersIds = true;
  }

  record({ kind, id }: Invalidation): void {
    const now = this.clock.now();
    if (kind === 'all' || !this.remembersIds) {
      this.keyTimes.recordClear(now);
    } else if (kind === 'key') {
      this.keyTimes.set(id, now);
    } else {
      this.sequence++;
      this.lastTagAt = now;
      this.tagTimes.set(id, now);
      this.tagSequences.set(id, this.sequence);
    }
  }

  /** Whether one of the tags may have been invalidated since `tagSequence` had this value. */
  hasTagSince(sequence: number, tags: readonly string[]): boolean {
    return latestOf(this.tagSequences, tags) > sequence;
  }

  /** When a value whose load began at `startedAt` must be loaded again because its source may have lagged, if at all. */
  recheckAt(id: string, tags: readonly string[] | 'any', startedAt: number, lagMs: number): number | undefined {
    if (lagMs === 0) return undefined;
    const tagAt = tags === 'any' ? this.lastTagAt : latestOf(this.tagTimes, tags);
    const changedAt = Math.max(latestOf(this.keyTimes, [id]), tagAt);
    // An invalidation during the load has replaced the time that would tell.
    if (Math.max(changedAt, this.keyTimes.clearedAt) > startedAt) return startedAt;
    return this.keyTimes.lagEndsAt(startedAt, changedAt, lagMs);
  }
}

function latestOf(log: ChangeLog<number>, ids: readonly string[]): number {
  return ids.reduce((latest, id) => Math.max(latest, log.peek(id) ?? log.clearedAt), -Infinity);
}
