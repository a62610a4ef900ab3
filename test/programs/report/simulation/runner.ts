import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { heapFlags } from '../../../support/heap-flags.js';
import { environment } from '../../bench/environment.js';
import type { SimulationResult } from '../../simulator/result.js';
import type { ScaleResult, SystemResult } from '../../simulator/system/result.js';
import type { SavedRun, SavedRuns } from '../saved-runs.js';
import { argumentsOf, RUNS } from './runs.js';

export interface SavedSimulation extends SavedRun {
  readonly args: string;
  readonly result: SimulationResult | SystemResult | ScaleResult;
}

const SYSTEM = fileURLToPath(new URL('../../simulator/system/main.js', import.meta.url));
const ENGINES = fileURLToPath(new URL('../../simulator/main.js', import.meta.url));

const NODE_FLAGS = [
  '--expose-gc',
  '--max-old-space-size=17000',
  '--max-semi-space-size=64',
  '--heap-growing-percent=20',
  ...heapFlags(4_000),
];

/** Does the runs that are not saved yet, each in a new process so that its memory can be measured. Returns how many failed. */
export function runSimulations(saved: SavedRuns, maxNodes: number): number {
  const done = new Set(saved.read<SavedSimulation>('simulation').map(({ args }) => args));
  const todo = RUNS.filter(({ nodes }) => nodes <= maxNodes)
    .map(argumentsOf)
    .filter(args => !done.has(args));
  const where = environment();
  let failures = 0;
  for (const [index, args] of todo.entries()) {
    process.stderr.write(`${index + 1} of ${todo.length}: ${args}\n`);
    const words = args.split(' ');
    const command = words[0] === 'system' ? [SYSTEM, ...words.slice(1)] : [ENGINES, ...words];
    const { status, stdout } = spawnSync(process.execPath, [...NODE_FLAGS, ...command, '--json'], {
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    // A run that loses an event or reports a live node down still has a result, and the page must show it.
    if (stdout !== '')
      saved.add('simulation', { args, environment: where, result: JSON.parse(stdout) } as SavedSimulation);
    if (status === 0) continue;
    process.stderr.write(`Failed: npm run simulate -- ${args}\n`);
    failures++;
  }
  return failures;
}
