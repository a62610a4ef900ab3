import type { Contender } from './contenders.js';
import type { Outcomes } from './measure-row.js';
import type { Row } from './rows.js';

export interface RowResult extends Pick<Row, 'name' | 'title' | 'kind' | 'timeoutMs'> {
  readonly runs: Outcomes[];
}

export interface FaultsResult {
  readonly natsVersion: string;
  readonly rows: readonly RowResult[];
}

/** One figure of one contender in each run. */
export function figuresOf(
  { runs }: RowResult,
  contender: Contender,
  figure: 'total' | 'failed' | 'p99Ms' | 'ranTwice',
): number[] {
  return runs.map(run => run[contender][figure]);
}
