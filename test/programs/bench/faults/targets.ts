import { median } from '../statistics.js';
import { atMost, type Verdict } from '../verdicts.js';
import { type Contender, CONTENDER_TITLES } from './contenders.js';
import { type FaultsResult, figuresOf, type RowResult } from './result.js';

export function judgeFaults({ rows }: FaultsResult): Verdict[] {
  return rows.flatMap(judgeRow);
}

/** Comparisons with NATS use the medians. What must never happen is judged by the worst run. */
export function judgeRow(row: RowResult): Verdict[] {
  const verdicts: Verdict[] = [];
  const judge = (contender: Contender, target: string, measured: number, limit: number) => {
    verdicts.push(atMost(row.name, `${CONTENDER_TITLES[contender]}: ${target}`, measured, limit));
  };
  const nats = median(figuresOf(row, 'nats', 'failed'));
  for (const contender of ['gwyh', 'idempotent'] as const) {
    const failed = median(figuresOf(row, contender, 'failed'));
    judge(contender, 'at most 3 more failures than NATS', failed, nats + 3);
    if (row.kind === 'degraded') judge(contender, 'at most a fifth of the failures of NATS', failed, nats / 5);
  }
  if (row.kind === 'kill') {
    judge('idempotent', 'no failure after a kill', Math.max(...figuresOf(row, 'idempotent', 'failed')), 0);
  }
  judge('gwyh', 'no request runs twice', Math.max(...figuresOf(row, 'gwyh', 'ranTwice')), 0);
  return verdicts;
}
