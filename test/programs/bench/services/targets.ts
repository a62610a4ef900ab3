import { median } from '../statistics.js';
import { atMost, type Verdict } from '../verdicts.js';
import { type Figures, figuresOf, ratiosOf, type RowResult } from './result.js';

type Limit = readonly [figure: keyof Figures, title: string, limit: number];

const cpu = (limit: number): Limit => ['cpuMs', 'CPU', limit];
const P50: Limit = ['p50Ms', 'p50', 0.85];
const BYTES: Limit = ['bytes', 'bytes', 1];

/** The highest ratios to NATS, by row. */
const RATIOS: Record<string, readonly Limit[]> = {
  plain: [BYTES, cpu(1.2), P50],
  groups: [BYTES, cpu(1.3), P50],
  busy: [cpu(1.2), P50, ['p99Ms', 'p99', 3]],
  everyone: [cpu(1.2), P50],
  '50kB': [cpu(1.5), ['p50Ms', 'p50', 1]],
};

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
  const collections = figuresOf(row, 'gwyh', 'collections');
  if (collections.length > 0) counts.push(atMost(row.name, 'full collections a minute', median(collections), 2));
  return [...ratios, ...counts];
}
