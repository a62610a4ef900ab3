import type { CheckResult } from '../base/check-counts.js';
import type { Moment } from '../base/moment.js';
import { hearFromAll } from '../bus/key-listing.js';
import { keyTag } from '../entries/dependencies.js';
import { type Entry, slotOfId } from '../entries/entry-table.js';
import type { LoadParts } from '../loading/load.js';
import { type CheckedKey, type CheckLog, type Evidence, maskedPrefixOf } from './check-log.js';
import type { Difference } from '../base/difference.js';
import { Streaks } from './streaks.js';

/** After how many ms without an invalidation a mismatch extends its prefix's streak, and is a finding by itself. */
const WAIT_MS = { late: 1_000, missing: 4_000 };

/** The timer of a review delays the exit of a process by this many ms at most. */
const REVIEW_MS = 250;

/** A round costs a request to each member. */
const ROUND_INTERVAL_MS = 2_000;
const ROUND_TIMEOUT_MS = 4_000;

const MAX_PENDING = 1_000;

/** An entry that has differed from its loader's value. */
export interface Mismatch extends CheckedKey {
  readonly entry: Entry;
  readonly difference: Difference;
  /** When the check began, and the cache's count of flushes then. */
  readonly checked: Moment;
  readonly flushes: number;
}

/** What a mismatch means unless an invalidation comes. A `doubtful` one is a finding only in a streak. */
type MismatchKind = 'wrong' | 'doubtful' | 'unstable';

interface Pending extends Mismatch {
  kind: MismatchKind;
  /** What the next round shows about the invalidation. Undefined during the second load and the last round. */
  stage: keyof typeof WAIT_MS | undefined;
  /** On the node's clock. */
  readonly seenAt: number;
  /** How many checks share its result. */
  checks: number;
}

/** Waits for the invalidation that explains a difference, and reports a finding if none comes. */
export class Mismatches {
  private readonly pending = new Map<Entry, Pending>();
  /** Each entry is reported once. Its further mismatches get the same result. */
  private readonly reported = new WeakMap<Entry, CheckResult>();
  private readonly streaks = new Streaks();
  private isReviewScheduled = false;
  private nextRoundAt = -Infinity;

  constructor(
    private readonly parts: LoadParts,
    private readonly log: CheckLog,
  ) {}

  /** Counts the check once its result is known. @param isUnstable is asked only for an entry's first mismatch. */
  async add(mismatch: Mismatch, kind: 'wrong' | 'doubtful', isUnstable: () => Promise<boolean>): Promise<void> {
    const result = this.reported.get(mismatch.entry) ?? (this.isExplained(mismatch) ? 'explained' : undefined);
    if (result !== undefined) return this.log.count(mismatch, result);
    const earlier = this.pending.get(mismatch.entry);
    if (earlier !== undefined) {
      earlier.checks++;
      if (earlier.kind === 'doubtful') earlier.kind = kind;
      return;
    }
    if (this.pending.size >= MAX_PENDING) return this.log.count(mismatch, 'uncompared');
    const pending: Pending = { ...mismatch, kind, stage: undefined, seenAt: this.parts.node.clock.now(), checks: 1 };
    this.pending.set(mismatch.entry, pending);
    if (await isUnstable()) pending.kind = 'unstable';
    pending.stage = pending.kind === 'unstable' ? 'missing' : 'late';
    this.scheduleReview();
  }

  /** Takes an entry that keeps differing and matching in turn. Returns whether it is a finding. */
  reportIfStreak(mismatch: Mismatch): boolean {
    if (this.reported.has(mismatch.entry) || this.isExplained(mismatch) || !this.isCurrent(mismatch)) return false;
    if (!this.extendStreak(mismatch)) return false;
    this.report(mismatch, 'alternating');
    return true;
  }

  private scheduleReview(): void {
    if (this.isReviewScheduled || ![...this.pending.values()].some(({ stage }) => stage !== undefined)) return;
    const { clock } = this.parts.node;
    this.isReviewScheduled = true;
    clock.schedule(clock.now() + REVIEW_MS, () => this.review(clock.now()));
  }

  private review(now: number): void {
    this.isReviewScheduled = false;
    const late: Pending[] = [];
    const missing: Pending[] = [];
    for (const mismatch of this.pending.values()) {
      const { stage, seenAt } = mismatch;
      if (this.parts.client.isBypassing) this.end(mismatch, 'uncompared');
      if (stage === undefined || now < seenAt + WAIT_MS[stage] || !this.remainsUnexplained(mismatch)) continue;
      if (now < this.nextRoundAt) continue;
      (stage === 'late' ? late : missing).push(mismatch);
      mismatch.stage = stage === 'late' ? 'missing' : undefined;
    }
    this.scheduleReview();
    if (late.length + missing.length === 0) return;
    this.nextRoundAt = now + ROUND_INTERVAL_MS;
    void this.runRound(late, missing);
  }

  private async runRound(late: readonly Pending[], missing: readonly Pending[]): Promise<void> {
    const { node, client } = this.parts;
    const hasHeardAll = await hearFromAll(node, ROUND_TIMEOUT_MS);
    ignoreErrors(() => client.flushIfThawed());
    for (const mismatch of late) if (hasHeardAll) this.concludeLate(mismatch);
    for (const mismatch of missing) this.concludeMissing(mismatch, hasHeardAll);
  }

  private concludeLate(mismatch: Pending): void {
    if (!this.remainsUnexplained(mismatch) || !this.isCurrent(mismatch)) return;
    const isRechecked = mismatch.kind === 'doubtful' && this.parts.entries.stageOf(mismatch.entry) !== 'fresh';
    if (!isRechecked && this.extendStreak(mismatch)) this.report(mismatch, 'repeated');
  }

  private concludeMissing(mismatch: Pending, hasHeardAll: boolean): void {
    if (!this.remainsUnexplained(mismatch)) return;
    if (mismatch.kind === 'doubtful') return this.end(mismatch, 'explained');
    if (!hasHeardAll || !this.isCurrent(mismatch)) {
      this.end(mismatch, 'explained');
      // If an invalidation may be missing, the code is not to blame, but the entry is still wrong.
      if (mismatch.kind === 'wrong') this.drop(mismatch);
      return;
    }
    if (mismatch.kind === 'wrong') return this.report(mismatch, 'lasting');
    this.end(mismatch, 'uncompared');
    this.reported.set(mismatch.entry, 'uncompared');
    ignoreErrors(() => this.log.reportUnstable(mismatch));
  }

  /** Ends an explained mismatch. Its entry can outlive the explanation, such as a flood of invalidations. */
  private remainsUnexplained(mismatch: Pending): boolean {
    if (this.pending.get(mismatch.entry) !== mismatch) return false;
    if (!this.isExplained(mismatch)) return true;
    this.end(mismatch, mismatch.kind === 'unstable' ? 'uncompared' : 'explained');
    return false;
  }

  private isExplained({ id, entry, checked, flushes }: Mismatch): boolean {
    const { counters, recent } = this.parts;
    return counters.flushes > flushes || recent.hasTagSince(checked.sequence, [keyTag(id), ...entry.tags]);
  }

  /** Whether no invalidation of the entry is known to be held up. */
  private isCurrent({ entry }: Mismatch): boolean {
    const { freshness } = this.parts.client;
    return freshness.report().state !== 'partitioned' && !freshness.hides(entry.since);
  }

  private extendStreak(mismatch: Mismatch): boolean {
    return this.streaks.extend(maskedPrefixOf(mismatch), mismatch.entry.loadedAt, this.parts.node.clock.now());
  }

  private report(mismatch: Mismatch, evidence: Evidence): void {
    this.end(mismatch, 'wrong');
    this.reported.set(mismatch.entry, 'wrong');
    this.drop(mismatch);
    ignoreErrors(() => this.log.reportFinding(mismatch, evidence));
  }

  private end({ entry }: Mismatch, result: CheckResult): void {
    const pending = this.pending.get(entry);
    this.pending.delete(entry);
    if (pending !== undefined) this.log.count(pending, result, pending.checks);
  }

  /** Includes the entries that were built from it. */
  private drop({ id, entry }: Mismatch): void {
    const { node, recent, entries, isDistributing } = this.parts;
    if (entries.peek({ slot: slotOfId(id), method: entry.method }) !== entry) return;
    // With `distribute`, the next miss must not fetch the same value again.
    if (isDistributing) recent.times.record({ kind: 'key', id }, node.clock.now());
    ignoreErrors(() => entries.drop({ kind: 'key', id }));
  }
}

/** The application's logger may throw, which must neither fail a read nor leave a mismatch pending. */
function ignoreErrors(step: () => void): void {
  try {
    step();
  } catch {
    // There is no other logger to tell.
  }
}
