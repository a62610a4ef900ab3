import { ChangeLog } from '../base/change-log.js';
import type { MemberId } from '../base/invalidation.js';

/** For this long after a change, ms, a value that it dropped is doubted if it comes back. */
const DOUBT_MS = 15_000;

/** Each recheck comes this many times later after the change. A higher factor saves loads, and is stale for longer. */
const BACKOFF = 4;

const MAX_DROPPED = 4;

/** A `set()` or `delete()` on any instance. */
interface Change {
  readonly at: number;
  /** The last change by another store, up to this one. A read of the shared store may be ahead of that change. */
  readonly foreignAt: number;
  /** The digest of the value that was set. */
  readonly spared: string | undefined;
  /** Undefined for this store. */
  readonly from: MemberId | undefined;
}

interface History {
  latest?: Change;
  /** The last change to something other than the value that `latest` spares. */
  previous?: Change;
  /** The digests of the last values that changes have dropped here. */
  dropped: readonly string[];
  droppedAt: number;
  /** Fills in a row that differed from the value that another instance had just set. */
  disagreements: number;
}

/**
 * What happened to the keys of a Keyv store lately, on any instance. Times are on the node's clock.
 *
 * cache-manager changes all its stores at once, so an invalidation can arrive before a shared store behind this one has
 * applied the change. A miss then brings the old value back. The store is not told of that store or of its progress, so
 * it keeps a doubtful fill only briefly.
 */
export class RecentChanges {
  private readonly histories: ChangeLog<History>;

  constructor(maxKeys: number) {
    this.histories = new ChangeLog(maxKeys, ({ latest }) => (latest?.from === undefined ? -Infinity : latest.at));
  }

  recordChange(id: string, spared: string | undefined, from: MemberId | undefined, now: number): void {
    const history = this.historyOf(id);
    const { latest } = history;
    // This instance's own reads reach the shared store after its own changes.
    const foreignAt = from === undefined ? (latest?.foreignAt ?? -Infinity) : now;
    if (spared !== latest?.spared) history.previous = latest;
    if (spared === undefined) history.disagreements = 0;
    history.latest = { at: now, foreignAt, spared, from };
  }

  recordClear(now: number): void {
    this.histories.recordClear(now);
  }

  recordDrop(id: string, digest: string, now: number): void {
    const history = this.historyOf(id);
    const others = now - history.droppedAt < DOUBT_MS ? history.dropped.filter(each => each !== digest) : [];
    history.dropped = [digest, ...others].slice(0, MAX_DROPPED);
    history.droppedAt = now;
  }

  /** Call before `recordChange()`. Returns how many fills in a row have contradicted another instance. */
  recordFill(id: string, digest: string): number {
    const history = this.historyOf(id);
    const { latest } = history;
    if (latest?.from === undefined || latest.spared === undefined) return 0;
    history.disagreements = latest.spared === digest ? 0 : history.disagreements + 1;
    return history.disagreements;
  }

  /**
   * When a fill must be read again because it may predate a change, or Infinity.
   * @param lagMs how long the shared store may take to apply a change.
   */
  recheckAt(id: string, digest: string, missedAt: number, now: number, lagMs: number): number {
    const history = this.histories.peek(id);
    const change = digest === history?.latest?.spared ? history.previous : history?.latest;
    const changedAt = Math.max(change?.at ?? -Infinity, this.histories.clearedAt);
    const age = now - changedAt;
    if (age >= DOUBT_MS + lagMs) return Infinity;
    const isEarly = missedAt < Math.max(change?.foreignAt ?? -Infinity, this.histories.clearedAt) + lagMs;
    const isBack = history !== undefined && now - history.droppedAt < DOUBT_MS && history.dropped.includes(digest);
    return isEarly || isBack ? changedAt + Math.max(lagMs, age * BACKOFF) : Infinity;
  }

  /** The ids that were last set by a member outside `except`. That member may have evicted them since. */
  idsSetByOthers(except: ReadonlySet<MemberId>): string[] {
    return [...this.histories.keys()].filter(id => {
      const from = this.setByOther(id)?.from;
      return from !== undefined && !except.has(from);
    });
  }

  /** The last change of a key, if that was a `set()` of another store. */
  setByOther(id: string): Change | undefined {
    const latest = this.histories.peek(id)?.latest;
    if (latest?.from === undefined || latest.spared === undefined) return undefined;
    return latest.at >= this.histories.clearedAt ? latest : undefined;
  }

  private historyOf(id: string): History {
    let history = this.histories.get(id);
    if (history === undefined) {
      history = { dropped: [], droppedAt: -Infinity, disagreements: 0 };
      this.histories.set(id, history);
    }
    return history;
  }
}
