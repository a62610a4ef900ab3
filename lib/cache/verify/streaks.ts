import { LRUCache } from 'lru-cache';
import { PREFIX_TABLE } from '../base/key-prefix.js';

const FINDING_LENGTH = 3;

/** A streak ends after this many ms without a further entry. */
const MAX_PAUSE_MS = 120_000;

/** Counts the entries of each prefix that were wrong, but too briefly or doubtfully for a finding of their own. */
export class Streaks {
  private readonly byPrefix = new LRUCache<string, { length: number; extendedAt: number }>(PREFIX_TABLE);

  /** Returns whether this entry is a finding. */
  extend(prefix: string, loadedAt: number, now: number): boolean {
    const { length = 0, extendedAt = -Infinity } = this.byPrefix.get(prefix) ?? {};
    const hasEnded = now - extendedAt > MAX_PAUSE_MS;
    // One slow write can leave many entries wrong, but none that was loaded after it.
    if (!hasEnded && loadedAt <= extendedAt) return false;
    const streak = { length: hasEnded ? 1 : length + 1, extendedAt: now };
    this.byPrefix.set(prefix, streak);
    return streak.length >= FINDING_LENGTH;
  }
}
