import { ChangeLog } from '../base/change-log.js';
import type { Invalidation } from '../base/invalidation.js';
import { isKeyTag, tagsCoveredBy } from './dependencies.js';

/** The time or the sequence number of each key's and tag's last invalidation. */
export class LastInvalidations {
  /** Two logs, so that a flood of keys does not push out the tags. */
  private readonly keys: ChangeLog<number>;
  private readonly tags: ChangeLog<number>;
  private lastClear = -Infinity;

  constructor(maxIds: number) {
    this.keys = new ChangeLog(maxIds, when => when);
    this.tags = new ChangeLog(maxIds, when => when);
  }

  record(invalidation: Invalidation, when: number): void {
    if (invalidation.kind === 'all') this.lastClear = when;
    else for (const tag of tagsCoveredBy(invalidation)) this.logOf(tag).set(tag, when);
  }

  recordUnknown(when: number): void {
    this.keys.recordClear(when);
    this.tags.recordClear(when);
  }

  /** The last invalidation that may concern one of the tags. */
  latestOf(tags: readonly string[]): number {
    return Math.max(this.latestKnownOf(tags), this.latestUnknownOf(tags));
  }

  latestKnownOf(tags: readonly string[]): number {
    return tags.reduce((latest, tag) => Math.max(latest, this.logOf(tag).peek(tag) ?? -Infinity), this.lastClear);
  }

  /** The last invalidation whose id was not recorded, or has been pushed out. */
  latestUnknownOf(tags: readonly string[]): number {
    return tags.reduce((latest, tag) => Math.max(latest, this.logOf(tag).clearedAt), -Infinity);
  }

  private logOf(tag: string): ChangeLog<number> {
    return isKeyTag(tag) ? this.keys : this.tags;
  }
}
