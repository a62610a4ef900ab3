import { median } from '../statistics.js';
import { atMost, type Verdict } from '../verdicts.js';
import {
  hitRatiosOf,
  type InvalidationResult,
  nestRatiosOf,
  ratiosOf,
  SIZE_FIGURES,
  sizeRatiosOf,
  withDelay,
} from './result.js';

/** A ratio is judged by its median over the runs, if it was measured. */
function ratio(row: string, target: string, ratios: number[], limit: number): Verdict[] {
  return ratios.length === 0 ? [] : [atMost(row, target, median(ratios), limit)];
}

export function judge(result: InvalidationResult): Verdict[] {
  const { gwyh } = result.contenders;
  const totals = gwyh === undefined ? [] : (['lost', 'warnings'] as const);
  return [
    ...ratio('invalidation', 'CPU, gwyh / Redis transport', ratiosOf(result, 'redis', 'cpuMs'), 1.65),
    ...ratio('invalidation', 'p50, gwyh / Redis transport', ratiosOf(result, 'redis', 'p50Ms'), 0.9),
    ...totals.map(name => atMost('invalidation', name, gwyh![name], 0)),
    ...ratio('hit', 'CPU, gwyh / lru-cache', hitRatiosOf(result, 'gwyh'), 1.5),
    ...ratio('with a delay', 'p50, gwyh / Redis transport', ratiosOf(withDelay(result), 'redis', 'p50Ms'), 0.8),
    ...ratio('hit', 'decorator / lru-cache', nestRatiosOf(result, 'small', 'decorator', 'lru-cache'), 2),
    ...ratio('hit of a list', 'GwyhKeyvStore / Redis', nestRatiosOf(result, 'list', 'store', 'redis'), 0.15),
    ...SIZE_FIGURES.flatMap(figure => ratio('ten times the entries', figure, sizeRatiosOf(result, figure), 3)),
  ];
}
