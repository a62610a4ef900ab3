import { isDeepStrictEqual } from 'node:util';
import { keyTag } from '../entries/dependencies.js';
import type { EntryStore } from '../entries/entry-store.js';
import type { Entry } from '../entries/entry-table.js';
import { Load, type LoadParts } from './load.js';
import { type LoadOutcome, withTimeout } from '../entries/outcome.js';
import type { Read } from '../entries/read.js';
import type { Scope } from '../writing/scope.js';
import { type Suspect, Suspects } from './suspects.js';

/** The checks of `verify`: runs the loader of a hit, and compares the two values. */
export class Verifier {
  private readonly suspects: Suspects;
  /** The entries whose value a check has got again. */
  private readonly matched = new WeakSet<Entry>();

  constructor(
    private readonly parts: LoadParts,
    private readonly entries: EntryStore,
  ) {
    this.suspects = new Suspects(parts, entries);
  }

  /** Returns the loader's outcome. One that differs is neither stored nor shared, since it may be right only for this caller. */
  async check(entry: Entry, read: Read, scope: Scope): Promise<LoadOutcome> {
    const { counters, recent } = this.parts;
    const { flushes } = counters;
    recent.sequences.rememberIds();
    const load = new Load(this.parts, read, scope);
    const outcome = await load.start();
    // A transaction has its own view of the database.
    if (scope.transaction !== undefined || !isFinal(entry) || !isFinal(outcome)) return outcome;
    counters.checks = (counters.checks ?? 0) + 1;
    counters.findings ??= 0;
    if (this.suspects.includes(entry)) return outcome;
    if (!differ(() => [entry.value, asStored(outcome, entry)])) {
      this.matched.add(entry);
      // As after a plain hit, the entry holds this caller's object, so the next check sees if the caller modifies it.
      if (entry.copy === undefined && outcome.copy === undefined) entry.value = outcome.value;
      return outcome;
    }
    const suspect: Suspect = { id: read.id, key: read.key, entry, checked: load.since, flushes };
    if (this.maySeeOldSnapshot(load, entry) || !this.suspects.admit(suspect)) return outcome;
    const isUnstable = !this.matched.has(entry) && (await this.differsAgain(load, scope, outcome, entry));
    this.suspects.awaitInvalidation(suspect, isUnstable ? 'unstable' : 'wrong');
    return outcome;
  }

  /**
   * The caller may be in a transaction that the cache does not see, and that began before the entry's value was committed.
   * That commit and the transaction can each take `commitLagMs`.
   */
  private maySeeOldSnapshot({ read, since, startedAt }: Load, entry: Entry): boolean {
    const { commitLagMs } = this.entries.settings;
    const changedAt = this.parts.recent.commits?.latestOf([keyTag(read.id), ...entry.tags]) ?? -Infinity;
    return startedAt - changedAt < 2 * commitLagMs && since.at - entry.loadedAt < commitLagMs;
  }

  /** Only a second load tells a wrong entry from a value with a timestamp. It needs the caller's context, so the caller waits. */
  private async differsAgain(
    { read, startedAt }: Load,
    scope: Scope,
    first: LoadOutcome,
    entry: Entry,
  ): Promise<boolean> {
    const leftMs = Math.max(0, startedAt + read.settings.loadTimeoutMs - performance.now());
    const second = await withTimeout(new Load(this.parts, read, scope).start(), leftMs, () => first);
    return second.kind === 'value' && differ(() => [asStored(first, entry), asStored(second, entry)]);
  }
}

/** A value that awaits a recheck is known to be doubtful. */
function isFinal({ kind, isPrivate, trustedUntil, recheckAt }: LoadOutcome): boolean {
  return kind === 'value' && !isPrivate && trustedUntil === Infinity && recheckAt === Infinity;
}

/** A copy may have lost its class. */
function asStored({ value }: LoadOutcome, { copy }: Entry): unknown {
  return copy === undefined || value === undefined ? value : copy(value);
}

function differ(valuesOf: () => [unknown, unknown]): boolean {
  try {
    return !isDeepStrictEqual(...valuesOf());
  } catch {
    // A getter or `copy` has thrown. That proves nothing, and must not fail the read.
    return false;
  }
}
