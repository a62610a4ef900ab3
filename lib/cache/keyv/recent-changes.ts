import { RECHECK_GROWTH } from '../base/cache-options.js';
import { ChangeLog } from '../base/change-log.js';
import { type Moment, momentOf } from '../base/moment.js';
import type { Fill, Miss } from './misses.js';

/** For this long after a change, ms, a value that it dropped is doubted if it comes back. */
const DOUBT_MS = 15_000;

const MAX_DROPPED = 4;

/**
 * - `deletion`: a `delete()` or `clear()` in any service.
 * - `write`: a `set()` in this service that has followed no miss.
 * - `update`: any other `set()` that may be a write. It overtakes only the loads of `wrap()` and `CacheInterceptor`.
 */
export type ChangeKind = 'deletion' | 'write' | 'update';

/** The last change of each kind or a stronger one, for a key or a namespace. */
interface History extends Partial<Record<ChangeKind, Moment>> {
  /** On the node's clock. This instance's own reads reach a second store after its own changes. */
  elsewhereAt: number;
  otherServiceAt: number;
  /** The digests of the last values that changes have dropped here. */
  dropped: readonly string[];
  /** The value of the last fills that were refused for want of their miss, and how many of them had it. */
  candidate?: { readonly digest: string; votes: number } | undefined;
}

/** What has happened to the keys lately. Decides whether a fill may be stored, and for how long. */
export class RecentChanges {
  /** A change that no longer fits, or that this node may have missed, overtakes all loads that began before it. */
  private readonly histories: ChangeLog<History>;
  /** The time of the last change by another instance that no longer fits. */
  private forgottenAt = -Infinity;

  constructor(
    private readonly clock: { now(): number },
    maxKeys: number,
  ) {
    this.histories = new ChangeLog(maxKeys, ({ update, elsewhereAt }) => {
      this.forgottenAt = Math.max(this.forgottenAt, elsewhereAt);
      return update!.sequence;
    });
  }

  /** @param dropped the digest of the value that it replaces. */
  record(id: string, kind: ChangeKind, from: 'here' | 'replica' | 'service', dropped?: string): void {
    const now = momentOf(this.clock);
    const history = this.histories.get(id) ?? { elsewhereAt: -Infinity, otherServiceAt: -Infinity, dropped: [] };
    if (now.at - (history.update?.at ?? -Infinity) >= DOUBT_MS) history.dropped = [];
    if (dropped !== undefined) history.dropped = [...new Set([dropped, ...history.dropped])].slice(0, MAX_DROPPED);
    history.update = now;
    history.candidate = undefined;
    if (kind !== 'update') history.write = now;
    if (kind === 'deletion') history.deletion = now;
    if (from !== 'here') history.elsewhereAt = now.at;
    if (from === 'service') history.otherServiceAt = now.at;
    this.histories.set(id, history);
  }

  recordFlush(): void {
    this.histories.recordClear(momentOf(this.clock).sequence);
  }

  /**
   * Whether the value may predate a change. If the fill's own miss is unknown, a value is trusted once it was set more
   * often than misses were overtaken. Otherwise a busy key, whose misses are never all closed, would not be stored again.
   */
  overtakes({ miss, candidates }: Fill, tag: string, digest: string | undefined): boolean {
    const isOvertaken = (each: Miss): boolean => this.hasChangedSince(each, tag, candidates !== undefined);
    if (!isOvertaken(miss)) return false;
    const history = this.histories.peek(miss.id) ?? this.histories.peek(tag);
    if (candidates === undefined || history === undefined || digest === undefined) return true;
    if (history.candidate?.digest !== digest) history.candidate = { digest, votes: 0 };
    history.candidate.votes++;
    return history.candidate.votes <= candidates.filter(isOvertaken).length;
  }

  /** Whether another service has changed the key after this time, which the replica that loaded it may not have known. */
  isChangedByService(id: string, tag: string, after: number): boolean {
    return this.historiesOf(id, tag).some(({ otherServiceAt }) => otherServiceAt > after);
  }

  /**
   * cache-manager changes all its stores at once, so a second store, such as Redis, can still answer with the old value.
   * Returns when a fill must be read again for that reason, on the node's clock, or Infinity.
   * @param lagMs how long that store may take to apply a change.
   */
  recheckAt({ id, since }: Miss, tag: string, digest: string | undefined, lagMs: number): number {
    const histories = this.historiesOf(id, tag);
    const changedAt = Math.max(this.forgottenAt, ...histories.map(({ update }) => update!.at));
    const age = this.clock.now() - changedAt;
    if (age >= DOUBT_MS + lagMs) return Infinity;
    const isEarly = since.at < Math.max(this.forgottenAt, ...histories.map(({ elsewhereAt }) => elsewhereAt)) + lagMs;
    // A clear does not look at the values that it drops.
    const isCleared = this.histories.peek(tag)?.update!.at === changedAt;
    const isBack = isCleared || histories.some(({ dropped }) => dropped.includes(digest!));
    return isEarly || isBack ? changedAt + Math.max(lagMs, age * RECHECK_GROWTH) : Infinity;
  }

  /** The application's value may be state, so only a change that is certain takes it away. */
  private hasChangedSince({ id, reader, since }: Miss, tag: string, isGuessed: boolean): boolean {
    if (reader !== 'application' && since.sequence < this.histories.clearedAt) return true;
    const ownKind = isGuessed ? 'deletion' : 'write';
    const kind = reader === 'application' ? ownKind : 'update';
    return this.historiesOf(id, tag).some(history => since.sequence < (history[kind]?.sequence ?? 0));
  }

  private historiesOf(id: string, tag: string): History[] {
    return [id, tag].flatMap(each => this.histories.peek(each) ?? []);
  }
}
