import { setTimeout as pause } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { EventPattern } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { startCluster } from '../nest/applications.js';

@Controller()
class Events {
  readonly seen = [];

  @EventPattern('wait')
  async wait(ms) {
    await pause(ms);
    this.seen.push(ms);
  }
}

const configured = new VirtualNetwork();

@Module({
  imports: [GwyhModule.forRoot({ network: configured, bind: '127.0.0.1:7000', peers: ['127.0.0.1:7001'] })],
  controllers: [Events],
})
class AppModule {}

const seen = cluster => cluster.apps.map(app => app.get(Events).seen);
const memberCounts = cluster => cluster.apps.map(app => app.get(GwyhNode).members().length);

it('isolates clusters from the configured network and from each other', async () => {
  const bind = vi.spyOn(configured, 'bind');
  const [one, other] = await Promise.all([
    startCluster(3, AppModule),
    startCluster(2, () => Test.createTestingModule({ imports: [AppModule] }).compile()),
  ]);
  one.apps[0].get(GwyhClientProxy).emit('wait', 50);
  await Promise.all([one.settle(), other.settle()]);
  expect([...seen(one), ...seen(other)]).toEqual([[50], [50], [50], [], []]);
  expect(bind).not.toHaveBeenCalled();
});

it.each([1, 2, 3])('settles after a partition, a heal, a stop and a start under loss (seed %i)', async seed => {
  const cluster = await startCluster(3, AppModule, {
    seed,
    conditions: { loss: 0.05 },
    nodeOptions: i => ({ zone: `z${i}` }),
  });
  cluster.partition([cluster.apps[2]]);
  await cluster.settle();
  expect(memberCounts(cluster)).toEqual([1, 1, 0]);
  cluster.heal();
  await cluster.settle();
  expect(memberCounts(cluster)).toEqual([2, 2, 2]);
  await cluster.stop(cluster.apps[0]);
  const added = (await cluster.add()).get(GwyhNode);
  await cluster.settle();
  expect(
    added
      .members()
      .map(member => member.zone)
      .sort(),
  ).toEqual(['z1', 'z2']);
});

it('works under fake timers', async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  expect(memberCounts(await startCluster(2, AppModule))).toEqual([1, 1]);
});

it('reports slow handlers and bad arguments', async () => {
  const cluster = await startCluster(2, AppModule);
  cluster.apps[0].get(GwyhClientProxy).emit('wait', 500);
  await expect(cluster.settle({ timeoutMs: 1 })).rejects.toThrow('still running');
  expect(() => cluster.partition([0])).toThrow('cluster.apps');
  await expect(startCluster(0, AppModule)).rejects.toThrow('size');
});

it('closes the other applications if one fails to start', async () => {
  const app = { init: vi.fn<() => Promise<void>>(), close: vi.fn<() => Promise<void>>() };
  await expect(startCluster(2, i => (i === 0 ? Promise.reject(new Error('no database')) : app))).rejects.toThrow(
    'no database',
  );
  expect(app.close).toHaveBeenCalledOnce();
});

it('joins applications that spell one cluster name differently', async () => {
  const cluster = await startCluster(2, AppModule, { nodeOptions: i => (i === 0 ? { cluster: 'default' } : {}) });
  expect(memberCounts(cluster)).toEqual([1, 1]);
});
