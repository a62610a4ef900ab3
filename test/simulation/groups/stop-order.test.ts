// A stack restarts with 20 jobs open. Only the emitter's service has an @OnGwyhUndelivered() method.
import { describe, expect, it } from 'vitest';
import { GwyhRecordBuilder } from '../../../lib/index.js';
import { limitRate } from '../../support/nodes/request-lab.js';
import { settle, startApp } from '../delivery/applications.js';
import { numbers, sorted } from './servers.js';
import { Workers } from './workers.js';

const JOBS = 20;

/** Two jobs run at a time in each. */
const BACKLOGS = {
  keys: { extras: {}, keyOf: id => id % 2 },
  'no keys': { extras: { concurrency: 1 } },
  'attempts and no keys': { extras: { concurrency: 1, attempts: 3 } },
};

/** The instances of one step stop together. */
const ORDERS = {
  'the emitter stops before the workers': { steps: (shops, workers) => [shops, workers] },
  'two emitters stop before the workers': { steps: (shops, workers) => [shops, workers], emitters: 2 },
  'two emitters stop in turn before the workers': {
    steps: ([first, second], workers) => [[first], [second], workers],
    emitters: 2,
  },
  'the emitter stops between the workers': { steps: (shops, [first, second]) => [[first], shops, [second]] },
  'the emitter stops after the workers': { steps: (shops, workers) => [workers, shops] },
  'all stop together': { steps: (shops, workers) => [[...shops, ...workers]] },
  'only the emitter stops': { steps: shops => [shops] },
};

const addWorker = lab => lab.add(undefined, { hasDeadLetters: false });

async function start(extras) {
  const lab = await Workers.start(0, extras);
  for (const _ of numbers(2)) await addWorker(lab);
  await lab.pass(1_000);
  return lab;
}

async function restart({ steps, emitters = 1 }, { extras, keyOf }, ms) {
  const lab = await start(extras);
  const shops = [lab.shop];
  while (shops.length < emitters) shops.push(await startApp(lab.cluster, 'shop'));
  await lab.pass(6_000);
  for (const id of numbers(JOBS)) lab.emit(keyOf?.(id), { id, ms }, shops[id % emitters].client);
  await lab.pass(200);
  for (const step of steps(shops, lab.all)) await settle(lab.cluster, Promise.all(step.map(({ app }) => app.close())));
  await lab.pass(5_000);
  await addWorker(lab);
  await startApp(lab.cluster, 'shop');
  await lab.pass(60_000);
  const stored = lab.givenUp.map(([id]) => id);
  const vanished = JOBS - new Set([...lab.done, ...stored]).size;
  const isLogged = lab.all.some(({ warnings }) => warnings.some(line => /dead letter.* shut down before/.test(line)));
  return { ran: lab.done.length, stored: stored.length, vanished, isLogged };
}

describe('a restart with 20 open jobs', () => {
  describe.each(Object.keys(BACKLOGS))('with %s', backlog => {
    it.each([
      ['the emitter stops before the workers', 2_000],
      ['the emitter stops between the workers', 2_000],
      ['two emitters stop before the workers', 500],
      ['two emitters stop before the workers', 2_000],
      ['two emitters stop in turn before the workers', 2_000],
      ['only the emitter stops', 2_000],
      ['only the emitter stops', 3_000],
      ['only the emitter stops', 5_000],
    ])('runs every job if %s, and each takes %i ms', async (order, ms) => {
      expect(await restart(ORDERS[order], BACKLOGS[backlog], ms)).toMatchObject({ ran: JOBS, stored: 0, vanished: 0 });
    });

    it.each(['the emitter stops after the workers', 'all stop together'])(
      'stores the jobs that do not run if %s',
      async order => {
        const { ran, stored, vanished } = await restart(ORDERS[order], BACKLOGS[backlog], 2_000);
        expect([ran + stored, vanished]).toEqual([JOBS, 0]);
      },
    );
  });

  it.each([
    [5_000, 10],
    [3_000, 6],
  ])('logs the jobs of %i ms that outlast the longest wait, and are lost with the workers', async (ms, maxVanished) => {
    const { vanished, isLogged } = await restart(ORDERS['the emitter stops before the workers'], BACKLOGS.keys, ms);
    expect(vanished).toBeLessThanOrEqual(maxVanished);
    expect(isLogged).toBe(true);
  });
});

async function startBacklog(toRecord = builder => builder) {
  const lab = await start();
  for (const id of numbers(10))
    lab.shop.client.emit('job', toRecord(new GwyhRecordBuilder({ id, ms: 1_000 }).setKey('a')).build());
  return lab;
}

describe('a closing emitter with a backlog', () => {
  it('hands 5,000 jobs over on a slow and lossy path', async () => {
    const lab = await start();
    lab.cluster.network.conditions = () => ({ latencyMs: 20, loss: 0.01 });
    for (const id of numbers(5_000)) lab.emit(id % 10, { id, ms: 200 });
    await lab.close(lab.shop);
    await lab.pass(200_000);
    expect([lab.done.length, lab.givenUp]).toEqual([5_000, []]);
  });

  it('leaves as soon as another instance of its service has started', async () => {
    const lab = await startBacklog();
    const closed = lab.shop.app.close();
    await lab.pass(4_000);
    expect(lab.shop.node.isClosed).toBe(false);
    await startApp(lab.cluster, 'shop');
    await settle(lab.cluster, closed);
    expect(lab.done.length).toBeLessThan(6);
    await lab.pass(7_000);
    expect(lab.done).toEqual(numbers(10));
  });

  it.each([
    ['belongs to another service', 'other', {}],
    ['stores no dead letters', 'shop', { hasDeadLetters: false }],
    ['is outside the zones of the jobs', 'shop', { zone: 'abroad' }],
  ])('stays until its jobs have ended if the other instance %s', async (_, service, options) => {
    const lab = await startBacklog(builder => builder.setZones('default'));
    await startApp(lab.cluster, service, [], options);
    expect(await lab.close(lab.shop)).toBeLessThan(11_000);
    expect(lab.done).toEqual(numbers(10));
  });

  it('stays for the jobs that a worker passes on to another', async () => {
    const lab = await startBacklog();
    const closed = lab.shop.app.close();
    await lab.pass(3_000);
    await lab.close(lab.runs[0].worker);
    await settle(lab.cluster, closed);
    expect(lab.done).toEqual(numbers(10));
  });

  it.each([0, 0.1])('stores the dead letters of the jobs that it has handed over, at a loss of %d', async loss => {
    const lab = await start();
    lab.cluster.network.conditions = () => ({ latencyMs: 5, loss });
    for (const id of numbers(600)) lab.emit(id % 300, { id, ms: 3_000, failures: 1 });
    expect(await lab.close(lab.shop)).toBeLessThan(12_000);
    expect(lab.shop.undelivered.map(({ reason }) => reason)).toEqual(numbers(600).map(() => 'failed'));
  });

  it('loses no job of a failing key if it is killed', async () => {
    const lab = await start();
    for (const id of numbers(10)) lab.emit('a', { id, ms: 900, failures: 1 });
    void lab.shop.app.close();
    await lab.pass(5_000);
    lab.crash(lab.shop);
    await startApp(lab.cluster, 'shop');
    await lab.pass(40_000);
    expect(sorted(lab.givenUp.map(([id]) => id))).toEqual(numbers(10));
  });
});

async function stopSlowWorker(hasReplacement) {
  const lab = await Workers.start(1);
  limitRate(lab.cluster.network, 4_000_000);
  for (const id of numbers(hasReplacement ? 100 : 30)) lab.emit(undefined, { id, text: 'x'.repeat(50_000) });
  await lab.pass(100);
  if (hasReplacement) await lab.add();
  const closeMs = await lab.close(lab.all[0]);
  await lab.pass(15_000);
  return { done: lab.done, closeMs };
}

describe('the jobs that a slow link keeps from a stopping worker', () => {
  it('move to another worker, and run once', async () => {
    const { done, closeMs } = await stopSlowWorker(true);
    expect(sorted(done)).toEqual(numbers(100));
    expect(closeMs).toBeLessThan(3_500);
  });

  it('still go to that worker if there is no other', async () => {
    expect((await stopSlowWorker(false)).done).toEqual(numbers(30));
  });
});
