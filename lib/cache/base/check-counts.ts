/** How a check of `verify` ends. */
export const CHECK_RESULTS = ['matched', 'explained', 'wrong', 'uncompared'] as const;

export type CheckResult = (typeof CHECK_RESULTS)[number];

export type PrefixChecks = { readonly prefix: string } & Record<CheckResult, number>;

const MAX_PREFIXES = 100;
const OTHER_PREFIXES = '(other)';

/** The results of checks by prefix. Prefixes that do not fit share one row. */
export class CheckCounts {
  private readonly rows = new Map<string, PrefixChecks>();

  add(wanted: string, result: CheckResult, count: number): void {
    const prefix = this.rows.has(wanted) || this.rows.size < MAX_PREFIXES ? wanted : OTHER_PREFIXES;
    const row = this.rows.getOrInsert(prefix, { prefix, matched: 0, explained: 0, wrong: 0, uncompared: 0 });
    row[result] += count;
  }

  list(): PrefixChecks[] {
    return [...this.rows.values()];
  }
}
