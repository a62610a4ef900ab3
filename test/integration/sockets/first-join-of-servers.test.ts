import 'reflect-metadata';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout as pause } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { handler, moduleOf } from '../../unit/nest/applications.js';

const PATIENT = { timeout: 20_000 };
const DEFAULTS = { logger: { log() {}, warn() {}, error() {} }, bind: '127.0.0.1:0', closeTimeoutMs: 0 };
const freeAddress = async () => `127.0.0.1:${(await freePorts(1))[0]}`;
const outcomeOf = call => Promise.race([call.then(() => 'sent'), pause(2_000, 'waiting')]);

async function start(options, controllers = []) {
  const root = moduleOf({ imports: [GwyhModule.forRoot({ ...DEFAULTS, ...options })], controllers });
  const app = await NestFactory.create(root, { logger: false });
  onTestFinished(() => app.close());
  await app.init();
  const client = app.get(GwyhClientProxy);
  const node = app.get(GwyhNode);
  const cache = new GwyhCache(node);
  /** All that a route may await, and a script would wait for. */
  const send = () =>
    Promise.all([
      lastValueFrom(client.emit('event', 'event')),
      lastValueFrom(client.emit('job', 'job')),
      lastValueFrom(client.forService('mail').emit('event', 'service')),
      cache.invalidate('a'),
    ]);
  return { app, node, send };
}

async function startWorker(options) {
  const runs = [];
  const decorators = [EventPattern('event'), EventPattern('job', { queue: 'mail' })];
  const controllers = decorators.map(decorator => handler(decorator, data => void runs.push(data)));
  return { runs, ...(await start({ service: 'mail', ...options }, controllers)) };
}

it('calls stop waiting for a seed that is down once the HTTP server listens, and their events arrive later', async () => {
  const seed = await freeAddress();
  const { app, send } = await start({ peers: [seed] });
  const early = send();
  expect(await outcomeOf(early)).toBe('waiting');
  await app.listen(0, '127.0.0.1');
  expect(await outcomeOf(Promise.all([early, send()]))).toBe('sent');
  const { runs } = await startWorker({ bind: seed, peers: [] });
  await expect.poll(() => runs.toSorted(), PATIENT).toEqual(['event', 'event', 'job', 'job', 'service', 'service']);
});

it('a new server does not wait for a worker that has vanished', async () => {
  // Nobody is reported down during the test.
  const heartbeat = { intervalMs: 1_000, missed: 100 };
  const seed = await startWorker({ peers: [], heartbeat });
  const options = { peers: [`127.0.0.1:${seed.node.address.port}`], heartbeat };
  let hasVanished = false;
  const bind = (local, receive, ...rest) => udpNetwork.bind(local, (...all) => hasVanished || receive(...all), ...rest);
  const vanished = await startWorker({ ...options, network: { ...udpNetwork, bind } });
  await vanished.node.ready();
  await pause(500);
  hasVanished = true;
  const { app, send } = await start(options);
  await app.listen(0, '127.0.0.1');
  expect(await outcomeOf(send())).toBe('sent');
  await expect.poll(() => seed.runs.toSorted(), PATIENT).toEqual(['event', 'job', 'service']);
});

it("a new server's invalidation gives the join a second, so that no other instance serves the old value", async () => {
  const peers = [await freeAddress()];
  const createdAt = performance.now();
  const { app, node } = await start({ peers });
  await app.listen(0, '127.0.0.1');
  expect(await outcomeOf(new GwyhCache(node).invalidate('a'))).toBe('sent');
  expect(performance.now() - createdAt).toBeGreaterThanOrEqual(1_000);
});

it('a server whose seed stays down keeps the events that it has accepted, and refuses more after 15 s', async () => {
  const seed = await freeAddress();
  const { app, send } = await start({ peers: [seed] });
  await app.listen(0, '127.0.0.1');
  await send();
  await pause(15_100);
  await expect(lastValueFrom(app.get(GwyhClientProxy).emit('job', 'refused'))).rejects.toThrow('has not joined');
  // Longer than the repair cache keeps an event, and than the service client's timeout.
  await pause(20_000);
  const { runs } = await startWorker({ bind: seed, peers: [] });
  await expect.poll(() => runs.toSorted(), PATIENT).toEqual(['event', 'job']);
}, 90_000);

it('a server that Nest does not know ends the wait of a standalone client, but not that of a context', async () => {
  vi.stubEnv('VITEST_WORKER_ID', undefined);
  onTestFinished(() => void vi.unstubAllEnvs());
  const peers = [await freeAddress()];
  const client = new GwyhClientProxy({ ...DEFAULTS, peers });
  onTestFinished(() => client.close());
  const { send } = await start({ peers });
  await using server = createServer(async (_request, response) => {
    response.end(await outcomeOf(Promise.all([lastValueFrom(client.emit('event', 1)), send()])));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  expect(await (await fetch(`http://127.0.0.1:${server.address().port}`)).text()).toBe('sent');
  const root = moduleOf({ imports: [GwyhModule.forRoot({ ...DEFAULTS, peers })] });
  const script = await NestFactory.createApplicationContext(root, { logger: false });
  onTestFinished(() => script.close());
  expect(await outcomeOf(new GwyhCache(script.get(GwyhNode)).invalidate('a'))).toBe('waiting');
});
