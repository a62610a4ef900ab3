// Only the emitter's service has an @OnGwyhUndelivered() method, and a deploy stops the emitter.
import { describe, expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { startApp } from '../delivery/applications.js';
import { numbers, sorted } from './servers.js';
import { Workers } from './workers.js';

const DOOMED = { ms: 5_000, failures: 100 };
const stored = (...apps) => sorted(...apps.map(({ undelivered }) => undelivered.map(({ data }) => data.id)));
const unstored = ({ warnings }) => warnings.filter(line => line.includes('dead letter'));
const addShop = (lab, options) => startApp(lab.cluster, 'shop', [], options);

async function start(workers, extras, options) {
  const lab = await Workers.start(0, extras);
  for (const _ of numbers(workers)) await lab.add(undefined, { hasDeadLetters: false, ...options });
  await lab.pass(1_000);
  return lab;
}

async function emitAndClose(lab, count, job, keyOf = () => undefined) {
  for (const id of numbers(count)) lab.emit(keyOf(id), { id, ...job });
  await lab.pass(200);
  return lab.close(lab.shop);
}

describe('the jobs of a closing emitter', () => {
  describe.each([
    ['slow ones with keys', {}, 15, 5_000, id => id % 5, 16_000],
    ['slow ones with attempts', { attempts: 3 }, 15, 5_000, undefined, 5_000],
    ['a backlog with attempts', { attempts: 3, concurrency: 1 }, 60, 1_000, undefined, 21_000],
    ['a backlog of one key', {}, 60, 500, () => 'a', 21_000],
  ])('%s', (_, extras, count, ms, keyOf, withoutHeirMs) => {
    it.each([
      [3_000, 1],
      [withoutHeirMs, 0],
    ])('let it leave within %i ms with %i heirs, and run once', async (limitMs, heirs) => {
      const lab = await start(2, extras);
      if (heirs > 0) await addShop(lab);
      expect(await emitAndClose(lab, count, { ms }, keyOf)).toBeLessThan(limitMs);
      await lab.pass(60_000);
      expect([sorted(lab.done), lab.runs.length, lab.givenUp]).toEqual([numbers(count), count, []]);
      const hasFirstKey = id => keyOf !== undefined && keyOf(id) === keyOf(0);
      expect(lab.done.filter(hasFirstKey)).toEqual(numbers(count).filter(hasFirstKey));
    });
  });

  it('run behind a failed job of their key, which the emitter stores', async () => {
    const lab = await start(2, { attempts: 100 });
    lab.emit('a', { id: 9, failures: 100 });
    await emitAndClose(lab, 3, { ms: 2_000 }, () => 'a');
    await lab.pass(10_000);
    expect([lab.done, lab.givenUp]).toEqual([numbers(3), [[9, 'closed']]]);
  });

  it('do not overtake a second attempt of their key that is still running', async () => {
    const lab = await start(2, { attempts: 2 });
    lab.emit('a', { id: 9, ms: 8_000, failures: 1 });
    await lab.pass(9_000);
    await emitAndClose(lab, 3, {}, () => 'a');
    await lab.pass(10_000);
    expect([lab.done, lab.givenUp]).toEqual([[9, ...numbers(3)], []]);
  });
});

describe('the dead letter of a job that was handed over', () => {
  it.each([
    ['one attempt', {}, undefined, 0],
    ['several attempts', { attempts: 2 }, undefined, 0],
    ['keys', {}, id => id % 100, 0],
    ['keys, attempts and packet loss', { attempts: 2 }, id => id % 100, 0.1],
  ])("goes to one instance of the emitter's service, with %s", async (_, extras, keyOf, loss) => {
    const lab = await start(2, extras);
    const heirs = [await addShop(lab), await addShop(lab)];
    await startApp(lab.cluster, 'other');
    await addShop(lab, { hasDeadLetters: false });
    lab.cluster.network.conditions = () => ({ loss });
    await emitAndClose(lab, 300, DOOMED, keyOf);
    await lab.pass(45_000);
    expect(stored(...heirs)).toEqual(numbers(300));
    expect(lab.givenUp).toHaveLength(300);
  });

  it('describes the event and its last attempt, and counts only at the worker', async () => {
    const lab = await start(1, { attempts: 2 });
    const heir = await addShop(lab);
    const record = new GwyhRecordBuilder(DOOMED).setKey('a').setHeaders({ tenant: 'x' }).build();
    lab.shop.client.forService('billing').emit('job', record);
    await lab.close(lab.shop);
    await lab.pass(12_000);
    expect(heir.undelivered).toEqual([
      {
        pattern: 'job',
        data: DOOMED,
        headers: { tenant: 'x' },
        key: 'a',
        eventId: `${lab.shop.node.id}:g1`,
        service: 'billing',
        group: 'workers',
        member: lab.all[0].node.id,
        reason: 'failed',
        mayHaveRun: true,
        attempts: 2,
        error: { name: 'Error', message: 'The job has failed.' },
        confirm: false,
        count: 1,
      },
    ]);
    expect([lab.all[0], heir].map(({ node }) => node.metrics().groupEventsFailed)).toEqual([1, 0]);
  });

  it.each([
    ['waits for an instance that starts within requestTimeoutMs', 30_000, numbers(3), []],
    [
      'is logged if no instance starts in time',
      40_000,
      [],
      [expect.stringContaining('"shop" did not receive 3 dead letters')],
    ],
  ])('%s', async (_, absentMs, ids, warnings) => {
    const lab = await start(1);
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(absentMs);
    const heir = await addShop(lab);
    await lab.pass(15_000);
    expect([stored(heir), unstored(lab.all[0])]).toEqual([ids, warnings]);
    expect(lab.all[0].node.metrics().groupEventsFailed).toBe(3);
  });

  it('of a short script waits for the next run', async () => {
    const lab = await start(1);
    const script = await startApp(lab.cluster, 'cron');
    lab.emit(undefined, { id: 1, ...DOOMED }, script.client);
    await lab.close(script);
    await lab.pass(10_000);
    const next = await startApp(lab.cluster, 'cron');
    await lab.pass(1_000);
    expect(stored(next)).toEqual([1]);
  });

  it('arrives if the emitter has crashed, and the worker has taken the job over', async () => {
    const lab = await start(1);
    lab.emit(undefined, { id: 1, ...DOOMED, ms: 30_000 });
    await lab.pass(200);
    lab.crash(lab.shop);
    await lab.pass(35_000);
    const heir = await addShop(lab);
    await lab.pass(2_000);
    expect(stored(heir)).toEqual([1]);
  });

  it('is not sent if the emitter has stored one while the last attempt ran', async () => {
    const lab = await start(1, { attempts: 2 });
    await addShop(lab);
    lab.emit(undefined, { id: 1, ...DOOMED, ms: 3_000 });
    await lab.pass(1_500);
    await lab.close(lab.shop);
    await lab.pass(8_000);
    expect([lab.runs.map(run => run.hasFailed), lab.givenUp]).toEqual([[true, true], [[1, 'closed']]]);
  });

  it('is logged if the waiting ones fill maxSendQueueBytes', async () => {
    const lab = await start(1, {}, { maxSendQueueBytes: 2 ** 22, maxMessageBytes: 2 ** 20 });
    await emitAndClose(lab, 10, { ...DOOMED, text: 'x'.repeat(500_000) });
    await lab.pass(8_000);
    const heir = await addShop(lab);
    await lab.pass(12_000);
    const logged = unstored(lab.all[0]).map(line => Number(/did not receive (\d+) .*maxSendQueueBytes/.exec(line)[1]));
    expect(logged).not.toEqual([]);
    expect(logged.reduce((sum, count) => sum + count, stored(heir).length)).toBe(10);
  });

  it('goes to another instance if the first has crashed', async () => {
    const lab = await start(1);
    const first = await addShop(lab);
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(4_500);
    lab.crash(first);
    await lab.pass(2_000);
    const second = await addShop(lab);
    await lab.pass(30_000);
    expect(stored(second)).toEqual(numbers(3));
  });

  it('is not passed to an instance that has run its shutdown hooks', async () => {
    const lab = await start(1);
    const database = { provide: 'database', useValue: { onApplicationShutdown: () => lab.cluster.sleep(2_000) } };
    const first = await addShop(lab, { providers: [database] });
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(4_000);
    await lab.close(first);
    const second = await addShop(lab);
    await lab.pass(2_000);
    expect([stored(first), stored(second)]).toEqual([[], numbers(3)]);
  });

  it('arrives if the workers are replaced too', async () => {
    const lab = await start(1);
    const heir = await addShop(lab);
    await emitAndClose(lab, 6, { ...DOOMED, ms: 3_000 }, () => 'a');
    await lab.add(undefined, { hasDeadLetters: false });
    await lab.close(lab.all[0]);
    await lab.pass(30_000);
    expect(lab.givenUp).toEqual(numbers(6).map(id => [id, 'failed']));
    expect(stored(heir)).toEqual(numbers(6));
  });

  it('arrives if the last worker closes before the job has run', async () => {
    const lab = await start(1);
    const heir = await addShop(lab);
    await emitAndClose(lab, 10, { ms: 3_000 }, () => 'a');
    await lab.close(lab.all[0]);
    expect(lab.done.length).toBeLessThan(10);
    expect([...lab.done, ...stored(heir)]).toEqual(numbers(10));
  });

  it('is logged by a worker that closes while no instance is there', async () => {
    const lab = await start(1);
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(6_000);
    await lab.close(lab.all[0]);
    expect(unstored(lab.all[0])).toEqual([expect.stringMatching(/3 dead letters .* shut down before/)]);
  });

  it('is logged if it is too large for the instance, and holds up no other', async () => {
    const lab = await start(1);
    const heir = await addShop(lab, { maxMessageBytes: 65_536 });
    lab.emit(undefined, { id: 9, ...DOOMED, text: 'x'.repeat(300_000) });
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(8_000);
    expect([stored(heir), unstored(lab.all[0])]).toEqual([numbers(3), [expect.stringContaining('maxMessageBytes')]]);
  });

  it("stays in the event's zones", async () => {
    const lab = await start(1);
    const abroad = await addShop(lab, { zone: 'abroad' });
    lab.shop.client.emit('job', new GwyhRecordBuilder({ id: 9, ...DOOMED }).setZones('default').build());
    await emitAndClose(lab, 1, DOOMED);
    await lab.pass(8_000);
    const local = await addShop(lab);
    await lab.pass(2_000);
    expect([stored(abroad), stored(local)]).toEqual([numbers(1), [9]]);
  });

  it('stays with a worker that has a method of its own', async () => {
    const lab = await start(1, {}, { hasDeadLetters: true });
    const heir = await addShop(lab);
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(8_000);
    expect([stored(lab.all[0]), stored(heir)]).toEqual([numbers(3), []]);
  });

  it('arrives if the emitter did not announce a method', async () => {
    const lab = await start(1);
    const heir = lab.shop;
    lab.shop = await addShop(lab, { hasDeadLetters: false });
    await emitAndClose(lab, 3, DOOMED);
    await lab.pass(8_000);
    expect(stored(heir)).toEqual(numbers(3));
  });
});
