import type { Moment } from '../base/moment.js';
import { hearFromAll } from '../bus/key-listing.js';
import { keyTag } from '../entries/dependencies.js';
import type { EntryStore } from '../entries/entry-store.js';
import { type Entry, slotOfId } from '../entries/entry-table.js';
import type { LoadParts } from './load.js';

/** How long after a write its invalidation may be sent, ms, unless `commitLagMs` is longer. */
const GRACE_MS = 4_000;

/** The timer of a review delays the exit of a process by this many ms at most. */
const REVIEW_MS = 250;

/** A round of verdicts costs a request to each member. This is its timeout, and the least time between two, in ms. */
const ROUND_MS = 4_000;

const MAX_SUSPECTS = 1_000;

const WRONG =
  'differs from what its loader returns, and no invalidation explains that, so the entry is dropped. Likely causes: a write ' +
  'does not invalidate this exact key or one of its tags ("*" is no wildcard), or does so before its commit; the key lacks ' +
  'an argument or the tenant; a caller has modified the cached object; the writer has never joined this cluster. ' +
  'If only its TTL keeps it fresh, set "verify: 0" for it.';

const UNSTABLE =
  'differs on every load, so it cannot be verified. It may hold the current time, a random id, a function or rows in no ' +
  'fixed order. Remove that, or set "verify: 0" for this key.';

/** An entry that has differed from its loader's value. */
export interface Suspect {
  readonly id: string;
  readonly key: string;
  readonly entry: Entry;
  /** When the check began, and the cache's count of flushes then. */
  readonly checked: Moment;
  readonly flushes: number;
}

type Verdict = 'wrong' | 'unstable';

interface Pending extends Suspect {
  /** What applies unless an invalidation comes. */
  readonly verdict: Verdict;
  /** On the node's clock. */
  readonly dueAt: number;
}

/** Waits for the invalidation that explains a difference, and reports a finding if none comes. */
export class Suspects {
  private readonly pending = new Set<Pending>();
  /** Until they are acquitted, so that each entry is reported once. */
  private readonly accused = new WeakSet<Entry>();
  private isReviewScheduled = false;
  private nextRoundAt = -Infinity;

  constructor(
    private readonly parts: LoadParts,
    private readonly entries: EntryStore,
  ) {}

  includes(entry: Entry): boolean {
    return this.accused.has(entry);
  }

  /** If this returns true, call `awaitInvalidation()`. */
  admit(suspect: Suspect): boolean {
    if (this.pending.size >= MAX_SUSPECTS || this.isExplained(suspect)) return false;
    this.accused.add(suspect.entry);
    return true;
  }

  awaitInvalidation(suspect: Suspect, verdict: Verdict): void {
    const dueAt = this.parts.node.clock.now() + Math.max(GRACE_MS, this.entries.settings.commitLagMs);
    this.pending.add({ ...suspect, verdict, dueAt });
    this.scheduleReview();
  }

  private scheduleReview(): void {
    if (this.isReviewScheduled || this.pending.size === 0) return;
    const { clock } = this.parts.node;
    this.isReviewScheduled = true;
    clock.schedule(clock.now() + REVIEW_MS, () => this.review(clock.now()));
  }

  private review(now: number): void {
    this.isReviewScheduled = false;
    if (this.parts.client.isBypassing) this.pending.clear();
    const due = now < this.nextRoundAt ? [] : [...this.pending].filter(({ dueAt }) => dueAt <= now);
    for (const suspect of due) this.pending.delete(suspect);
    this.scheduleReview();
    const unexplained = this.acquitExplained(due);
    if (unexplained.length === 0) return;
    this.nextRoundAt = now + ROUND_MS;
    // The application's logger may throw.
    this.judge(unexplained).catch(() => undefined);
  }

  private async judge(suspects: readonly Pending[]): Promise<void> {
    const { node, client } = this.parts;
    const hasHeardAll = await hearFromAll(node, ROUND_MS);
    client.flushIfThawed();
    const isConnected = hasHeardAll && client.freshness.report().state !== 'partitioned';
    for (const suspect of this.acquitExplained(suspects)) {
      // If an invalidation may be missing, the code is not to blame, but the entry is still wrong.
      const isProven = isConnected && !client.freshness.hides(suspect.entry.since);
      if (suspect.verdict === 'wrong') this.drop(suspect);
      if (isProven) this.report(suspect);
      else this.accused.delete(suspect.entry);
    }
  }

  /** Returns the others. An entry can outlive its explanation, such as a flood of invalidations, and is then checked again. */
  private acquitExplained(suspects: readonly Pending[]): Pending[] {
    for (const suspect of suspects) if (this.isExplained(suspect)) this.accused.delete(suspect.entry);
    return suspects.filter(({ entry }) => this.accused.has(entry));
  }

  private isExplained({ id, entry, checked, flushes }: Suspect): boolean {
    const { counters, recent } = this.parts;
    return counters.flushes > flushes || recent.hasTagSince(checked.sequence, [keyTag(id), ...entry.tags]);
  }

  /** Includes the entries that were built from it. */
  private drop({ id, entry }: Suspect): void {
    if (this.entries.table.peek(slotOfId(id)) === entry) this.entries.drop({ kind: 'key', id });
  }

  private report(suspect: Pending): void {
    const { counters, client } = this.parts;
    if (suspect.verdict === 'unstable') return client.keyWarnings.warn('unstable', suspect, UNSTABLE, Infinity);
    counters.findings = (counters.findings ?? 0) + 1;
    client.keyWarnings.warn('wrong', suspect, WRONG);
  }
}
