import { spreadText, sumText } from '../../report/text.js';
import { textTable } from '../text-table.js';
import { verdictsText } from '../verdicts.js';
import {
  hitRatiosOf,
  type InvalidationResult,
  nestRatiosOf,
  ratiosOf,
  rowHitsOf,
  rowRatiosOf,
  SIZE_FIGURES,
  sizeRatiosOf,
  tableRatiosOf,
  withDelay,
  withFrozenRows,
} from './result.js';
import { judge } from './targets.js';
import {
  type Contender,
  CONTENDERS,
  type CopyingCache,
  DELAY_MS,
  HIT_CACHES,
  type HitCache,
  LIST_ROWS,
  type NestReader,
  PER_SECOND,
  REPLICAS,
  ROW_COUNTS,
  TABLE_ROWS,
  VALUE_KINDS,
  type ValueKind,
} from './workload.js';

const FIGURES = ['p50Ms', 'p99Ms', 'cpuMs', 'bytes', 'packets'] as const;

const TITLES: Record<Contender, string> = { gwyh: 'gwyh', redis: 'Redis transport', bentocache: 'bentocache' };

const HIT_TITLES: Record<HitCache, string> = {
  gwyh: 'GwyhCache, wrap()',
  'lru-cache': 'lru-cache, fetch()',
  bentocache: 'bentocache, getOrSet()',
  'bentocache-plain': 'The same with serialize: false',
};

export const INVALIDATION_HEAD = ['Contender', 'p50, ms', 'p99, ms', 'CPU, ms', 'Bytes', 'Packets', 'Lost'];
export const HIT_HEAD = ['Cache', 'CPU per hit, µs', 'Ratio to lru-cache'];
export const DELAYED_HEAD = [`With a delay of ${DELAY_MS} ms`, 'p50, ms', 'p99, ms', 'Lost'];
export const NEST_HIT_HEAD = ['A hit through', 'A small object, µs', `A list of ${LIST_ROWS} of them, µs`];
export const ROW_HIT_HEAD = ['CPU per hit, µs', ...ROW_COUNTS.map(rows => `Rows: ${rows.toLocaleString('en')}`)];
export const FROZEN_HIT_HEAD = ['CPU per hit of frozen rows, µs', ...ROW_HIT_HEAD.slice(1)];
export const TABLE_HIT_HEAD = [
  'CPU per hit of a deeply frozen value, µs',
  'One row',
  `${TABLE_ROWS.toLocaleString('en')} rows`,
  'Ratio',
];
export const SIZE_HEAD = ['Entries', 'Hit, µs', 'Miss, µs', 'Invalidation, µs', 'Longest pause, ms'];

export const INVALIDATION_LOAD = `Each of ${REPLICAS} replicas caches the same keys, and invalidates ${PER_SECOND} of them a second.`;

export function invalidationTable(result: InvalidationResult): string {
  const { warmUpSeconds, seconds, runs } = result;
  return [
    `${INVALIDATION_LOAD} Latency lasts until the last replica has dropped the key.
CPU, bytes and packets are per invalidation, for all replicas and Redis.
Figures are the median and range of ${runs} run(s) of ${seconds} s, after ${warmUpSeconds} s of warm-up. Ratios are taken run by run.\n`,
    textTable(INVALIDATION_HEAD, invalidationCells([result])),
    textTable(DELAYED_HEAD, delayedCells([result])),
    textTable(HIT_HEAD, hitCells([result])),
    textTable(NEST_HIT_HEAD, nestHitCells([result])),
    textTable(ROW_HIT_HEAD, rowHitCells([result])),
    textTable(FROZEN_HIT_HEAD, rowHitCells([withFrozenRows(result)])),
    textTable(TABLE_HIT_HEAD, tableHitCells([result])),
    textTable(SIZE_HEAD, sizeCells([result])),
    verdictsText(judge(result)),
  ].join('\n');
}

/** A line for each contender that was measured, and one for gwyh's ratios to each of the others. */
export function invalidationCells(results: readonly InvalidationResult[]): string[][] {
  const resultsOf = (contender: Contender) => results.flatMap(({ contenders }) => contenders[contender] ?? []);
  const measured = CONTENDERS.filter(contender => resultsOf(contender).length > 0);
  const figures = measured.map(contender => [
    TITLES[contender],
    ...FIGURES.map(figure => spreadText(resultsOf(contender).flatMap(({ runs }) => runs.map(run => run[figure])))),
    sumText(resultsOf(contender).map(({ lost }) => lost)),
  ]);
  const others = measured.includes('gwyh') ? measured.filter(contender => contender !== 'gwyh') : [];
  const ratios = others.map(other => [
    `gwyh / ${TITLES[other]}`,
    ...FIGURES.map(figure => spreadText(results.flatMap(result => ratiosOf(result, other, figure)))),
    '',
  ]);
  return [...figures, ...ratios];
}

export function hitCells(results: readonly InvalidationResult[]): string[][] {
  return HIT_CACHES.map(cache => [
    HIT_TITLES[cache],
    spreadText(results.flatMap(({ hitsUs }) => hitsUs.map(run => run[cache]))),
    spreadText(results.flatMap(result => hitRatiosOf(result, cache))),
  ]);
}

export function delayedCells(results: readonly InvalidationResult[]): string[][] {
  return invalidationCells(results.map(withDelay)).map(cells => [...cells.slice(0, 3), cells.at(-1)!]);
}

export function nestHitCells(results: readonly InvalidationResult[]): string[][] {
  const row = (title: string, valuesOf: (result: InvalidationResult, kind: ValueKind) => number[]) => [
    title,
    ...VALUE_KINDS.map(kind => spreadText(results.flatMap(result => valuesOf(result, kind)))),
  ];
  const times = (title: string, reader: NestReader) =>
    row(title, ({ nestHitsUs = [] }, kind) => nestHitsUs.map(run => run[kind][reader]));
  return [
    times('@GwyhCached()', 'decorator'),
    times('cache-manager on GwyhKeyvStore', 'store'),
    times('cache-manager on Redis', 'redis'),
    row('Ratio of GwyhKeyvStore to Redis', (result, kind) => nestRatiosOf(result, kind, 'store', 'redis')),
    row('Ratio of @GwyhCached() to lru-cache', (result, kind) => nestRatiosOf(result, kind, 'decorator', 'lru-cache')),
  ];
}

export function rowHitCells(results: readonly InvalidationResult[]): string[][] {
  const row = (title: string, valuesOf: (result: InvalidationResult, rows: number) => number[]) => [
    title,
    ...ROW_COUNTS.map(rows => spreadText(results.flatMap(result => valuesOf(result, rows)))),
  ];
  const times = (title: string, cache: CopyingCache) =>
    row(title, (result, rows) => rowHitsOf(result, rows).map(run => run[cache]));
  return [
    times(HIT_TITLES.gwyh, 'gwyh'),
    times('@GwyhCached()', 'decorator'),
    times(HIT_TITLES.bentocache, 'bentocache'),
    row('Ratio of wrap() to bentocache', (result, rows) => rowRatiosOf(result, rows, 'gwyh')),
    row('Ratio of @GwyhCached() to bentocache', (result, rows) => rowRatiosOf(result, rows, 'decorator')),
  ];
}

export function tableHitCells(results: readonly InvalidationResult[]): string[][] {
  const runs = results.flatMap(({ tableHitsUs = [] }) => tableHitsUs);
  const columns = [runs.map(({ row }) => row), runs.map(({ table }) => table), results.flatMap(tableRatiosOf)];
  return [[HIT_TITLES.gwyh, ...columns.map(values => spreadText(values))]];
}

export function sizeCells(results: readonly InvalidationResult[]): string[][] {
  const rows = results
    .flatMap(({ sizes = [] }) => sizes)
    .map(({ entries, runs, releaseDelayMs }) => [
      entries.toLocaleString('en'),
      ...SIZE_FIGURES.map(figure => spreadText(runs.map(run => run[figure]))),
      spreadText([releaseDelayMs]),
    ]);
  const ratios = SIZE_FIGURES.map(figure => spreadText(results.flatMap(result => sizeRatiosOf(result, figure))));
  return [...rows, ['Ratio', ...ratios, '']];
}
