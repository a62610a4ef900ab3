import { spreadText, sumText } from '../../report/text.js';
import { textTable } from '../text-table.js';
import { verdictsText } from '../verdicts.js';
import { ratiosOf, type ShopResult, type ShopRun } from './result.js';
import { judge } from './targets.js';
import {
  type Contender,
  CONTENDERS,
  OFFERS_PER_PRODUCT,
  PER_SECOND,
  PRODUCTS,
  REPLICAS,
  WRITE_PERCENT,
} from './workload.js';

const FIGURES = ['cpuUs', 'p50Ms', 'p99Ms', 'loadsPerThousand'] as const;

const COMPARED = [
  ['gwyh', 'redis'],
  ['gwyh', 'lru'],
  ['store', 'redis'],
] as const;

export const SHOP_TITLES: Record<Contender, string> = {
  none: 'No cache',
  redis: 'cache-manager on Redis',
  lru: 'lru-cache with pub/sub',
  idle: 'lru-cache beside idle gwyh',
  gwyh: 'gwyh',
  distribute: 'gwyh with distribute',
  store: 'cache-manager on GwyhKeyvStore',
};

export const SHOP_COLUMNS = ['CPU per request, µs', 'p50, ms', 'p99, ms', 'Loads per 1,000 requests', 'Stale reads'];

export const SHOP_LOAD = `${REPLICAS} Nest replicas on Express share ${PER_SECOND} requests a second. A request reads the ${OFFERS_PER_PRODUCT} rows of one of ${PRODUCTS} products in
PostgreSQL, and ${WRITE_PERCENT} % instead change a row in a transaction.`;

export function shopTable(result: ShopResult): string {
  return [
    `${SHOP_LOAD} CPU is that of the replicas, PostgreSQL and Redis.
Figures are the median and range of ${result.runs.length} run(s). Ratios are taken run by run.\n`,
    textTable(['Contender', ...SHOP_COLUMNS], shopCells(result.runs)),
    verdictsText(judge(result)),
  ].join('\n');
}

export function shopCells(runs: readonly ShopRun[]): string[][] {
  const measured = CONTENDERS.filter(contender => runs.some(run => contender in run));
  const compared = COMPARED.filter(([own, other]) => ratiosOf(runs, other, 'cpuUs', own).length > 0);
  return [
    ...measured.map(contender => [
      SHOP_TITLES[contender],
      ...FIGURES.map(figure => spreadText(runs.map(run => run[contender]?.[figure]))),
      sumText(runs.map(run => run[contender]?.staleReads)),
    ]),
    ...compared.map(([own, other]) => [
      `${SHOP_TITLES[own]} / ${SHOP_TITLES[other]}`,
      ...FIGURES.map(figure => spreadText(ratiosOf(runs, other, figure, own))),
      '',
    ]),
  ];
}
