import type { Invalidation } from '../base/invalidation.js';
import { LastInvalidations } from './last-invalidations.js';

/** How soon a value is right again after a short transaction that the cache has not seen, ms. */
export const FIRST_RECHECK_MS = 1_000;

/** Each recheck comes this many times later after the invalidation. A higher factor saves loads, and is stale for longer. */
const GROWTH = 4;

/**
 * A load that begins within `lagMs` of an invalidation may still get the old value, because a transaction has not ended.
 * Returns when that value must be loaded again, or Infinity.
 */
function nextRecheck(changedAt: number, startedAt: number, lagMs: number): number {
  if (startedAt >= changedAt + lagMs) return Infinity;
  let delayMs = FIRST_RECHECK_MS;
  while (changedAt + delayMs <= startedAt) delayMs *= GROWTH;
  return changedAt + Math.min(delayMs, lagMs);
}

/**
 * The rechecks of `commitLagMs`. They are on `performance.now()`, since a transaction does not end any sooner when a test
 * skips the network's time.
 */
export class CommitRechecks {
  /** The invalidations, by what their sender sees: the commit, only the end of its handler, or neither. */
  private readonly logs: Record<'commit' | 'handler' | 'neither', LastInvalidations>;

  constructor(
    private readonly lagMs: number,
    maxIds: number,
  ) {
    this.logs = {
      commit: new LastInvalidations(maxIds),
      handler: new LastInvalidations(maxIds),
      neither: new LastInvalidations(maxIds),
    };
    for (const log of Object.values(this.logs)) log.rememberIds();
  }

  record(invalidation: Invalidation): void {
    const seen = invalidation.seesCommit ? 'commit' : invalidation.isFollowed ? 'handler' : 'neither';
    this.logs[seen].record(invalidation, performance.now());
  }

  /** Invalidations may have been lost. */
  recordLoss(): void {
    this.logs.neither.recordUnknown(performance.now());
  }

  /** The last invalidation that may concern one of the tags. */
  latestOf(tags: readonly string[]): number {
    return Math.max(...Object.values(this.logs).map(log => log.latestOf(tags)));
  }

  /** @param handlerStartedAt when the handler began that runs the load, if one does. */
  recheckAt(tags: readonly string[], startedAt: number, handlerStartedAt = Infinity): number {
    const { commit, handler, neither } = this.logs;
    // An older handler may be in a transaction that still reads its snapshot from before the commit.
    const predatesCommit = handlerStartedAt < commit.latestOf(tags);
    const predatesHandler = handlerStartedAt < handler.latestKnownOf(tags);
    // A commit that nobody awaits can come just after its handler's end.
    const handlerLagMs = predatesHandler ? this.lagMs : Math.min(this.lagMs, FIRST_RECHECK_MS);
    return Math.min(
      predatesCommit ? this.nextOf(commit, tags, startedAt, this.lagMs) : Infinity,
      this.nextOf(handler, tags, startedAt, handlerLagMs),
      this.nextOf(neither, tags, startedAt, this.lagMs),
    );
  }

  private nextOf(log: LastInvalidations, tags: readonly string[], startedAt: number, lagMs: number): number {
    const afterKnown = nextRecheck(log.latestKnownOf(tags), startedAt, lagMs);
    // An unknown invalidation concerns all values, so early rechecks would multiply the loads in a flood of writes.
    const afterUnknown = startedAt < log.latestUnknownOf(tags) + lagMs ? startedAt + this.lagMs : Infinity;
    return Math.min(afterKnown, afterUnknown);
  }
}
