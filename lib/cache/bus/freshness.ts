import type { CacheStatus, GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf, type GapListener } from '../../runtime/internal.js';
import { type Moment, nextSequence } from '../base/moment.js';
import { MAX_WAIT_MS, OpenGap } from './open-gap.js';

/** A gap that has outlasted its wait shows that newer ones will too, until it is this old, ms. */
const SLOW_GAP_MS = 1_000;

export type FreshnessReport = Pick<CacheStatus, 'state' | 'lostAddresses' | 'lostNames'>;

// See docs/internals/protocol/cache.md.
/** Whether the caches are current, behind or partitioned. See "Being behind" in docs/internals/protocol/cache.md. */
export class Freshness implements GapListener {
  private readonly gaps = new Map<object, OpenGap>();
  /** Sequence numbers: values from before the first are hidden, and those from before the second for good. */
  private hiddenBefore = 0;
  private expiredBefore = 0;

  /** @param onExpired gets the sequence number before which values will never count again. */
  constructor(
    private readonly node: GwyhNode,
    private readonly onExpired: (before: number) => void,
  ) {}

  /** Whether a message has named invalidations that have not arrived. */
  get isBehind(): boolean {
    return this.gaps.size > 0;
  }

  report(): FreshnessReport {
    const connectivity = cacheInternalsOf(this.node).connectivity;
    if (connectivity?.isPartitioned) return { state: 'partitioned', ...connectivity.missing };
    return { state: this.isBehind ? 'behind' : 'current', lostAddresses: [] };
  }

  /**
   * Whether a value was older than `partitionTtlMs` during a partition, or has become so after one from which a member
   * never returned. It does not count again afterwards.
   */
  hasOutlived(since: Pick<Moment, 'at'>, partitionTtlMs: number): boolean {
    if (partitionTtlMs === Infinity) return false;
    const expiresAt = since.at + partitionTtlMs;
    const { connectivity } = cacheInternalsOf(this.node);
    if (connectivity === undefined) return false;
    const applies = expiresAt <= connectivity.partitionedUntil || since.at < connectivity.departures.givenUpAt;
    return applies && expiresAt <= this.node.clock.now();
  }

  /** Whether a value loaded from `since` on is hidden. Ignores gaps newer than `readSequence`, from `waitFor()`. */
  hides(since: Moment, readSequence?: number): boolean {
    if (this.hiddenBefore === 0 || since.sequence > this.hiddenBefore) return false;
    if (readSequence === undefined || since.sequence < this.expiredBefore) return true;
    return this.gapsAfter(since).some(({ first }) => first.sequence < readSequence);
  }

  /**
   * Waits briefly for the gaps that hide a value, which is cheaper than a load. Resolves with the sequence number of
   * this call. Returns undefined if the value is not hidden, or will probably stay so.
   */
  waitFor(since: Moment | undefined): Promise<number> | undefined {
    if (since === undefined || !this.hides(since) || since.sequence < this.expiredBefore) return undefined;
    const hiding = this.gapsAfter(since);
    if (hiding.some(({ ageMs }) => ageMs >= MAX_WAIT_MS)) return undefined;
    for (const { ageMs } of this.gaps.values()) if (ageMs >= MAX_WAIT_MS && ageMs < SLOW_GAP_MS) return undefined;
    const readSequence = nextSequence();
    const ended = Promise.all(hiding.map(gap => gap.wait()));
    // A test may await a read without running its virtual network.
    const waited = cacheInternalsOf(this.node).unlessPaused(ended);
    return waited.then(() => readSequence);
  }

  /** When a value must be loaded again because its source may have lagged behind a missing invalidation, or Infinity. */
  recheckAt(since: Moment, lagMs: number): number {
    if (lagMs === 0) return Infinity;
    let caughtUpAt = -Infinity;
    for (const { last } of this.gaps.values()) {
      if (last.sequence < since.sequence) caughtUpAt = Math.max(caughtUpAt, last.at + lagMs);
    }
    return since.at < caughtUpAt ? caughtUpAt : Infinity;
  }

  opened(key: object): void {
    if (this.gaps.has(key)) this.gaps.get(key)!.grow();
    else this.gaps.set(key, new OpenGap(this.node.clock));
    this.hiddenBefore = this.gaps.get(key)!.last.sequence;
  }

  closed(key: object): void {
    const gap = this.gaps.get(key)!;
    this.gaps.delete(key);
    gap.end();
    if (gap.last.sequence < this.hiddenBefore) return;
    this.hiddenBefore = this.expiredBefore;
    for (const { last } of this.gaps.values()) this.hiddenBefore = Math.max(this.hiddenBefore, last.sequence);
  }

  expired(keys: readonly object[]): void {
    for (const key of keys) {
      this.expiredBefore = Math.max(this.expiredBefore, this.gaps.get(key)!.last.sequence);
      this.closed(key);
    }
    this.onExpired(this.expiredBefore);
  }

  /** Call when all caches have been emptied. */
  closeAll(): void {
    for (const key of this.gaps.keys()) this.closed(key);
  }

  private gapsAfter(since: Moment): OpenGap[] {
    return [...this.gaps.values()].filter(({ last }) => since.sequence < last.sequence);
  }
}
