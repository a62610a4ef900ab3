import { median } from '../statistics.js';
import { atMost, type Verdict } from '../verdicts.js';
import { type Figures, figuresOf, ratiosOf, type RowResult } from './result.js';

type Limit = readonly [figure: keyof Figures, title: string, limit: number];

const STEADY: readonly Limit[] = [
  ['bytes', 'bytes', 1],
  ['cpuMs', 'CPU', 2.2],
  ['p50Ms', 'p50', 1.1],
];

/** The highest ratios to NATS, by row. */
const RATIOS: Record<string, readonly Limit[]> = { plain: STEADY, groups: STEADY, busy: [['p99Ms', 'p99', 3]] };

/** Comparisons with NATS use the median of the runs' ratios. What must never happen is judged by the worst run. */
export function judgeRow(row: RowResult): Verdict[] {
  const ratios = (RATIOS[row.name] ?? []).flatMap(([figure, title, limit]) => {
    const values = ratiosOf(row, figure);
    return values.length === 0 ? [] : atMost(row.name, `${title}, gwyh / NATS`, median(values), limit);
  });
  const counts = (['lost', 'warnings'] as const).flatMap(figure => {
    const values = figuresOf(row, 'gwyh', figure);
    return values.length === 0 ? [] : atMost(row.name, figure, Math.max(...values), 0);
  });
  return [...ratios, ...counts];
}
