import type { Contender, CopyingCache, HitCache, NestReader, ValueKind } from './workload.js';

/** One contender in one run. */
export interface Figures {
  /** From the call until the last replica has dropped the key. */
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Per invalidation, of all replicas and Redis. */
  readonly cpuMs: number;
  readonly bytes: number;
  readonly packets: number;
}

export interface ContenderResult {
  readonly runs: readonly Figures[];
  /** Totals, which include the warm-up. */
  readonly lost: number;
  readonly warnings: number;
  readonly redisVersion?: string;
}

export const SIZE_FIGURES = ['hitUs', 'missUs', 'invalidationUs'] as const;
export type SizeFigures = Record<(typeof SIZE_FIGURES)[number], number>;

export interface SizeResult {
  readonly entries: number;
  readonly runs: readonly SizeFigures[];
  /** The event loop's longest delay while all entries are released. */
  readonly releaseDelayMs: number;
}

/** The CPU time of a hit of a deeply frozen value, µs. */
export interface TableHits {
  readonly row: number;
  readonly table: number;
}

/** The runs follow one warm-up, without a pause. */
export interface Durations {
  readonly warmUpSeconds: number;
  readonly seconds: number;
  readonly runs: number;
}

export interface InvalidationResult extends Durations {
  readonly bentocacheVersion: string;
  readonly contenders: Partial<Record<Contender, ContenderResult>>;
  /** The CPU time of a hit in each run, µs. */
  readonly hitsUs: readonly Record<HitCache, number>[];
  /** With a delay between the hosts. Their bytes and packets are not counted. */
  readonly delayed?: InvalidationResult['contenders'];
  /** The elapsed time of a hit in each run, µs. */
  readonly nestHitsUs?: readonly Record<ValueKind, Record<NestReader, number>>[];
  /** The CPU time of a hit in each run, µs, by the number of its rows. */
  readonly rowHitsUs?: readonly ({ readonly rows: number } & Record<CopyingCache, number>)[];
  /** The same for frozen rows. */
  readonly frozenHitsUs?: InvalidationResult['rowHitsUs'];
  readonly tableHitsUs?: readonly TableHits[];
  readonly sizes?: readonly SizeResult[];
}

/** The result with the figures of the delayed network in place of the others. */
export function withDelay(result: InvalidationResult): InvalidationResult {
  return { ...result, contenders: result.delayed ?? {} };
}

/** The result with the figures of the frozen rows in place of the others. */
export function withFrozenRows(result: InvalidationResult): InvalidationResult {
  return { ...result, rowHitsUs: result.frozenHitsUs ?? [] };
}

export function tableRatiosOf({ tableHitsUs = [] }: InvalidationResult): number[] {
  return tableHitsUs.map(({ row, table }) => table / row);
}

export function nestRatiosOf(
  { nestHitsUs = [] }: InvalidationResult,
  kind: ValueKind,
  ours: NestReader,
  other: NestReader,
): number[] {
  return nestHitsUs.map(run => run[kind][ours] / run[kind][other]);
}

export function rowHitsOf({ rowHitsUs = [] }: InvalidationResult, rows: number): Record<CopyingCache, number>[] {
  return rowHitsUs.filter(run => run.rows === rows);
}

/** The cost of a hit as a share of bentocache's, in each run. */
export function rowRatiosOf(result: InvalidationResult, rows: number, cache: CopyingCache): number[] {
  return rowHitsOf(result, rows).map(run => run[cache] / run.bentocache);
}

/** The cost in the large cache divided by that in the small one, in each run. */
export function sizeRatiosOf({ sizes = [] }: InvalidationResult, figure: keyof SizeFigures): number[] {
  const [small, large] = sizes;
  return large?.runs.map((run, i) => run[figure] / small!.runs[i]![figure]) ?? [];
}

/** gwyh's figure divided by that of another contender, in each run that has both. */
export function ratiosOf({ contenders }: InvalidationResult, other: Contender, figure: keyof Figures): number[] {
  const ours = contenders.gwyh?.runs ?? [];
  return ours.map((run, i) => run[figure] / (contenders[other]?.runs[i]?.[figure] ?? NaN)).filter(Number.isFinite);
}

/** The cost of a hit as a multiple of lru-cache's, in each run. */
export function hitRatiosOf({ hitsUs }: InvalidationResult, cache: HitCache): number[] {
  return hitsUs.map(run => run[cache] / run['lru-cache']);
}
