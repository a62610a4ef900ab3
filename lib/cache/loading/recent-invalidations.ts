import type { GwyhNode } from '../../runtime/index.js';
import { ChangeLog } from '../base/change-log.js';
import type { Invalidation } from '../base/invalidation.js';
import { type Moment, nextSequence } from '../base/moment.js';
import { isKeyTag, keyTag, tagsCoveredBy } from './dependencies.js';

/** What a `GwyhCache` remembers of its invalidations, to check a value when its load or its transaction has ended. */
export class RecentInvalidations {
  readonly times: LastInvalidations;
  readonly sequences: LastInvalidations;
  private lastSequence = 0;

  constructor(
    private readonly clock: GwyhNode['clock'],
    maxIds: number,
  ) {
    this.times = new LastInvalidations(maxIds);
    this.sequences = new LastInvalidations(maxIds);
  }

  record(invalidation: Invalidation): void {
    this.lastSequence = nextSequence();
    this.sequences.record(invalidation, this.lastSequence);
    this.times.record(invalidation, this.clock.now());
  }

  hasAnySince({ sequence }: Moment): boolean {
    return this.lastSequence > sequence;
  }

  /** Whether one of the tags may have been invalidated. */
  hasTagSince(sequence: number, tags: readonly string[]): boolean {
    return tags.length > 0 && this.sequences.latestOf(tags) > sequence;
  }

  /** When a value must be loaded again because its source may have lagged at `startedAt`, or Infinity. */
  recheckAt(id: string, tags: readonly string[], startedAt: number, lagMs: number): number {
    if (lagMs === 0) return Infinity;
    const changedAt = this.times.latestOf([keyTag(id), ...tags]);
    // Only the last invalidation's time is kept. If that came during the load, assume that the source lagged.
    if (changedAt > startedAt) return startedAt;
    return startedAt < changedAt + lagMs ? changedAt + lagMs : Infinity;
  }
}

/** The time or the sequence number of each key's and tag's last invalidation. */
class LastInvalidations {
  /** Two logs, so that a flood of keys does not push out the tags. */
  private readonly keys: ChangeLog<number>;
  private readonly tags: ChangeLog<number>;
  private remembersIds = false;

  constructor(maxIds: number) {
    this.keys = new ChangeLog(maxIds, when => when);
    this.tags = new ChangeLog(maxIds, when => when);
  }

  /** Until this is called, each invalidation counts as a clear, so a cache that never asks keeps no ids. */
  rememberIds(): void {
    this.remembersIds = true;
  }

  record(invalidation: Invalidation, when: number): void {
    if (invalidation.kind === 'all' || !this.remembersIds) {
      this.keys.recordClear(when);
      this.tags.recordClear(when);
    } else {
      for (const tag of tagsCoveredBy(invalidation)) this.logOf(tag).set(tag, when);
    }
  }

  latestOf(tags: readonly string[]): number {
    this.rememberIds();
    let latest = -Infinity;
    for (const tag of tags) {
      const log = this.logOf(tag);
      latest = Math.max(latest, log.clearedAt, log.peek(tag) ?? -Infinity);
    }
    return latest;
  }

  private logOf(tag: string): ChangeLog<number> {
    return isKeyTag(tag) ? this.keys : this.tags;
  }
}
