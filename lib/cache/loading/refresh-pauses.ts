import type { Entry } from '../entries/entry-table.js';

const FIRST_PAUSE_MS = 500;

/** A stale value is served for up to this long after its source has recovered. */
const MAX_PAUSE_MS = 10_000;

/** Spares a failing source: each failed refresh of a stale entry doubles the pause before the next. */
export class RefreshPauses {
  /** `until` is on `performance.now()`. */
  private readonly pauses = new WeakMap<Entry, { readonly ms: number; readonly until: number }>();

  isPaused(entry: Entry): boolean {
    return performance.now() < (this.pauses.get(entry)?.until ?? -Infinity);
  }

  recordFailure(entry: Entry): void {
    const previous = this.pauses.get(entry);
    const ms = previous === undefined ? FIRST_PAUSE_MS : Math.min(2 * previous.ms, MAX_PAUSE_MS);
    this.pauses.set(entry, { ms, until: performance.now() + ms });
  }
}
