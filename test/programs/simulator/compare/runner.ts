import { type ChildProcess, fork } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { heapFlags } from '../../../support/heap-flags.js';
import { buildOf } from './builds.js';
import type { Figures } from './figures.js';
import type { Run } from './scenarios/measure.js';

/** The library's memory budgets follow the heap limit, so it is the same on every machine. */
const NODE_FLAGS = [
  '--max-old-space-size=4096',
  '--max-semi-space-size=64',
  '--single-threaded-gc',
  ...heapFlags(1_000),
];

/** The name of a row, or the number of a generated scenario. */
export type ScenarioId = string | number;

export class RunError extends Error {}

/** Runs scenarios on one commit, or on the working tree, and keeps the results on disk. */
export class Runner {
  readonly label: string;
  private readonly build: string;
  private readonly results: string;
  private worker: ChildProcess | undefined;

  constructor(commit: string | undefined) {
    this.label = commit ?? 'checkout';
    this.build = buildOf(commit);
    this.results = join(this.build, `figures-${scenarioDigest()}`);
    mkdirSync(this.results, { recursive: true });
  }

  async figures(id: ScenarioId, seeds: readonly number[]): Promise<Figures[]> {
    const figures: Figures[] = [];
    for (const seed of seeds) figures.push((await this.run(id, seed)).figures);
    return figures;
  }

  async run(id: ScenarioId, seed: number): Promise<Run> {
    const file = join(this.results, `${encodeURIComponent(id)}-${seed}.json`);
    if (!existsSync(file)) writeFileSync(file, JSON.stringify(await this.runInWorker(id, seed)));
    return JSON.parse(readFileSync(file, 'utf8')) as Run;
  }

  close(): void {
    if (this.worker?.connected) this.worker.disconnect();
  }

  private runInWorker(id: ScenarioId, seed: number): Promise<unknown> {
    const program = join(import.meta.dirname, 'scenarios/worker.js');
    const worker = (this.worker ??= fork(program, [join(this.build, 'lib')], { execArgv: NODE_FLAGS }));
    return new Promise((resolve, reject) => {
      const fail = (): void => {
        this.worker = undefined;
        reject(new RunError(`Scenario "${id}" failed on ${this.label} with seed ${seed}. The error is above.`));
      };
      worker.once('exit', fail).once('message', run => {
        worker.off('exit', fail);
        resolve(run);
      });
      worker.send({ id, seed });
    });
  }
}

function scenarioDigest(): string {
  const hash = createHash('sha256');
  for (const folder of ['scenarios', 'generated', '../nodes'].map(each => join(import.meta.dirname, each))) {
    for (const file of readdirSync(folder).toSorted()) hash.update(readFileSync(join(folder, file)));
  }
  return hash.digest('hex').slice(0, 12);
}
