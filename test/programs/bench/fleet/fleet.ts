import type { Bench } from '../bench.js';
import { choicesOption, countOption, listOption, nodesOption } from '../list-option.js';
import { cpuSeconds, pause } from '../processes.js';
import { checkRequirements } from '../requirements.js';
import { withSharedHost } from '../shared-host.js';
import { textTable } from '../text-table.js';
import { medianAtMost, type Verdict, verdictsText } from '../verdicts.js';
import { passWindow, Replicas } from './replicas.js';
import {
  type Contender,
  CONTENDERS,
  type Figures,
  FLEET_COLUMNS,
  fleetCells,
  type FleetResult,
  LOW_RATE,
  ratios,
  type Row,
  type Run,
  TURN_SECONDS,
} from './result.js';

export const FLEET_DEFAULTS = { sizes: [8, 17, 24, 48], runs: 5, warmUpSeconds: 100 };
const QUICK = { sizes: [8], runs: 1, warmUpSeconds: 2 };

/** The high rate makes this many deliveries a second, which two cores can carry at each size. */
const HIGH_DELIVERIES = 1_200;

/** Polls follow events by up to this long, so a turn has its steady cost only then. */
const LEAD_IN_MS = 3_500;
const DRAIN_MS = 500;

export const fleet: Bench<FleetResult> = {
  summary: "the README's example on replicas that all emit, beside Nest's Redis and NATS transports",

  async run({ isQuick, progress, args }) {
    const defaults = isQuick ? QUICK : FLEET_DEFAULTS;
    const runCount = countOption(args, '--runs') ?? defaults.runs;
    const warmUpSeconds = countOption(args, '--warm-up') ?? defaults.warmUpSeconds;
    const [release] = listOption(args, '--release') ?? [];
    const contenders = choicesOption(args, '--only', CONTENDERS).filter(each => each !== 'release' || release);
    for (const broker of ['redis', 'nats'] as const) checkRequirements('fleet', ['ip'], broker);
    const rows: Row[] = [];
    for (const size of nodesOption(args, 2) ?? defaults.sizes) {
      await withSharedHost(async host => {
        const fleets = new Map<Contender, Replicas>();
        for (const contender of contenders) fleets.set(contender, await Replicas.start(contender, size, host, release));
        progress(`${size} replicas, warm-up`);
        for (const replicas of fleets.values()) await replicas.emit(LOW_RATE);
        await pause(1_000 * warmUpSeconds);
        for (const replicas of fleets.values()) await replicas.emit(0);
        for (const eventsPerSecond of [LOW_RATE, Math.round(HIGH_DELIVERIES / size)]) {
          progress(`${size} replicas, ${eventsPerSecond} events a second`);
          rows.push({ replicas: size, eventsPerSecond, runs: await takeTurns(fleets, eventsPerSecond, runCount) });
        }
        for (const replicas of fleets.values()) await replicas.end();
      });
    }
    return { warmUpSeconds, rows };
  },

  table: result => `${textTable(FLEET_COLUMNS, fleetCells(result.rows))}\n${verdictsText(judge(result))}`,
  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};

function judge({ rows }: FleetResult): Verdict[] {
  return rows
    .filter(({ replicas, eventsPerSecond }) => replicas >= 24 && eventsPerSecond === LOW_RATE)
    .flatMap(row => {
      const title = `${row.replicas} replicas`;
      const datagrams = row.runs.flatMap(({ gwyh }) => gwyh?.datagrams ?? []);
      return [
        ...medianAtMost(title, 'datagrams for a delivery', datagrams, 1.5),
        ...medianAtMost(title, 'CPU, times Redis', ratios(row, 'cpuMs', 'gwyh', 'redis'), 3.2),
        ...medianAtMost(title, 'p50, times the other build', ratios(row, 'p50Ms', 'gwyh', 'release'), 1),
        ...medianAtMost(title, 'p99, times the other build', ratios(row, 'p99Ms', 'gwyh', 'release'), 1),
      ];
    });
}

async function takeTurns(fleets: Map<Contender, Replicas>, eventsPerSecond: number, length: number): Promise<Run[]> {
  const runs = Array.from({ length }, (): Run => ({}));
  for (const run of runs) {
    for (const [contender, replicas] of fleets) run[contender] = await takeTurn(replicas, eventsPerSecond);
  }
  return runs;
}

async function takeTurn(replicas: Replicas, eventsPerSecond: number): Promise<Figures> {
  await replicas.emit(eventsPerSecond);
  await pause(LEAD_IN_MS);
  const receivedBefore = await replicas.total('datagramsReceived');
  const before = cpuSeconds(replicas.pids);
  const window = await passWindow(TURN_SECONDS);
  const seconds = cpuSeconds(replicas.pids) - before;
  const received = (await replicas.total('datagramsReceived')) - receivedBefore;
  await replicas.emit(0);
  await pause(DRAIN_MS);
  const { sent, lost, p50Ms, p99Ms } = await replicas.outcomeOf(window);
  const coreShare = (100 * seconds) / TURN_SECONDS / replicas.count;
  const datagrams = received > 0 ? received / sent / (replicas.count - 1) : undefined;
  return { cpuMs: (1_000 * seconds) / sent, coreShare, datagrams, p50Ms, p99Ms, lost };
}
