import 'reflect-metadata';
import { setImmediate as nextTurn, setTimeout as pause } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { udpNetwork } from '../../../lib/runtime/network/udp-network.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { handler, moduleOf } from '../../unit/nest/applications.js';

const PATIENT = { timeout: 20_000 };
const quiet = { log() {}, warn() {}, error() {} };
const freeAddress = async () => `127.0.0.1:${(await freePorts(1))[0]}`;

/** Each decorator gets a handler that appends the data's `id` to `runs`. */
async function start({ onTestFinished }, options, decorators = []) {
  const runs = [];
  const root = moduleOf({
    imports: [GwyhModule.forRoot({ logger: quiet, bind: '127.0.0.1:0', handlers: 'all', ...options })],
    controllers: decorators.map(decorator => handler(decorator, ({ id }) => void runs.push(id))),
  });
  const app = await NestFactory.createApplicationContext(root, { logger: false });
  onTestFinished(() => app.close());
  const client = app.get(GwyhClientProxy);
  /** Resolves with "sent", or with the name of the error. */
  const emit = (pattern, data, via = client) =>
    lastValueFrom(via.emit(pattern, data)).then(
      () => 'sent',
      error => error.name,
    );
  return { app, client, node: app.get(GwyhNode), runs, emit };
}

describe.concurrent('an instance whose only seed is down', () => {
  it('fails its awaited emits after 15 s, and later sends only the others', async test => {
    const seed = await freeAddress();
    const { client, emit } = await start(test, { peers: [seed] });
    // As with tracing, the client then gets another promise than the node's.
    client.interceptEmit(async (_pattern, data, next) => await next(data));
    for (const pattern of ['event', 'job']) client.emit(pattern, { id: `${pattern} 1` });
    const early = ['event', 'job'].map(pattern => emit(pattern, { id: 'failed', text: 'x'.repeat(5_000) }));
    for (const pattern of ['event', 'job']) client.emit(pattern, { id: `${pattern} 2` });
    expect(await Promise.race([...early, pause(10_000, 'waiting')])).toBe('waiting');
    expect(await Promise.all([...early, early[0].then(() => emit('job', { id: 'failed' }))])).toEqual(
      Array(3).fill('GwyhNotReadyError'),
    );
    for (const pattern of ['event', 'job']) client.emit(pattern, { id: `${pattern} 3` });
    const handlers = [EventPattern('event'), EventPattern('job', { queue: 'mail' })];
    const { node, runs } = await start(test, { bind: seed, peers: [] }, handlers);
    const missed = [];
    node.on('missed', info => missed.push(info));
    await test.expect.poll(() => runs.length, PATIENT).toBeGreaterThanOrEqual(6);
    for (const pattern of ['event', 'job']) expect(await emit(pattern, { id: `${pattern} 4` })).toBe('sent');
    await test.expect.poll(() => runs.length, PATIENT).toBeGreaterThanOrEqual(8);
    expect(runs.toSorted()).toEqual(['event', 'job'].flatMap(name => [1, 2, 3, 4].map(id => `${name} ${id}`)));
    expect(missed.filter(({ origin }) => origin !== undefined)).toEqual([]);
  });

  it('fails neither an invalidation nor an event that something has taken', async test => {
    const options = { peers: [await freeAddress()], expectedGroups: { mail: ['job'] } };
    const { client, node, runs, emit } = await start(test, options, [EventPattern('own')]);
    const calls = [emit('own', { id: 1 }), emit('job', {}), emit('other', {}, client.forService('users'))];
    calls.push(new GwyhCache(node).invalidate('a').then(() => 'sent'));
    expect(await Promise.race([...calls, pause(10_000, 'waiting')])).toBe('waiting');
    expect(runs).toEqual([1]);
    expect(await Promise.all(calls)).toEqual(Array(4).fill('sent'));
  });

  it('fails an awaited emit when it closes', async test => {
    const { app, emit } = await start(test, { peers: [await freeAddress()] });
    const outcome = emit('event', {});
    await app.close();
    expect(await outcome).toBe('GwyhClosedError');
  });

  it('does not fail an emit if it is a seed itself', async test => {
    const bind = await freeAddress();
    const { emit } = await start(test, { bind, peers: [bind, await freeAddress()] });
    expect(await emit('event', {})).toBe('sent');
  });
});

it('an emit before the join fails if only a @MessagePattern() has its pattern, and is not sent later', async test => {
  const { node } = await start(test, { peers: [], requests: true }, [MessagePattern('sum')]);
  const peers = [`127.0.0.1:${node.address.port}`];
  const { client } = await start(test, { peers });
  client.emit('job', { id: 'kept' });
  await expect(lastValueFrom(client.emit('sum', { id: 'failed' }))).rejects.toThrow('@MessagePattern()');
  const { runs } = await start(test, { peers }, [EventPattern(['job', 'sum'], { queue: 'mail' })]);
  await expect.poll(() => runs, PATIENT).toContain('kept');
  client.emit('sum', { id: 'retried' });
  await expect.poll(() => runs, PATIENT).toContain('retried');
  expect(runs).toEqual(['kept', 'retried']);
});

it('an emit before the join does not wait for a worker that was killed', async test => {
  const worker = [EventPattern('job', { queue: 'mail' })];
  // Nobody is reported down during the test.
  const heartbeat = { intervalMs: 1_000, missed: 100 };
  const seed = await start(test, { peers: [], heartbeat }, worker);
  const options = { peers: [`127.0.0.1:${seed.node.address.port}`], heartbeat, closeTimeoutMs: 0 };
  let socket;
  const bind = async (...args) => (socket = await udpNetwork.bind(...args));
  const killed = await start(test, { ...options, network: { ...udpNetwork, bind } }, worker);
  await killed.node.ready();
  await pause(500);
  await socket.close();
  const script = await start(test, options);
  expect(await Promise.race([script.emit('job', { id: 2 }), pause(4_900, 'waiting')])).toBe('sent');
  await expect.poll(() => seed.runs, PATIENT).toContain(2);
});

it.for([{ peers: [] }, { bind: undefined }, {}])('a lone instance with %o does not wait', async (options, test) => {
  const { node, emit } = await start(test, options);
  const calls = Promise.all([emit('event', {}), new GwyhCache(node).invalidate('a')]);
  expect(await Promise.race([calls, nextTurn('waiting')])).toEqual(['sent', undefined]);
});

it('an emit or invalidation under fake timers does not wait for the join', async test => {
  const { node, emit } = await start(test, { peers: [await freeAddress()] });
  vi.useFakeTimers();
  try {
    expect(await emit('event', {})).toBe('sent');
    await new GwyhCache(node).invalidate('a');
  } finally {
    vi.useRealTimers();
  }
});
