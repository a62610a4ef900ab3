import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../support/processes/worker.js';
import { compileFixture } from './fixtures/compile-fixture.js';

compileFixture('../../../support/processes/commands');
const PROGRAM = pathToFileURL(compileFixture('queue-app'));

const range = length => Array.from({ length }, (_, i) => i);
/** One update in 23 throws once, and one in 101 twice. The handler has three attempts. */
const failuresOf = i => (i % 101 === 0 ? 2 : Number(i % 23 === 0));

/** Loads a process for each name. Its application begins with the command `start`. */
async function loadProcesses(names) {
  const folder = mkdtempSync(join(tmpdir(), 'gwyh-queue-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'runs');
  writeFileSync(file, '');
  const processes = names.map(name => Worker.start(PROGRAM, [], [name, file]));
  for (const worker of processes) onTestFinished(() => worker.kill());
  await Promise.all(processes.map(worker => worker.ask('load')));

  const readLines = () => readFileSync(file, 'utf8').split('\n').slice(0, -1);
  async function waitForRuns(count) {
    await expect.poll(() => readLines().length, { timeout: 90_000, interval: 200 }).toBeGreaterThanOrEqual(count);
  }
  /** Shuts all processes down first, so that a second run of an event is in the file too. */
  async function finish() {
    for (const worker of processes) worker.child.kill('SIGTERM');
    await Promise.all(processes.map(waitForExit));
    return readLines().map(line => JSON.parse(line));
  }
  return { processes, waitForRuns, finish };
}

async function waitForExit(worker) {
  if (!worker.hasEnded) await once(worker.child, 'exit');
  return worker.child.signalCode;
}

it.skipIf(process.platform === 'win32')(
  'applies 10,000 updates of 250 entities in order, despite throwing handlers and a rolling deploy',
  async () => {
    const names = ['old 1', 'old 2', 'old 3', 'new 1', 'new 2', 'new 3'];
    const { processes, waitForRuns, finish } = await loadProcesses(['emitter', ...names]);
    const [emitter, ...workers] = processes;
    const [oldWorkers, newWorkers] = [workers.slice(0, 3), workers.slice(3)];
    const { address } = await emitter.ask('start', []);
    await Promise.all(oldWorkers.map(worker => worker.ask('start', [address])));

    const updates = range(10_000).map(i => ({
      entity: i % 250,
      version: Math.floor(i / 250),
      failures: failuresOf(i),
    }));
    const unsent = [...updates];
    const emit = count => emitter.ask('emitUpdates', unsent.splice(0, count));

    await emit(1_000);
    await waitForRuns(500);
    for (const [i, old] of oldWorkers.entries()) {
      await Promise.all([emit(1_250), newWorkers[i].ask('start', [address])]);
      await old.ask('terminateAfter', 100);
      await emit(1_750);
      expect(await waitForExit(old)).toBe('SIGTERM');
    }
    await waitForRuns(10_000);
    const runs = await finish();

    const versionsOf = entity => runs.filter(run => run.entity === entity).map(run => run.version);
    const stale = range(250).filter(entity => versionsOf(entity).at(-1) !== 39);
    expect(stale).toEqual([]);
    for (const entity of range(250)) expect(versionsOf(entity), `entity ${entity}`).toEqual(range(40));
    expect(runs.filter(run => run.attempt > 1)).toHaveLength(updates.filter(update => update.failures > 0).length);
    expect(new Set(runs.map(run => run.worker))).toEqual(new Set(names));
  },
);

it.skipIf(process.platform === 'win32')('shares a backlog with three new workers, and runs each job once', async () => {
  // 40 s for one worker, whose handler has a concurrency of 2.
  const [count, durationMs, concurrency] = [400, 200, 2];
  const newNames = ['new 1', 'new 2', 'new 3'];
  const { processes, waitForRuns, finish } = await loadProcesses(['emitter', 'first', ...newNames]);
  const [emitter, first, ...newWorkers] = processes;
  const { address } = await emitter.ask('start', []);
  await first.ask('start', [address]);

  const jobs = range(count).map(id => ({ id, durationMs }));
  const emittedAt = await emitter.ask('emitJobs', jobs);
  await waitForRuns(10);
  const started = await Promise.all(newWorkers.map(worker => worker.ask('start', [address])));
  await waitForRuns(count);
  const runs = await finish();

  // Ideally, each worker is busy from when it is ready, and all end together.
  const absentMs = started.reduce((sum, { readyAt }) => sum + readyAt - emittedAt, 0);
  const idealMs = Math.round(((count * durationMs) / concurrency + absentMs) / (1 + newWorkers.length));
  const realMs = Math.max(...runs.map(run => run.at)) - emittedAt;
  const shares = newNames.map(name => runs.filter(run => run.worker === name).length);
  console.log(
    `The backlog took ${realMs} ms, ${(realMs / idealMs).toFixed(2)} times the ideal ${idealMs} ms. ` +
      `The new workers ran ${shares.join(', ')} of ${count} jobs.`,
  );

  expect(runs.map(run => run.id).toSorted((a, b) => a - b)).toEqual(range(count));
  // Half of an equal share.
  expect(Math.min(...shares)).toBeGreaterThanOrEqual(count / 8);
});
