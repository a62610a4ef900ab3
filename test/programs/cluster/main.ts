/** Nodes in processes that are killed or stand still: see `--help`. */
import { parseArgs } from 'node:util';
import { type Distribution, median } from '../../support/processes/distribution.js';
import { Fleet } from '../../support/processes/fleet.js';
import { runProgram, UsageError } from '../../support/processes/program.js';
import { type ClusterOptions, type ClusterResult, killAndPause } from './kill-and-pause.js';

const HELP = `Runs hundreds of real nodes in three processes on loopback. One process is killed and restarted at the
same addresses; another is paused (SIGSTOP) and resumed. Reports detection and convergence times.

  npm run test:system -- cluster
  npm run --silent test:system -- cluster --nodes 30 --pause 5 --json

Options:
  --nodes <n>                  total nodes, a third in each process (300)
  --pause <s>                  duration of the pause (20)
  --quiet <s>                  idle time between steps (10)
  --heartbeat <ms>,<missed>    the option "heartbeat" of the nodes (their default)
  --runs <n>                   runs; the table shows the median, with min and max in brackets (1)
  --json                       a JSON array of the runs on stdout in place of a table; progress is on stderr
  --help

Exits with 1 if membership does not converge after a step, or a broadcast does not reach every node exactly once.
Timings and false downs are only reported, because they depend on the available CPU.
`;

/** Nothing may take longer, ms. */
const HANG_MS = 240_000;

async function main(): Promise<number> {
  const { values } = parseArgs({
    options: {
      nodes: { type: 'string', default: '300' },
      pause: { type: 'string', default: '20' },
      quiet: { type: 'string', default: '10' },
      heartbeat: { type: 'string' },
      runs: { type: 'string', default: '1' },
      json: { type: 'boolean', default: false },
      help: { type: 'boolean', default: false },
    },
  });
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const [intervalMs, missed] = values.heartbeat?.split(',').map(Number) ?? [];
  const options: ClusterOptions = {
    nodes: Number(values.nodes),
    pauseMs: 1_000 * Number(values.pause),
    quietMs: 1_000 * Number(values.quiet),
    heartbeat: values.heartbeat === undefined ? undefined : { intervalMs: intervalMs!, missed: missed! },
  };
  const runs = Number(values.runs);
  if (!(options.nodes >= 6 && options.pauseMs >= 0 && options.quietMs >= 0)) {
    throw new UsageError('--nodes is a number from 6 on, --pause and --quiet are seconds.');
  }
  if (!(Number.isInteger(runs) && runs >= 1)) throw new UsageError('--runs is a whole number from 1 on.');
  const results: ClusterResult[] = [];
  for (let run = 1; run <= runs; run++) {
    tell(`run ${run} of ${runs}`);
    results.push(await killAndPause(new Fleet(HANG_MS), options, tell));
  }
  process.stdout.write(values.json ? `${JSON.stringify(results)}\n` : table(results));
  return 0;
}

function tell(text: string): void {
  process.stderr.write(`${text}\n`);
}

function table(results: readonly ClusterResult[]): string {
  const runs = results.map(figuresOf);
  return Object.keys(runs[0]!)
    .map(name => `${name.padEnd(20)}${textOf(runs.map(figures => figures[name]))}\n`)
    .join('');
}

/** Distributions become a figure each for median, p99 and maximum. */
function figuresOf(result: ClusterResult): Record<string, number | undefined> {
  const entries = Object.entries(result) as [string, number | Distribution | undefined][];
  return Object.fromEntries(
    entries.flatMap(([name, value]) =>
      typeof value === 'object'
        ? Object.entries(value).map(([point, ms]) => [`${name} ${point}`, ms])
        : [[name, value]],
    ),
  );
}

function textOf(values: readonly (number | undefined)[]): string {
  const known = values.filter(value => value !== undefined);
  if (known.length === 0) return '-';
  const [least, middle, most] = [Math.min(...known), median(known), Math.max(...known)].map(value =>
    Number(value.toPrecision(4)),
  );
  return known.length === 1 ? String(middle) : `${middle} (${least} to ${most})`;
}

await runProgram(main);
