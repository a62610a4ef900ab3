import { atMost, medianAtMost, type Verdict } from '../verdicts.js';
import {
  hitRatiosOf,
  type InvalidationResult,
  nestRatiosOf,
  ratiosOf,
  rowRatiosOf,
  SIZE_FIGURES,
  sizeRatiosOf,
  tableRatiosOf,
  withDelay,
  withFrozenRows,
} from './result.js';
import { ROW_COUNTS } from './workload.js';

export function judge(result: InvalidationResult): Verdict[] {
  const { gwyh } = result.contenders;
  const totals = gwyh === undefined ? [] : (['lost', 'warnings'] as const);
  return [
    ...medianAtMost('invalidation', 'CPU, gwyh / Redis transport', ratiosOf(result, 'redis', 'cpuMs'), 1.65),
    ...medianAtMost('invalidation', 'p50, gwyh / Redis transport', ratiosOf(result, 'redis', 'p50Ms'), 0.9),
    ...totals.map(name => atMost('invalidation', name, gwyh![name], 0)),
    ...medianAtMost('hit', 'CPU, gwyh / lru-cache', hitRatiosOf(result, 'gwyh'), 1.5),
    ...judgeRows('Rows', result),
    ...judgeRows('Frozen rows', withFrozenRows(result)),
    ...medianAtMost('hit of a frozen table', 'CPU, table / one row', tableRatiosOf(result), 2),
    ...medianAtMost('with a delay', 'p50, gwyh / Redis transport', ratiosOf(withDelay(result), 'redis', 'p50Ms'), 0.8),
    ...medianAtMost('hit', 'decorator / lru-cache', nestRatiosOf(result, 'small', 'decorator', 'lru-cache'), 2),
    ...medianAtMost('hit', 'GwyhKeyvStore / Redis', nestRatiosOf(result, 'small', 'store', 'redis'), 0.1),
    ...medianAtMost('hit of a list', 'GwyhKeyvStore / Redis', nestRatiosOf(result, 'list', 'store', 'redis'), 0.15),
    ...SIZE_FIGURES.flatMap(figure => medianAtMost('ten times the entries', figure, sizeRatiosOf(result, figure), 3)),
  ];
}

function judgeRows(title: string, result: InvalidationResult): Verdict[] {
  return ROW_COUNTS.flatMap(rows =>
    (['gwyh', 'decorator'] as const).flatMap(cache =>
      medianAtMost(`hit of ${title}: ${rows}`, `CPU, ${cache} / bentocache`, rowRatiosOf(result, rows, cache), 0.5),
    ),
  );
}
