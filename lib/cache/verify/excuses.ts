import { LRUCache } from 'lru-cache';
import { keyTag } from '../entries/dependencies.js';
import type { Entry } from '../entries/entry-table.js';
import type { LoadOutcome } from '../entries/outcome.js';
import { runningHandler } from '../writing/scope.js';
import type { Load, LoadParts } from '../loading/load.js';
import { findDifference } from '../base/difference.js';

/** Each holds up to two values outside the cache's own bounds. */
const MAX_HISTORIES = 100;

/** A check at most this many ms before an invalidation shows what the source held then. */
const RECENT_CHECK_MS = 1_000;

/** Why right code can cause a difference that no invalidation follows. */
export type Excuse =
  /** One of the two loads may have read a snapshot, or a source that lags. */
  | 'old-view'
  /** The difference is the commit that the entry's recheck waits for. */
  | 'late-commit'
  /** A transaction that the cache does not see could be the cause, but nothing points to one. */
  | 'unproven'
  | 'none';

interface Sample {
  readonly value: unknown;
  /** On `performance.now()`. */
  readonly at: number;
}

interface History {
  last: Sample;
  invalidatedAt: number;
  beforeInvalidation?: Sample;
  /** Until when the commit of an earlier invalidation may still come. */
  commitDueUntil: number;
}

/** Weighs the evidence that `sourceLagMs` or `commitLagMs` accounts for a difference. */
export class Excuses {
  /** What the loaders have returned, for the keys whose entries await a recheck. */
  private readonly histories = new LRUCache<string, History>({ max: MAX_HISTORIES });

  constructor(private readonly parts: LoadParts) {}

  /** Takes the loader's value of each check. */
  record({ read, startedAt }: Load, entry: Entry, value: unknown): void {
    const { commitLagMs } = this.parts.settings;
    if (commitLagMs === 0) return;
    if (!awaitsRecheck(entry)) return void this.histories.delete(read.loadId);
    const invalidatedAt = this.invalidatedAt(read.id, entry);
    const sample = { value, at: startedAt };
    const history = this.histories.get(read.loadId) ?? { last: sample, invalidatedAt, commitDueUntil: -Infinity };
    this.histories.set(read.loadId, history);
    const { last } = history;
    if (invalidatedAt > history.invalidatedAt) {
      if (!showsChange(history, last.value)) history.commitDueUntil = history.invalidatedAt + commitLagMs;
      history.beforeInvalidation = invalidatedAt - last.at <= RECENT_CHECK_MS ? last : undefined;
      history.invalidatedAt = invalidatedAt;
    }
    history.last = sample;
  }

  /** Call this in the context of the check's caller, after `record()`. */
  find(load: Load, entry: Entry, outcome: LoadOutcome): Excuse {
    if (entry.trustedUntil !== Infinity || outcome.trustedUntil !== Infinity) return 'old-view';
    const handler = runningHandler();
    const allowsSnapshot = this.allowsOldSnapshot(load, entry);
    if (allowsSnapshot && handler !== undefined && handler.sequence < entry.since.sequence) return 'old-view';
    if (awaitsRecheck(entry)) return this.holdsCommit(load.read.loadId, entry) ? 'unproven' : 'late-commit';
    // The cache does not know when a job began.
    return allowsSnapshot && handler === undefined ? 'unproven' : 'none';
  }

  /** Whether a transaction from before the entry's commit can still be open. Each may take `commitLagMs`. */
  private allowsOldSnapshot({ read, since, startedAt }: Load, entry: Entry): boolean {
    const { commitLagMs } = this.parts.settings;
    if (commitLagMs === 0 || since.at - entry.loadedAt >= commitLagMs) return false;
    return startedAt - this.invalidatedAt(read.id, entry) < 2 * commitLagMs;
  }

  /** An invalidation announces one change. Returns whether the entry has that already, and it was not rolled back. */
  private holdsCommit(loadId: string, entry: Entry): boolean {
    const history = this.histories.get(loadId)!;
    const { last, commitDueUntil } = history;
    return last.at >= commitDueUntil && showsChange(history, entry.value) && showsChange(history, last.value);
  }

  private invalidatedAt(id: string, entry: Entry): number {
    return this.parts.recent.commits?.latestOf([keyTag(id), ...entry.tags]) ?? -Infinity;
  }
}

function showsChange({ beforeInvalidation }: History, value: unknown): boolean {
  return beforeInvalidation !== undefined && findDifference(beforeInvalidation.value, value) !== undefined;
}

function awaitsRecheck({ recheckAt }: LoadOutcome): boolean {
  return recheckAt !== Infinity;
}
