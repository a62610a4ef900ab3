import type { Bench, BenchOptions } from '../bench.js';
import { type Hosts, withHosts } from '../hosts.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';
import { Cluster } from './cluster.js';

const LISTENERS = 3;
const RUNS = 5;
const ROUNDS = 5;
const WARM_UP_SECONDS = 4;
const ROUND_SECONDS = 0.5;
const FIRST_EVENTS = 5_000;

/** The first variant divided by the second, for each run. */
export interface Ratios {
  readonly throughput: number[];
}

export type PatternsResult = Record<'eight' | 'ids', Ratios>;

export const patterns: Bench<PatternsResult> = {
  summary: 'gwyh at full speed with eight patterns in turn, and with ids in patterns, beside one pattern',
  run: options =>
    withHosts(LISTENERS + 2, options.args, async hosts => {
      const compare = (count: number) =>
        run(hosts, options, { BENCH_PATTERNS: String(count), GWYH_WILDCARDS: 'true' }, {});
      return { eight: await compare(8), ids: await compare(Infinity) };
    }),
  table: ({ eight, ids }) =>
    textTable(
      ['events/s over one pattern', 'median', 'lowest', 'highest'],
      [row('eight patterns', eight.throughput), row('ids in patterns', ids.throughput)],
    ),
};

type Variables = Record<string, string>;

function row(name: string, ratios: readonly number[]): string[] {
  return [name, ...[median(ratios), Math.min(...ratios), Math.max(...ratios)].map(ratio => ratio.toFixed(2))];
}

/** Each run has new processes, because two processes of the same code can differ by several percent. */
async function run(hosts: Hosts, options: BenchOptions, first: Variables, second: Variables): Promise<Ratios> {
  const result: Ratios = { throughput: [] };
  for (let i = 0; i < (options.isQuick ? 1 : RUNS); i++) {
    const pair = await Promise.all([start(hosts, first), start(hosts, second)]);
    await warmUp(pair);
    const ratios: number[] = [];
    for (let round = 0; round < ROUNDS; round++) {
      for (const side of (i + round) % 2 === 0 ? pair : pair.toReversed()) await measure(side);
      ratios.push(pair[0].rate / pair[1].rate);
    }
    await Promise.all(pair.map(({ cluster }) => cluster.end()));
    result.throughput.push(median(ratios));
    options.progress(`run ${i + 1}: ${Math.round(pair[0].rate)} and ${Math.round(pair[1].rate)} events/s`);
  }
  return result;
}

interface Side {
  readonly cluster: Cluster;
  rate: number;
}

async function start(hosts: Hosts, variables: Variables): Promise<Side> {
  return { cluster: await Cluster.start('gwyh', LISTENERS, hosts, true, variables), rate: 0 };
}

/** The sides take turns. V8 shrinks the heap of one that idles for some seconds, which then costs it a fifth of its rate. */
async function warmUp(sides: readonly Side[]): Promise<void> {
  const until = performance.now() + 1_000 * WARM_UP_SECONDS * sides.length;
  while (performance.now() < until) {
    for (const side of sides) {
      const events = Math.ceil(side.rate * ROUND_SECONDS) || FIRST_EVENTS;
      side.rate = (await side.cluster.emit(events)).receivedPerSecond;
    }
  }
}

async function measure(side: Side): Promise<void> {
  side.rate = (await side.cluster.emit(Math.ceil(side.rate * ROUND_SECONDS))).receivedPerSecond;
}
