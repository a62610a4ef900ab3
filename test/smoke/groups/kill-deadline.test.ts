// Docker kills a process 10 s after its signal, which is also the default of `gracePeriodMs`.
import { HttpAdapterHost } from '@nestjs/core';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { on, startApp } from '../../simulation/delivery/applications.js';
import { numbers } from '../../simulation/groups/servers.js';
import { Workers } from '../../simulation/groups/workers.js';

const forever = () => new Promise(() => {});
const withHooks = hooks => ({ providers: [{ provide: 'hooks', useValue: hooks }] });

function recordDepartures({ node }) {
  const departures = [];
  for (const type of ['down', 'left']) node.on(type, () => departures.push(type));
  return departures;
}

/** Returns a server that listens until the test says otherwise. */
function addHttpServer({ app }) {
  const server = { listening: true };
  app.get(HttpAdapterHost).httpAdapter = { getHttpServer: () => server };
  const spy = vi.spyOn(globalThis, 'setInterval').mockImplementation(callback => {
    server.close = () => {
      server.listening = false;
      callback();
    };
  });
  onTestFinished(() => spy.mockRestore());
  return server;
}

describe('an instance that is killed within 10 s of its signal', () => {
  it.each(['onModuleDestroy', 'beforeApplicationShutdown', 'onApplicationShutdown', 'a handler', 'an open stream'])(
    'has left and loses no job, although %s hangs',
    async cause => {
      const lab = await Workers.start(2);
      const hook = cause === 'an open stream' ? 'beforeApplicationShutdown' : cause;
      const gateway = await startApp(lab.cluster, 'gateway', [on('slow', {}, forever)], withHooks({ [hook]: forever }));
      const server = cause === 'an open stream' ? addHttpServer(gateway) : undefined;
      const departures = recordDepartures(lab.shop);
      await lab.pass(2_000);
      if (cause === 'a handler') lab.shop.client.emit('slow', 1);
      for (const id of numbers(20)) lab.emit('a', { id, ms: 1_000 }, gateway.client);
      await lab.pass(100);
      void gateway.app.close();
      await lab.pass(2_000);
      server?.close();
      await lab.pass(7_000);
      lab.crash(gateway);
      await lab.pass(40_000);
      expect([departures, lab.done]).toEqual([['left'], numbers(20)]);
    },
  );

  it('has left, although its node still waits for a reply after the last hook', async () => {
    const lab = await Workers.start(2, {}, withHooks({ onApplicationShutdown: () => lab.cluster.sleep(7_000) }));
    const departures = recordDepartures(lab.all[0]);
    lab.all[0].node.serve('slow', forever);
    await lab.pass(1_000);
    lab.shop.node.request('slow', new Uint8Array()).catch(() => {});
    void lab.shop.app.close();
    await lab.pass(9_500);
    lab.crash(lab.shop);
    await lab.pass(40_000);
    expect(departures).toEqual(['left']);
  });

  it('has left, and its running job is reported', async () => {
    const lab = await Workers.start(1);
    await startApp(lab.cluster, 'bystander');
    const departures = recordDepartures(lab.shop);
    lab.emit('a', { id: 0, ms: 30_000 });
    await lab.pass(1_000);
    void lab.all[0].app.close();
    await lab.pass(9_000);
    lab.crash(lab.all[0]);
    await lab.pass(60_000);
    expect([departures, lab.givenUp]).toEqual([['left'], [[0, 'memberLost']]]);
  });
});

it.each(['its own', "another instance's"])('a stopping worker runs %s jobs for the whole grace period', async whose => {
  const lab = await Workers.start(1, { concurrency: 1 });
  const [worker] = lab.all;
  const { client } = whose === 'its own' ? worker : lab.shop;
  lab.emit(undefined, { id: 0, ms: 9_500, failures: 1 }, client);
  await lab.pass(100);
  await lab.close(worker);
  await lab.pass(1_000);
  expect(lab.givenUp).toEqual([[0, 'failed']]);
});

it.each([
  { gracePeriodMs: undefined, listensMs: 0, endsAtMs: 8_000 },
  { gracePeriodMs: 30_000, listensMs: 0, endsAtMs: 28_000 },
  { gracePeriodMs: 3_000, listensMs: 0, endsAtMs: 3_000 },
  { gracePeriodMs: undefined, listensMs: 15_000, endsAtMs: 23_000 },
])(
  'a stopping instance serves cache hits until it announces its end: %j',
  async ({ gracePeriodMs, listensMs, endsAtMs }) => {
    const lab = await Workers.start(1, {}, { gracePeriodMs, ...withHooks({ beforeApplicationShutdown: forever }) });
    const server = addHttpServer(lab.shop);
    const cache = new GwyhCache(lab.shop.node, { ttlMs: Infinity });
    await cache.wrap('row', () => 1);
    void lab.shop.app.close();
    await lab.pass(listensMs + 100);
    server.close();
    await lab.pass(endsAtMs - listensMs - 500);
    expect(cache.has('row')).toBe(true);
    await lab.pass(1_000);
    expect(cache.has('row')).toBe(false);
  },
);
