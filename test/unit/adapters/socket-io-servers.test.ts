import { Server } from 'socket.io';
import { expect, it } from 'vitest';
import { createAdapter, createEmitter } from '../../../lib/adapters/socket.io/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { labNode } from '../../support/nodes/request-lab.js';

/** A server without clients. It has a room of its name, and answers `who` with it. */
function addServer(cluster: NodeCluster, name: string, adapterOptions = {}, nodeOptions = {}) {
  const host = labNode(cluster, { serves: false, ...nodeOptions });
  const io = new Server({ adapter: createAdapter(host.node, adapterOptions) });
  const { adapter } = io.sockets;
  const heard = [];
  adapter.addAll(name, new Set([name]));
  io.on('who', (n, acknowledge) => (heard.push(n), acknowledge?.(name)));
  return { ...host, io, adapter, heard, rooms: async () => [...(await adapter.allRooms())].sort().join('') };
}

async function startServers(names: string, seed = 1) {
  const cluster = new NodeCluster(seed);
  const servers = [];
  for (const name of names) {
    servers.push(addServer(cluster, name));
    await servers.at(-1).node.start();
  }
  await cluster.converge();
  /** The outcome of a call, and the virtual ms that it took. */
  async function timed(call: Promise<unknown>) {
    const startedAt = cluster.network.now();
    return { result: await cluster.outcome(call), ms: cluster.network.now() - startedAt };
  }
  return { cluster, network: cluster.network, servers, timed };
}

const SEEDS = Array.from({ length: Number(process.env.JOIN_SEEDS ?? 2) }, (_, i) => i + 1);

it.each(SEEDS)('no call fails or runs twice while servers join at 5 % loss, seed %i', async seed => {
  const { cluster, network, servers } = await startServers('abc', seed);
  network.conditions = () => ({ loss: 0.05, latencyMs: 10 });
  const calls = [];
  const firstCalls = [];
  for (let n = 0; n < 150; n++) {
    if (n % 50 === 10) {
      servers.push(addServer(cluster, 'def'[firstCalls.length]));
      firstCalls.push(servers.at(-1).rooms());
    }
    calls.push(servers[n % 3].io.serverSideEmitWithAck('who', n));
    await network.run(8);
  }
  const answers = await cluster.outcome(Promise.all(calls));
  expect(answers).toHaveLength(150);
  for (const names of answers) expect(names.filter(name => name < 'd')).toHaveLength(2);
  for (const { heard } of servers) expect(new Set(heard).size).toBe(heard.length);
  // The other newcomers may not have joined yet.
  const firstRooms = await cluster.outcome(Promise.all(firstCalls));
  expect(firstRooms).toEqual([/^abcd/, /^abc.*e/, /^abc.*f/].map(pattern => expect.stringMatching(pattern)));
});

it('the second server sees the first, which was alone', async () => {
  const { cluster, servers, timed } = await startServers('a');
  expect(await timed(servers[0].rooms())).toMatchObject({ result: 'a', ms: 0 });
  expect(await cluster.outcome(addServer(cluster, 'b').rooms())).toBe('ab');
});

it('does not wait for a node without a server, with another key, or whose server has closed', async () => {
  const { cluster, servers, timed } = await startServers('abc');
  await addServer(cluster, 'x', { key: 'admin' }).node.start();
  const [plain] = await cluster.add(1);
  cluster.isolate(plain);
  servers[2].adapter.close();
  const { result, ms } = await timed(servers[0].rooms());
  expect(result).toBe('ab');
  expect(ms).toBeLessThan(20);
  await cluster.network.run(100);
  expect(await servers[0].adapter.serverCount()).toBe(2);
});

it('includes a server whose node drains, and stops waiting when it leaves', async () => {
  const { cluster, network, servers, timed } = await startServers('abc');
  await cluster.outcome(servers[2].node.drain());
  await network.run(100);
  expect(await servers[0].adapter.serverCount()).toBe(3);
  void servers[2].node.close();
  await network.run(0);
  const { result, ms } = await timed(servers[0].rooms());
  expect(result).toMatch(/^abc?$/);
  expect(ms).toBeLessThan(200);
});

it('a killed server delays calls until it is down, and fails none', async () => {
  const { network, servers, timed } = await startServers('abc');
  servers[2].kill();
  const killedAt = network.now();
  let call;
  do {
    call = await timed(servers[0].rooms());
    expect(call.result).toBe('ab');
  } while (call.ms > 20);
  expect(network.now() - killedAt).toBeLessThan(7_000);
});

it('waits for a server that is frozen for 3 s, which delays no other server', async () => {
  const { network, servers, timed } = await startServers('abc');
  servers[2].freeze(3_000);
  const asking = servers[0].io.serverSideEmitWithAck('who', 1);
  servers[0].io.serverSideEmit('who', 2);
  await network.run(20);
  expect(servers[1].heard).toEqual([1, 2]);
  expect((await timed(asking)).result).toEqual(['b', 'c']);
  expect(servers[2].heard).toEqual([1, 2]);
});

it('names a live server that does not answer, and keeps the other responses', async () => {
  const { servers, timed } = await startServers('abc');
  servers[2].io.sockets.removeAllListeners('who');
  const { result, ms } = await timed(servers[0].io.serverSideEmitWithAck('who', 1));
  expect(result).toMatchObject({ name: 'GwyhTimeoutError', member: servers[2].node.id, responses: ['b'] });
  expect(ms).toBeCloseTo(5_000, -2);
});

it('stops waiting for a server that closes before it answers, and keeps an answer given before', async () => {
  const { servers, timed } = await startServers('abc');
  servers[1].io.on('who', () => servers[1].adapter.close());
  servers[2].io.sockets.removeAllListeners('who').on('who', () => servers[2].adapter.close());
  const { result, ms } = await timed(servers[0].io.serverSideEmitWithAck('who', 1));
  expect(result).toEqual(['b']);
  expect(ms).toBeLessThan(20);
});

it('keeps an empty response undefined', async () => {
  const { cluster, servers } = await startServers('ab');
  servers[1].io.on('ping', acknowledge => acknowledge());
  expect(await cluster.outcome(servers[0].io.serverSideEmitWithAck('ping'))).toStrictEqual([undefined]);
});

it('each service has its own key, unless the servers name one', async () => {
  const cluster = new NodeCluster(1);
  const servers = [['office'], ['office'], ['shop'], ['legacy', 'office']].map(([service, key]) =>
    addServer(cluster, service, { key }, { service }),
  );
  for (const { node } of servers) await node.start();
  await cluster.converge();

  servers[0].io.serverSideEmit('who', 1);
  createEmitter(servers[0].node, { key: 'shop' }).serverSideEmit('who', 2);
  await cluster.network.run(100);
  expect(servers.map(({ heard }) => heard)).toEqual([[], [1], [2], [1]]);
  expect(() => createEmitter(servers[0].node)).toThrow(/"key".*"service" name/);
});

it("an emitter reaches every server, its own node's too, and is not waited for", async () => {
  const { cluster, network, servers, timed } = await startServers('ab');
  const worker = labNode(cluster, { serves: false });
  createEmitter(worker.node, { key: 'nestjs-gwyh' }).serverSideEmit('who', 1);
  await cluster.converge();
  createEmitter(servers[0].node, { key: 'nestjs-gwyh' }).serverSideEmit('who', 2);
  createEmitter(servers[0].node, { key: 'admin' }).serverSideEmit('who', 3);
  await network.run(100);
  for (const { heard } of servers) expect(heard).toEqual([1, 2]);
  worker.freeze(3_000);
  const { result, ms } = await timed(servers[0].io.serverSideEmitWithAck('who', 4));
  expect(result).toEqual(['b']);
  expect(ms).toBeLessThan(20);
});

it('a server without a port that only emits is not waited for, until it has a listener', async () => {
  const { cluster, network, servers, timed } = await startServers('ab');
  const worker = labNode(cluster, { serves: false });
  const io = new Server({ adapter: createAdapter(worker.node) });
  io.emit('progress');
  await cluster.converge();
  const ask = () => timed(servers[0].io.serverSideEmitWithAck('who', 1));
  expect((await ask()).result).toEqual(['b']);
  worker.freeze(1_000);
  expect((await ask()).ms).toBeLessThan(20);
  io.on('who', (_n, acknowledge) => acknowledge('worker'));
  await network.run(2_000);
  worker.freeze(1_000);
  expect((await ask()).result).toEqual(['b', 'worker']);
});

it('an emitter refuses reserved events and callbacks, and logs what it cannot send', async () => {
  const { servers } = await startServers('a');
  const emitter = createEmitter(servers[0].node, { key: 'nestjs-gwyh' });
  expect(() => emitter.emit('disconnect')).toThrow(/socket.io reserves it/);
  expect(() => emitter.serverSideEmit('who', () => {})).toThrow(/gets no acknowledgements/);
  emitter.of('chat').emit('large', 'x'.repeat(2 ** 20));
  expect(servers[0].logs.at(-1)).toMatch(/^emit\("large"\) in namespace "\/chat" failed/);
});

it("answers while the application's events fill the link", async () => {
  const { network, servers, timed } = await startServers('ab');
  servers[1].node.onBroadcast(() => undefined);
  await network.run(100);
  for (let i = 0; i < 400; i++) servers[0].node.broadcast(new Uint8Array(100_000)).catch(() => undefined);
  network.conditions = () => ({ latencyMs: 20 });
  expect((await timed(servers[0].rooms())).result).toBe('ab');
  expect(servers[0].node.metrics().broadcastsWaiting).toBeGreaterThan(100);
});

it('emits missed in every namespace after an outage', async () => {
  const { cluster, network, servers } = await startServers('ab');
  const missed = [];
  for (const name of ['/', '/chat'])
    servers[1].io.of(name).adapter.on('missed', info => missed.push([name, info.reason]));
  cluster.isolate(servers[1].node);
  servers[0].io.emit('news');
  network.advance(60_000);
  network.heal();
  await cluster.converge();
  network.advance(15_000);
  expect(missed).toEqual([
    ['/', 'lost'],
    ['/chat', 'lost'],
  ]);
});

it('passes errors to a listener, and otherwise logs one per 10 s', async () => {
  const { network, servers } = await startServers('a');
  const [{ io, adapter, logs }] = servers;
  const deep = JSON.parse('['.repeat(200) + ']'.repeat(200));
  logs.length = 0;
  for (let i = 0; i < 3; i++) io.emit('line\nbreak', deep);
  expect(logs).toEqual([expect.stringMatching(/^emit\("line\\nbreak"\) .* nested deeper than 100 levels/)]);
  const errors = [];
  adapter.on('error', error => errors.push(error.name));
  await network.run(10_000);
  io.emit('large', 'x'.repeat(2 ** 20));
  expect(errors).toEqual(['GwyhMessageTooLargeError']);
  expect(logs).toHaveLength(1);
});

it('fails open calls when the node closes', async () => {
  const { cluster, servers } = await startServers('ab');
  servers[1].io.sockets.removeAllListeners('who');
  const asking = servers[0].io.serverSideEmitWithAck('who', 1);
  void servers[0].node.close();
  expect(await cluster.outcome(asking)).toMatchObject({ name: 'GwyhClosedError' });
});

it('refuses invalid options and a second server with the same key', async () => {
  const { cluster, servers } = await startServers('a');
  const [{ node, adapter }] = servers;
  expect(() => createAdapter({})).toThrow(/pass a GwyhNode/);
  expect(() => createAdapter(cluster.create({ observer: true }))).toThrow(/"observer"/);
  expect(() => createAdapter(node, { requestsTimeout: 0 })).toThrow(/"requestsTimeout"/);
  expect(() => createAdapter(node, { prefix: 'a' })).toThrow(/Known options: key, requestsTimeout/);
  expect(() => new Server({ adapter: createAdapter(node) })).toThrow(/"key".*Give each its own/);
  adapter.close();
  expect(await new Server({ adapter: createAdapter(node) }).fetchSockets()).toEqual([]);
});
