import { maskKey } from '../../shared/index.js';
import { parseId } from '../base/cache-name.js';
import { CHECK_RESULTS, type CheckResult } from '../base/check-counts.js';
import { prefixOf } from '../base/key-prefix.js';
import type { NamedKey } from '../bus/key-warnings.js';
import type { Entry } from '../entries/entry-table.js';
import type { LoadParts } from '../loading/load.js';
import { describeDifference, type Difference } from '../base/difference.js';

const CAUSES =
  'Likely causes: a write does not invalidate this exact key or one of its tags ("*" is not a wildcard), or does so ' +
  'before its commit or over a second after it; the key lacks an argument or the tenant; a caller has modified the ' +
  'cached object; the writer has never joined this cluster. If this key is meant to rely on its TTL alone, set ' +
  '"verify: 0" for it.';

const CACHED_NULL =
  'The cached value is null, so the row was probably created after the load. Invalidate this key where the row is ' +
  'created. Use "keysOf" if the id is known only from the result.';

const ORDER_REMEDY = 'Sort them by a unique column, and do not sort the cached array in place.';

const UNSTABLE_REMEDY = 'It may hold the current time or a random id. Remove that, or set "verify: 0" for this key.';

const EVIDENCE = {
  lasting: 'and no invalidation has arrived for it',
  repeated: 'and entries with this prefix keep going stale long before they are invalidated',
  alternating: 'and keeps alternating between matching and differing',
};

export type Evidence = keyof typeof EVIDENCE;

export type CheckedKey = Required<NamedKey>;

type DifferingKey = CheckedKey & { readonly difference: Difference };

/** Counts the results of checks, and warns of findings. */
export class CheckLog {
  constructor(private readonly parts: LoadParts) {}

  /** The counters are absent from `stats()` until this is called. */
  showCounters(): void {
    const { counters } = this.parts;
    if (counters.checks !== undefined) return;
    counters.checks = 0;
    counters.findings = 0;
    for (const result of CHECK_RESULTS) counters[`${result}Checks`] = 0;
  }

  countComparison(): void {
    this.showCounters();
    this.parts.counters.checks!++;
  }

  count(key: CheckedKey, result: CheckResult, checks = 1): void {
    const { counters, client } = this.parts;
    this.showCounters();
    counters[`${result}Checks`]! += checks;
    client.bus.totals.cache.checks.add(maskedPrefixOf(key), result, checks);
  }

  reportFinding(key: DifferingKey & { readonly entry: Entry }, evidence: Evidence): void {
    const { counters, client } = this.parts;
    counters.findings!++;
    const finding = `differs from what its loader returns, ${EVIDENCE[evidence]}, so the entry is dropped.`;
    const causes = key.entry.value === null ? `${CACHED_NULL} ${CAUSES}` : CAUSES;
    client.keyWarnings.warn('GWYH_CACHE_VERIFY_MISMATCH', key, `${finding} ${explain(key.difference, causes)}`);
  }

  reportUnstable(key: DifferingKey): void {
    const text = `differs on every load, so it cannot be verified. ${explain(key.difference, UNSTABLE_REMEDY)}`;
    this.parts.client.keyWarnings.warn('GWYH_CACHE_VERIFY_UNSTABLE', key, text, { intervalMs: Infinity });
  }
}

export function maskedPrefixOf({ id, key }: CheckedKey): string {
  return prefixOf(shownPartOf(key), parseId('cache', id).namespace.map(shownPartOf));
}

/** Without the hash, which differs for each key. */
function shownPartOf(name: string): string {
  return maskKey(name).replace(/…:|…\w+$/g, '');
}

function explain(difference: Difference, remedy: string): string {
  return `${describeDifference(difference)} ${difference.kind === 'order' ? ORDER_REMEDY : remedy}`;
}
