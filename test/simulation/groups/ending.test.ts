// An open HTTP request keeps an application's close() waiting beyond `gracePeriodMs`.
import { HttpAdapterHost } from '@nestjs/core';
import { describe, expect, it, vi } from 'vitest';
import { GwyhModule } from '../../../lib/index.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';
import { on, outcomeOf, separate, settle, startApp } from '../delivery/applications.js';
import { numbers, sorted } from './servers.js';
import { Workers } from './workers.js';

async function start(extras, emitterOptions) {
  const lab = await Workers.start(0, extras, emitterOptions);
  await lab.add(undefined, { hasDeadLetters: false });
  await lab.pass(1_000);
  return lab;
}

async function outlastGracePeriod(lab, { app } = lab.shop) {
  const httpServer = { listening: true };
  app.get(HttpAdapterHost).httpAdapter = { getHttpServer: () => httpServer };
  const setInterval = vi.spyOn(globalThis, 'setInterval').mockImplementation(setTimeout);
  app.get(GwyhModule).beforeApplicationShutdown();
  setInterval.mockRestore();
  httpServer.listening = false;
  await lab.pass(10_200);
}

describe('an ending emitter', () => {
  it('gives up no job while a worker runs, and loses none when it is killed', async () => {
    const lab = await start({ attempts: 2 });
    for (const id of numbers(30)) lab.emit('a', { id, ms: 500 });
    await outlastGracePeriod(lab);
    for (const id of numbers(100)) {
      lab.emit(Math.floor(id / 10), { id: 30 + id, ms: 1_500 });
      await lab.pass(100);
    }
    await lab.pass(300);
    lab.crash(lab.shop);
    await lab.pass(20_000);
    expect([sorted(lab.done), lab.givenUp]).toEqual([numbers(130), []]);
  });

  it('awaits a slow confirmed job', async () => {
    const lab = await start();
    const client = lab.shop.client.forService('billing', { confirm: true, timeoutMs: 30_000 });
    const outcome = outcomeOf(lab.emit(undefined, { id: 0, ms: 20_000 }, client));
    await outlastGracePeriod(lab);
    expect(await settle(lab.cluster, outcome)).toBe('done');
  });

  it.each([0, 3])('runs a confirmed job after the earlier ones of its key, with %i new workers', async added => {
    const lab = await start();
    await outlastGracePeriod(lab);
    for (const id of numbers(4)) lab.emit('a', { id, ms: 2_000 });
    await lab.pass(3_000);
    for (const _ of numbers(added)) await lab.add();
    await lab.pass(2_000);
    const outcome = outcomeOf(lab.emit('a', { id: 4 }, lab.shop.client.forService('billing', { confirm: true })));
    lab.emit('a', { id: 5 });
    expect(await settle(lab.cluster, outcome)).toBe('done');
    await lab.pass(1_000);
    expect(lab.done).toEqual(numbers(6));
  });

  it('stores the dead letters of its later jobs', async () => {
    const lab = await start({ attempts: 2 });
    await outlastGracePeriod(lab);
    await lab.pass(30_000);
    lab.emit('a', { id: 0, ms: 3_000, failures: 2 });
    await lab.pass(15_000);
    expect(lab.givenUp).toEqual([[0, 'failed']]);
  });

  it.each(['close', 'crash'])("stores its earlier and later jobs after the last worker's %s", async end => {
    const lab = await start();
    await lab[end](lab.all[0]);
    for (const id of [0, 1]) lab.emit('a', { id });
    await outlastGracePeriod(lab);
    await lab.pass(4_300);
    expect(sorted(lab.givenUp.map(([id]) => id))).toEqual([0, 1]);
    lab.emit('b', { id: 2 });
    lab.emit('b', { id: 3 }, lab.shop.client.forService('absent'));
    await lab.pass(3_500);
    expect(lab.givenUp).toHaveLength(2);
    await lab.pass(1_000);
    expect(sorted(lab.givenUp.map(([id]) => id))).toEqual(numbers(4));
  });

  it('stores a job that keeps failing, and hands the rest of its key over', async () => {
    const lab = await start({ attempts: 20 });
    lab.emit('a', { id: 0, failures: 20 });
    lab.emit('a', { id: 1 });
    await outlastGracePeriod(lab);
    await lab.pass(4_500);
    expect([lab.givenUp, lab.done]).toEqual([[[0, 'closed']], [1]]);
  });

  it('warns of later jobs that it cannot store, and keeps them for the next worker', async () => {
    const warn = vi.fn<(text?: string) => void>();
    const lab = await start({}, { hasDeadLetters: false, logger: { log() {}, warn, error() {} } });
    await startApp(lab.cluster, 'bystander');
    await outlastGracePeriod(lab);
    await lab.pass(10_000);
    await lab.close(lab.all[0]);
    lab.emit('a', { id: 0 });
    await lab.pass(6_000);
    expect(warn.mock.calls.filter(([line]) => line.includes('1 event will be lost'))).toHaveLength(1);
    await lab.add();
    await lab.pass(5_000);
    expect(lab.done).toEqual([0]);
  });

  it.each([3_000, 12_000, 25_000])('delivers its jobs after it was cut off for %i ms', async cutMs => {
    const lab = await start({ attempts: 2 }, { hasDeadLetters: false });
    await lab.add();
    await outlastGracePeriod(lab);
    separate(lab.cluster, lab.shop);
    lab.emit('a', { id: 0 });
    await lab.pass(cutMs);
    separate(lab.cluster, lab.shop, false);
    await lab.pass(15_000);
    lab.emit('a', { id: 1 });
    await lab.pass(2_000);
    expect(lab.done).toEqual([0, 1]);
  });

  it('has its last event repaired if it is killed after reaching one listener', async () => {
    // It is down before the listeners miss its poll.
    const options = { heartbeat: { intervalMs: 200 } };
    const lab = await Workers.start(0, {}, options);
    const handled = [];
    const listen = name =>
      startApp(lab.cluster, 'reader', [on('changed', {}, id => void handled.push(name + id))], options);
    const [, second] = [await listen('a'), await listen('b')];
    await outlastGracePeriod(lab);
    lab.shop.client.emit('changed', 1);
    await lab.pass(500);
    separate(lab.cluster, second);
    lab.shop.client.emit('changed', 2);
    await lab.pass(50);
    lab.crash(lab.shop);
    separate(lab.cluster, second, false);
    expect(handled).not.toContain('b2');
    await settle(lab.cluster, new Promise(resolve => second.node.on('left', resolve)));
    await lab.pass(1_000);
    expect(handled.toSorted()).toEqual(['a1', 'a2', 'b1', 'b2']);
  });

  it('delivers the later jobs of a key when the worker that took the key over is replaced', async () => {
    const lab = await start({}, { hasDeadLetters: false });
    await outlastGracePeriod(lab);
    for (const id of [0, 1]) lab.emit('a', { id, ms: 100 });
    await lab.add();
    await lab.pass(3_000);
    await lab.close(lab.all[0]);
    lab.emit('a', { id: 2 });
    await lab.pass(3_000);
    expect(lab.done).toEqual([0, 1, 2]);
  });
});

it('an ending worker forwards the adopted jobs that no other worker takes as dead letters', async () => {
  const lab = await start();
  await startApp(lab.cluster, 'shop');
  await lab.pass(3_000);
  for (const id of numbers(30)) lab.emit('a', { id, ms: 1_000 });
  await lab.close(lab.shop);
  await outlastGracePeriod(lab, lab.all[0]);
  await lab.pass(7_000);
  expect(sorted([...lab.done, ...lab.givenUp.map(([id]) => id)])).toEqual(numbers(30));
});

it('the job of an ending worker that is killed is repeated elsewhere', async () => {
  const lab = await start({ attempts: 2 });
  lab.emit('a', { id: 0, ms: 40_000 });
  await lab.pass(100);
  await lab.add();
  await outlastGracePeriod(lab, lab.all[0]);
  await lab.pass(25_000);
  const left = new Promise(resolve => lab.shop.node.on('left', resolve));
  lab.crash(lab.all[0]);
  await settle(lab.cluster, left);
  await lab.pass(45_000);
  expect([lab.done, lab.givenUp]).toEqual([[0], []]);
});

it('the last instance is not partitioned while it suspects several ending ones', async () => {
  const lab = await Workers.start(5);
  const onPartition = vi.fn<(text?: string) => void>();
  internalsOf(lab.shop.node).onPartition(onPartition);
  for (const worker of lab.all) await outlastGracePeriod(lab, worker);
  separate(lab.cluster, lab.shop);
  await lab.pass(60_000);
  expect(onPartition).not.toHaveBeenCalled();
});

it('an emitter that is killed while it stays for dead letters counts as having left', async () => {
  const lab = await start();
  const changes = [];
  for (const type of ['down', 'left']) lab.all[0].node.on(type, () => changes.push(type));
  for (const id of numbers(10)) lab.emit('a', { id, ms: 3_000 });
  void lab.shop.app.close();
  await lab.pass(10_000);
  lab.crash(lab.shop);
  await lab.pass(30_000);
  expect([changes, lab.done]).toEqual([['left'], numbers(10)]);
});
