import { UsageError } from '../../../support/processes/program.js';
import { missingRequirements } from '../../netns/bed/requirements.js';
import { numberText } from '../../report/text.js';
import type { Bench } from '../bench.js';
import { choicesOption, countOption, nodesOption } from '../list-option.js';
import { Worker } from '../processes.js';
import { textTable } from '../text-table.js';
import { atMost, medianAtMost, type Verdict, verdictsText } from '../verdicts.js';
import {
  type Changes,
  type ScaleResult,
  type SimulatedSize,
  simulatedTable,
  type SocketsResult,
  socketsTable,
} from './result.js';
import type { SimulatorQuestion } from './simulator.js';
import { measureSockets } from './sockets.js';

export const SCALE_DEFAULTS = { sizes: [1_000, 3_000, 10_000], runs: 5, instances: 1_000 };
const QUICK = { sizes: [100, 1_000], runs: 1, instances: 40 };

const SIMULATOR_FLAGS = ['--expose-gc', '--max-old-space-size=12000', '--max-semi-space-size=64'];

export const scale: Bench<ScaleResult> = {
  summary: 'what thousands of members and their changes cost an instance, simulated and on real sockets',

  async run({ isQuick, progress, args }) {
    const defaults = isQuick ? QUICK : SCALE_DEFAULTS;
    const parts = choicesOption(args, '--parts', ['changes', 'confirm', 'sockets']);
    const missing = parts.includes('sockets') ? missingRequirements(['ip']) : [];
    if (missing.length > 0) throw new UsageError(`The part "sockets" needs ${missing.join(' and ')}.`);
    const sizes = (nodesOption(args, 100) ?? defaults.sizes).map((size): SimulatedSize => ({ size, runs: [] }));
    const instances = countOption(args, '--instances') ?? defaults.instances;
    if (parts.includes('changes')) await addChanges(sizes, countOption(args, '--runs') ?? defaults.runs, progress);
    if (parts.includes('confirm')) await addConfirmations(sizes, progress);
    return {
      sizes: sizes.filter(({ runs, confirmation }) => runs.length > 0 || confirmation !== undefined),
      sockets: parts.includes('sockets') ? await measureSockets(instances, progress) : undefined,
    };
  },

  table: result =>
    [
      ...(result.sizes.length > 0 ? [textTable(...simulatedTable(result.sizes))] : []),
      ...(result.sockets ? [textTable(...socketsTable([result.sockets])), socketsText(result.sockets)] : []),
      verdictsText(judge(result)),
    ].join('\n'),
  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};

async function startSimulator(): Promise<Worker> {
  const execArgv = [...process.execArgv, ...SIMULATOR_FLAGS];
  return (await Worker.start(new URL('simulator.js', import.meta.url), [], { execArgv }))[0];
}

/** The sizes take turns in one process, after a warm-up, so that all run equally well compiled code. */
async function addChanges(sizes: SimulatedSize[], runCount: number, progress: (text: string) => void): Promise<void> {
  const simulator = await startSimulator();
  const measure = (size: number, seed: number): Promise<Changes> =>
    simulator.ask({ part: 'changes', size, seed } satisfies SimulatorQuestion);
  await measure(sizes[0]!.size, runCount + 1);
  for (let seed = 1; seed <= runCount; seed++) {
    for (const { size, runs } of sizes) {
      progress(`changes among ${size}, run ${seed}`);
      runs.push(await measure(size, seed));
    }
  }
  await simulator.end();
}

async function addConfirmations(sizes: SimulatedSize[], progress: (text: string) => void): Promise<void> {
  for (const each of sizes) {
    progress(`a confirmation among ${each.size}`);
    const simulator = await startSimulator();
    each.confirmation = await simulator.ask({ part: 'confirm', size: each.size, seed: 1 } satisfies SimulatorQuestion);
    await simulator.end();
  }
}

function socketsText({ joinSeconds, idleCores, confirmMs, crash, falseDowns, warnings }: SocketsResult): string {
  return `Joined after ${numberText(joinSeconds)} s, and then used ${numberText(idleCores)} cores.
First confirm: ${confirmMs === undefined ? 'failed' : `${numberText(confirmMs)} ms`}.
During the crash: longest stall ${numberText(crash.stallMs)} ms, "missed" raised ${crash.missed} times.
Live instances reported down: ${falseDowns}. Warnings: ${warnings.join(', ') || 'none'}.
`;
}

export function judge({ sizes, sockets }: ScaleResult): Verdict[] {
  const [small, large] = [1_000, 10_000].map(wanted => sizes.find(({ size }) => size === wanted));
  const runs = large?.runs ?? [];
  const growth = (name: keyof Changes, limit: number): Verdict[] =>
    medianAtMost('10,000 / 1,000', name, small ? runs.map((run, i) => run[name] / small.runs[i]![name]) : [], limit);
  const { confirmation } = large ?? {};
  return [
    ...growth('joinMs', 2),
    ...growth('leaveMs', 2),
    ...growth('crashMs', 2),
    ...growth('tenthMs', 15),
    ...medianAtMost(
      '10,000',
      'idle CPU with / without a missing member',
      runs.map(run => run.missingMs / run.idleMs),
      2,
    ),
    ...medianAtMost(
      '10,000',
      'heapMb',
      runs.map(run => run.heapMb),
      62,
    ),
    ...(confirmation ? [atMost('10,000', 'failed confirmations', confirmation.isConfirmed ? 0 : 1, 0)] : []),
    ...(sockets ? judgeCrash(sockets) : []),
  ];
}

function judgeCrash({ size, crash, recoverySeconds }: SocketsResult): Verdict[] {
  const row = `${numberText(size)} on sockets`;
  return [
    atMost(row, 'invalidations that did not arrive', crash.due - crash.arrived, 0),
    atMost(row, 'slowest invalidation, s', crash.slowestMs / 1_000, 15),
    atMost(row, 'idle again after, s', recoverySeconds, 60),
  ];
}
