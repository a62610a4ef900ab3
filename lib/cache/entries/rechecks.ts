import type { Invalidation } from '../base/invalidation.js';
import { LastInvalidations } from './last-invalidations.js';

/** How soon a value is right again after a short transaction that the cache has not seen, ms. */
export const FIRST_RECHECK_MS = 1_000;

/** Each recheck comes this many times later after the invalidation. A higher factor saves loads, and is stale for longer. */
const GROWTH = 4;

/**
 * A load that begins within `lagMs` of an invalidation may still get the old value, because its source lags or a
 * transaction has not ended. Returns when that value must be loaded again, or Infinity.
 *
 * @param firstMs the first such time after the invalidation. Further ones follow at growing intervals, up to `lagMs`.
 */
export function nextRecheck(changedAt: number, startedAt: number, lagMs: number, firstMs = lagMs): number {
  if (startedAt >= changedAt + lagMs) return Infinity;
  let delayMs = firstMs;
  while (changedAt + delayMs <= startedAt) delayMs *= GROWTH;
  return changedAt + Math.min(delayMs, lagMs);
}

/**
 * The rechecks of `commitLagMs`. They are on `performance.now()`, since a transaction does not end any sooner when a test
 * skips the network's time.
 */
export class CommitRechecks {
  private readonly followed: LastInvalidations;
  private readonly unfollowed: LastInvalidations;

  constructor(
    private readonly lagMs: number,
    maxIds: number,
  ) {
    this.followed = new LastInvalidations(maxIds);
    this.unfollowed = new LastInvalidations(maxIds);
    this.followed.rememberIds();
    this.unfollowed.rememberIds();
  }

  record(invalidation: Invalidation): void {
    const log = invalidation.isFollowed ? this.followed : this.unfollowed;
    log.record(invalidation, performance.now());
  }

  /** Invalidations may have been lost. */
  recordLoss(): void {
    this.unfollowed.recordUnknown(performance.now());
  }

  /** The last invalidation that may concern one of the tags. */
  latestOf(tags: readonly string[]): number {
    return Math.max(this.followed.latestOf(tags), this.unfollowed.latestOf(tags));
  }

  /** @param handlerStartedAt when the handler began that runs the load, if one does. */
  recheckAt(tags: readonly string[], startedAt: number, handlerStartedAt = Infinity): number {
    // A handler may be in a transaction that still reads its snapshot from before the commit.
    const mayReadSnapshot = handlerStartedAt < this.followed.latestKnownOf(tags);
    // A commit that nobody awaits can come just after its handler's end.
    const followedLagMs = mayReadSnapshot ? this.lagMs : Math.min(this.lagMs, FIRST_RECHECK_MS);
    const afterFollowed = this.nextOf(this.followed, tags, startedAt, followedLagMs);
    return Math.min(afterFollowed, this.nextOf(this.unfollowed, tags, startedAt, this.lagMs));
  }

  private nextOf(log: LastInvalidations, tags: readonly string[], startedAt: number, lagMs: number): number {
    const afterKnown = nextRecheck(log.latestKnownOf(tags), startedAt, lagMs, FIRST_RECHECK_MS);
    // An unknown invalidation concerns all values, so early rechecks would multiply the loads in a flood of writes.
    const afterUnknown = startedAt < log.latestUnknownOf(tags) + lagMs ? startedAt + this.lagMs : Infinity;
    return Math.min(afterKnown, afterUnknown);
  }
}
