import { Worker } from '../processes.js';
import { median, rounded, roundedAll } from '../statistics.js';
import { startBroker } from '../transports/broker.js';
import type { SizeFigures, SizeResult, TableHits } from './result.js';
import {
  COPYING_CACHES,
  type CopyingCache,
  HIT_CACHES,
  type HitCache,
  NEST_READERS,
  type NestReader,
  type RowForm,
  TABLE_ROWS,
  type ValueKind,
} from './workload.js';

const HIT_TIMER = new URL('./hit-timer.js', import.meta.url);
const SIZE_TIMER = new URL('./size-timer.js', import.meta.url);

/** Timed rounds of each cache. One more comes first, to warm up. */
export const HIT_ROUNDS = 5;

/** The slower readers make this share of the hits, so that all rounds last a similar time. */
const SHARES: Partial<Record<string, number>> = { store: 0.05, redis: 0.01 };

/** The CPU time of a hit in each cache, µs. */
export function measureHits(hits: number): Promise<Record<HitCache, number>> {
  return timeHits(HIT_CACHES, hits, 'cpu', []);
}

/** The CPU time of a hit with this many rows, µs. */
export function measureRowHits(hits: number, rows: number, form: RowForm): Promise<Record<CopyingCache, number>> {
  return timeHits(COPYING_CACHES, Math.ceil(hits / rows), 'cpu', [`${rows}`, form]);
}

/** The CPU time of a hit of one deeply frozen row, and of a table of them, µs. */
export async function measureTableHits(hits: number): Promise<TableHits> {
  const args = [1, TABLE_ROWS].map(rows => ['gwyh', `${rows}`, 'table']);
  const samples = await withTimers(HIT_TIMER, args, timers =>
    takeTurns<number>(timers, HIT_ROUNDS, () => ({ hits, clock: 'cpu' })),
  );
  return { row: rounded(median(samples[0]!)), table: rounded(median(samples[1]!)) };
}

/** The elapsed time of a hit, µs, since a reader of Redis also waits. */
export async function measureNestHits(hits: number, kind: ValueKind): Promise<Record<NestReader, number>> {
  const redis = await startBroker('redis', '127.0.0.1', []);
  try {
    return await timeHits(NEST_READERS, hits, 'elapsed', [kind, `redis://127.0.0.1:${redis.port}`]);
  } finally {
    await redis.end();
  }
}

export function measureSizes(sizes: readonly number[], runs: number): Promise<SizeResult[]> {
  return withTimers(
    SIZE_TIMER,
    sizes.map(size => [`${size}`]),
    async timers => {
      const samples = await takeTurns<SizeFigures>(timers, runs, () => ({}));
      const results: SizeResult[] = [];
      for (const [i, timer] of timers.entries()) {
        const releaseDelayMs = rounded(await timer.ask<number>({ isLast: true }));
        results.push({ entries: sizes[i]!, runs: samples[i]!.map(run => roundedAll(run)), releaseDelayMs });
      }
      return results;
    },
  );
}

async function timeHits<Name extends string>(
  names: readonly Name[],
  hits: number,
  clock: 'cpu' | 'elapsed',
  args: readonly string[],
): Promise<Record<Name, number>> {
  const samples = await withTimers(
    HIT_TIMER,
    names.map(name => [name, ...args]),
    timers => takeTurns<number>(timers, HIT_ROUNDS, i => ({ hits: hits * (SHARES[names[i]!] ?? 1), clock })),
  );
  return Object.fromEntries(names.map((name, i) => [name, rounded(median(samples[i]!))])) as Record<Name, number>;
}

/** Runs `use` with a new process for each list of arguments. */
async function withTimers<T>(
  module: URL,
  args: readonly string[][],
  use: (timers: Worker[]) => Promise<T>,
): Promise<T> {
  const timers = await Promise.all(args.map(async each => (await Worker.start(module, each))[0]));
  try {
    return await use(timers);
  } finally {
    await Promise.all(timers.map(timer => timer.end()));
  }
}

/** Each timer's answers, without that of a first round to warm up. */
async function takeTurns<Answer>(
  timers: readonly Worker[],
  rounds: number,
  questionFor: (index: number) => object,
): Promise<Answer[][]> {
  const samples = timers.map((): Answer[] => []);
  for (let round = 0; round <= rounds; round++) {
    for (const [i, timer] of timers.entries()) samples[i]!.push(await timer.ask<Answer>(questionFor(i)));
  }
  return samples.map(each => each.slice(1));
}
