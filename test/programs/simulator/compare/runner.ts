import { type ChildProcess, fork } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { heapFlags } from '../../../support/heap-flags.js';
import { buildOf } from './builds.js';
import type { Figures } from './figures.js';
import type { Plan } from './generated/plan.js';
import type { Run } from './scenarios/measure.js';

/** The library's memory budgets follow the heap limit, so it is the same on every machine. */
const NODE_FLAGS = [
  '--max-old-space-size=4096',
  '--max-semi-space-size=64',
  '--single-threaded-gc',
  ...heapFlags(1_000),
];

/** The name of a row, or a plan. */
export type ScenarioId = string | Plan;

export class RunError extends Error {}

/** Runs scenarios on one commit, or on the working tree, and keeps the results on disk. */
export class Runner {
  readonly label: string;
  private readonly build: string;
  private readonly results: string;
  /** By the release that is mixed in. Each library patches Nest, which must not affect the runs without it. */
  private readonly workers = new Map<string | undefined, ChildProcess>();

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
    const name = typeof id === 'string' ? encodeURIComponent(id) : planDigest(id);
    const file = join(this.results, `${name}-${seed}.json`);
    if (!existsSync(file)) writeFileSync(file, JSON.stringify(await this.runInWorker(id, seed)));
    return JSON.parse(readFileSync(file, 'utf8')) as Run;
  }

  close(): void {
    for (const worker of this.workers.values()) if (worker.connected) worker.disconnect();
  }

  private startWorker(mixedRelease: string | undefined): ChildProcess {
    const builds = mixedRelease === undefined ? [this.build] : [this.build, buildOf(mixedRelease)];
    const folders = builds.map(build => join(build, 'lib'));
    const worker = fork(join(import.meta.dirname, 'scenarios/worker.js'), folders, { execArgv: NODE_FLAGS });
    this.workers.set(mixedRelease, worker);
    return worker;
  }

  private runInWorker(id: ScenarioId, seed: number): Promise<unknown> {
    const mixedRelease = typeof id === 'string' ? undefined : id.mix?.release;
    const worker = this.workers.get(mixedRelease) ?? this.startWorker(mixedRelease);
    const subject = typeof id === 'string' ? `Scenario "${id}"` : 'The scenario';
    return new Promise((resolve, reject) => {
      const fail = (): void => {
        this.workers.delete(mixedRelease);
        reject(new RunError(`${subject} failed on ${this.label} with seed ${seed}. The error is above.`));
      };
      worker.once('exit', fail).once('message', run => {
        worker.off('exit', fail);
        resolve(run);
      });
      worker.send({ id, seed });
    });
  }
}

function planDigest(plan: Plan): string {
  return createHash('sha256').update(JSON.stringify(plan)).digest('hex').slice(0, 16);
}

function scenarioDigest(): string {
  const hash = createHash('sha256');
  for (const folder of ['scenarios', 'generated', '../nodes'].map(each => join(import.meta.dirname, each))) {
    for (const file of readdirSync(folder).toSorted()) hash.update(readFileSync(join(folder, file)));
  }
  return hash.digest('hex').slice(0, 12);
}
