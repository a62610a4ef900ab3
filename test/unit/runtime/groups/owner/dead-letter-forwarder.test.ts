import { describe, expect, it } from 'vitest';
import { startApp } from '../../../../simulation/delivery/applications.js';
import { Workers } from '../../../../simulation/groups/workers.js';

const stored = ({ undelivered }) => undelivered.map(({ data, reason }) => [data.id, reason]);
const unstored = ({ warnings }) => warnings.filter(line => line.includes('dead letter'));

/** Returns when the emitter has left, about 2 s before its job fails. */
async function leaveFailingJob(workerOptions) {
  const lab = await Workers.start(0);
  const worker = await lab.add(undefined, { hasDeadLetters: false, ...workerOptions });
  await lab.pass(1_000);
  lab.emit(undefined, { id: 1, ms: 2_000, failures: 1 });
  await lab.close(lab.shop);
  return { lab, worker };
}

describe('the dead letter of a departed emitter', () => {
  it('goes to one instance of its service, and to no other service', async () => {
    const { lab } = await leaveFailingJob();
    const other = await startApp(lab.cluster, 'other');
    const heirs = [await startApp(lab.cluster, 'shop'), await startApp(lab.cluster, 'shop')];
    await lab.pass(3_000);
    expect(heirs.flatMap(stored)).toEqual([[1, 'failed']]);
    expect(stored(other)).toEqual([]);
  });

  it.each([
    ['waits for an instance that starts within requestTimeoutMs', 4_000, [[1, 'failed']], []],
    ['is logged if no instance starts in that time', 6_000, [], [expect.stringContaining('"requestTimeoutMs"')]],
  ])('%s', async (_, absentMs, letters, warnings) => {
    const { lab, worker } = await leaveFailingJob({ requestTimeoutMs: 3_000 });
    await lab.pass(absentMs);
    const heir = await startApp(lab.cluster, 'shop');
    await lab.pass(2_100);
    expect([stored(heir), unstored(worker)]).toEqual([letters, warnings]);
  });

  it('goes to another instance if the first crashes before it answers', async () => {
    const { lab } = await leaveFailingJob();
    const first = await startApp(lab.cluster, 'shop');
    await lab.pass(1_500);
    lab.crash(first);
    await lab.pass(2_100);
    const second = await startApp(lab.cluster, 'shop');
    await lab.pass(30_000);
    expect(stored(second)).toEqual([[1, 'failed']]);
  });

  it('is logged if the worker closes first', async () => {
    const { lab, worker } = await leaveFailingJob();
    await lab.pass(3_000);
    await lab.close(worker);
    expect(unstored(worker)).toEqual([expect.stringMatching(/1 dead letter .* shut down before/)]);
  });
});
