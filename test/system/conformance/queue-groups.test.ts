// Queue groups while replicas fail, start and are replaced. gwyh must do at least as well as NATS.
import 'reflect-metadata';
import { setTimeout as pause } from 'node:timers/promises';
import { Controller } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, EventPattern, Payload } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NAMES, useTransport } from './deployments.js';
import { QUIET, TRANSPORTS } from './transports.js';

const PATIENT = { timeout: 10_000 };

function moduleOf(work: (id: number) => unknown, metadata = {}) {
  @Controller()
  class Worker {
    @EventPattern('job')
    run(@Payload() id) {
      return work(id);
    }
  }
  return { module: class Replica {}, controllers: [Worker], ...metadata };
}

/** Emits an increasing number every 10 ms until the test ends. */
function keepEmitting(client) {
  const emitted = { count: 0 };
  const timer = setInterval(() => client.emit('job', ++emitted.count), 10);
  onTestFinished(() => clearInterval(timer));
  return emitted;
}

describe.each(NAMES)('queue groups on %s', name => {
  const deploy = useTransport(name);

  /** A client, and a function that starts a replica beside it. */
  async function startCluster() {
    const seed = await TRANSPORTS[name].start({ module: class Seed {} }, onTestFinished);
    onTestFinished(() => seed.app.close());
    const client = ClientProxyFactory.create(seed.client);
    onTestFinished(() => client.close());
    const start = async (queue, work) => {
      const { app } = await TRANSPORTS[name].start(moduleOf(work), onTestFinished, { queue, beside: seed.client });
      onTestFinished(() => app.close());
      return app;
    };
    return { client, start };
  }

  it('gives a replica whose handler throws no more than its share', async () => {
    const { client, start } = await startCluster();
    const taken = [0, 0, 0];
    for (const i of [0, 1, 2]) {
      await start('billing', () => (taken[i]++, i === 0 ? Promise.reject(new Error('no database')) : pause(100)));
    }
    keepEmitting(client);
    await expect.poll(() => Math.min(...taken), PATIENT).toBeGreaterThan(0);
    taken.fill(0);
    await expect.poll(() => taken[0] + taken[1] + taken[2], PATIENT).toBeGreaterThanOrEqual(200);
    // NATS chooses at random: a third, with a standard deviation of 0.033.
    expect(taken[0] / (taken[0] + taken[1] + taken[2])).toBeLessThan(name === 'nats' ? 0.5 : 1 / 3);
  });

  // Without the module, nothing tells a transport of the hooks. Such an application calls init() first.
  const orders = [['init', 'startAllMicroservices']];
  if (name === 'GwyhModule') orders.push(['startAllMicroservices', 'init']);

  it.each(orders)('runs no handler before onModuleInit has ended: %s, %s', async (...steps) => {
    const { imports, options, connect } = deploy({ queue: 'mailers' });
    let isConnected = false;
    const seen = [];
    const database = { onModuleInit: () => pause(1_000).then(() => (isConnected = true)) };
    const providers = [{ provide: 'database', useValue: database }];
    const app = await NestFactory.create(
      moduleOf(() => seen.push(isConnected), { imports, providers }),
      QUIET,
    );
    onTestFinished(() => app.close());
    const microservice = app.connectMicroservice(options);
    for (const step of steps) {
      await app[step]();
      if (step === 'init') continue;
      const client = await connect(microservice);
      onTestFinished(() => client.close());
      await lastValueFrom(client.emit('job', 0), { defaultValue: undefined });
      keepEmitting(client);
    }
    await expect.poll(() => seen.length, PATIENT).toBeGreaterThan(0);
    expect(seen).not.toContain(false);
  });
});
