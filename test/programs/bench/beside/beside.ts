import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { UsageError } from '../../../support/processes/program.js';
import type { Bench, BenchOptions } from '../bench.js';
import { measuredCommit } from '../commit.js';
import { type Hosts, withHosts } from '../hosts.js';
import { countOption, listOption } from '../list-option.js';
import { median, rounded, roundedAll } from '../statistics.js';
import { textTable } from '../text-table.js';
import { Cluster } from '../transports/cluster.js';
import { MAIN_LISTENERS } from '../transports/transports.js';

export const BESIDE_RUNS = 5;

/** A machine's speed can drift by a third within a minute, so the turns are short and many. Each takes under a second. */
const INTERFACES = [
  { name: 'emit()', hasNest: true, eventsPerTurn: 50_000 },
  { name: 'broadcast()', hasNest: false, eventsPerTurn: 80_000 },
];
const WARM_UP_TURNS = 6;
const TURNS = 15;

/** The median rates of one run, in events a second, and the median ratio of its neighbouring turns. */
interface Run {
  readonly own: number;
  readonly other: number;
  readonly ratio: number;
}

interface BesideResult {
  readonly otherCommit: string;
  readonly rows: readonly { readonly name: string; readonly runs: readonly Run[] }[];
}

export const beside: Bench<BesideResult> = {
  summary: 'Full speed in turns with another checkout, which has its own dependencies',
  run,
  table: ({ otherCommit, rows }) =>
    textTable(
      ['Events a second', 'this checkout', otherCommit, 'ratio'],
      rows.map(({ name, runs }) => [name, spreadOf(runs, 'own'), spreadOf(runs, 'other'), spreadOf(runs, 'ratio')]),
    ),
};

async function run({ args, progress }: BenchOptions): Promise<BesideResult> {
  const [checkout = ''] = listOption(args, '--checkout') ?? [];
  const file = resolve(checkout, 'dist/bench/test/programs/bench/transports/cluster.js');
  if (checkout === '' || !existsSync(file))
    throw new UsageError('Pass --checkout with a clone in which "npm ci" and "npm run bench -- --help" have run.');
  const other = (await import(pathToFileURL(file).href)) as { Cluster: typeof Cluster };
  const rows = INTERFACES.map(({ name }) => ({ name, runs: [] as Run[] }));
  await withHosts(MAIN_LISTENERS + 2, args, async hosts => {
    for (let i = 0; i < (countOption(args, '--runs') ?? BESIDE_RUNS); i++) {
      for (const [index, { name, hasNest, eventsPerTurn }] of INTERFACES.entries()) {
        const figures = await measure(other.Cluster, hosts, hasNest, eventsPerTurn);
        rows[index]!.runs.push(figures);
        progress(`${name}: ${figures.ratio}`);
      }
    }
  });
  return { otherCommit: measuredCommit(checkout), rows };
}

/** Starts new processes, because the compiler's choices differ from one to the next. */
async function measure(OtherCluster: typeof Cluster, hosts: Hosts, hasNest: boolean, events: number): Promise<Run> {
  const own = await Cluster.start('gwyh', MAIN_LISTENERS, hosts, hasNest);
  const other = await OtherCluster.start('gwyh', MAIN_LISTENERS, hosts, hasNest);
  const turns: { own: number; other: number }[] = [];
  for (let turn = 0; turn < WARM_UP_TURNS + TURNS; turn++) {
    const rates = new Map<Cluster, number>();
    for (const cluster of turn % 2 === 0 ? [own, other] : [other, own])
      rates.set(cluster, (await cluster.emit(events)).receivedPerSecond);
    if (turn >= WARM_UP_TURNS) turns.push({ own: rates.get(own)!, other: rates.get(other)! });
  }
  await Promise.all([own.end(), other.end()]);
  return roundedAll({
    own: median(turns.map(turn => turn.own)),
    other: median(turns.map(turn => turn.other)),
    ratio: median(turns.map(turn => turn.own / turn.other)),
  });
}

function spreadOf(runs: readonly Run[], figure: keyof Run): string {
  const values = runs.map(each => each[figure]);
  return `${rounded(median(values))} (${Math.min(...values)} to ${Math.max(...values)})`;
}
