// A packet is too late for a client's old server, and from before its new one started.
import { afterEach, expect, it, vi } from 'vitest';
import { createEmitter } from '../../../lib/adapters/socket.io/index.js';
import { GwyhNode } from '../../../lib/runtime/index.js';
import { Client, startRecoveryLab } from '../../support/nodes/recovery-lab.js';

afterEach(() => void vi.restoreAllMocks());

const countsOf = ({ io }) =>
  Object.fromEntries(Object.entries(io.sockets.adapter.recoveryStats()).filter(([, count]) => count > 0));

/** Returns a function that holds back one node's broadcasts to another, until its result is called. */
function interceptChannels() {
  const held = new Map();
  const { channel } = GwyhNode.prototype;
  vi.spyOn(GwyhNode.prototype, 'channel').mockImplementation(function (...args) {
    const { broadcast, onBroadcast } = channel.apply(this, args);
    const intercept = listener => (payload, meta) => {
      const queue = held.get(`${meta.origin.id} ${this.id}`);
      if (queue === undefined) return listener(payload, meta);
      const copy = Buffer.from(payload);
      queue.push(() => listener(copy, meta));
    };
    return { broadcast, onBroadcast: listener => onBroadcast(intercept(listener)) };
  });
  return (from, to) => {
    const [path, queue] = [`${from.id} ${to.id}`, []];
    held.set(path, queue);
    return () => {
      held.delete(path);
      for (const deliver of queue) deliver();
    };
  };
}

/** The client has left the first server, which lacks the worker's packet 1. */
async function startWithLatePacket({ size = 1, isFirst = false, canBeAsked = true } = {}) {
  const hold = interceptChannels();
  const lab = await startRecoveryLab(size);
  const { cluster, network, servers } = lab;
  const [worker] = await cluster.add(1);
  if (!canBeAsked) vi.spyOn(worker, 'serve').mockReturnValue(() => {});
  const client = await lab.connect(new Client(), servers[0]);
  const emitter = createEmitter(worker);
  if (!isFirst) emitter.emit('tick');
  await network.run(2_000);
  client.disconnect();
  const release = hold(worker, servers[0].node);
  emitter.emit('news', 1);
  await network.run(5_000);
  async function addServer() {
    const added = await lab.addServer();
    await cluster.outcome(added.node.ready());
    await network.run(300);
    return added;
  }
  return { ...lab, worker, emitter, client, release, addServer };
}

const SITUATIONS: [string, object, (lab) => unknown][] = [
  ['the sender stays silent', {}, () => {}],
  ['it is the first of its sender', { isFirst: true }, () => {}],
  ['the sender drains', {}, ({ worker, cluster }) => cluster.outcome(worker.drain())],
  ['the sender has left', { size: 2 }, ({ worker, cluster }) => cluster.outcome(worker.close())],
  ['the sender is of release 0.5.0, and another server has it', { size: 2, canBeAsked: false }, () => {}],
];

it.each(SITUATIONS)('replays a late packet if %s', async (_title, options, action) => {
  const lab = await startWithLatePacket(options);
  await action(lab);
  const added = await lab.addServer();
  lab.network.schedule(lab.network.now() + 1_500, lab.release);
  expect(await lab.connect(lab.client, added)).toMatchObject({ recovered: true, news: [1] });
  expect(countsOf(added)).toEqual({ recovered: 1 });
});

it.each(SITUATIONS)('does not recover without a late packet if %s', async (_title, options, action) => {
  const lab = await startWithLatePacket(options);
  await action(lab);
  const added = await lab.addServer();
  expect(await lab.connect(lab.client, added)).toMatchObject({ recovered: false, news: [] });
  expect(countsOf(added)).toEqual({ missingEvents: 1 });
});

it.each([true, false])('replays a late packet before the next; first of its sender: %s', async isFirst => {
  const { network, emitter, client, release, addServer, connect } = await startWithLatePacket({ isFirst });
  const added = await addServer();
  emitter.emit('news', 2);
  await network.run(500);
  network.schedule(network.now() + 500, release);
  expect(await connect(client, added)).toMatchObject({ recovered: true, news: [1, 2] });
});

it('asks for the session five times at most', async () => {
  const { servers, client, addServer, connect } = await startWithLatePacket();
  const added = await addServer();
  const sendTo = vi.spyOn(servers[0].node, 'sendTo');
  await connect(client, added);
  // A count and a snapshot each time.
  expect(sendTo.mock.calls.length).toBe(2 * 5);
});

it.each([
  [1, { recovered: false, news: [] }],
  [2, { recovered: true, news: [1] }],
])('after a handover without the packet, with %i older servers: %o', async (size, outcome) => {
  const { cluster, servers, client, addServer, connect } = await startWithLatePacket({ size });
  const added = await addServer();
  await cluster.outcome(servers[0].close());
  expect(await connect(client, added)).toMatchObject(outcome);
});

it.each(['answers', 'closes'])('does not hide the gap when a server that has the handover %s', async way => {
  const { cluster, network, servers, emitter, client, addServer, connect } = await startWithLatePacket();
  const second = await addServer();
  await cluster.outcome(servers[0].close());
  // By then, the packet is too old for the third server to look for it.
  await network.run(70_000);
  const third = await addServer();
  if (way === 'closes') await cluster.outcome(second.close());
  expect(await connect(client, third)).toMatchObject({ recovered: false, news: [] });
  emitter.emit('news', 2);
  await network.run(500);
  expect(client.news).toEqual([2]);
});

it('waits for a sender that is slow to tell its last operation', async () => {
  const { network, worker, client, release, addServer, connect } = await startWithLatePacket();
  network.conditions = from => ({ latencyMs: from.address === worker.address.address ? 400 : 1 });
  const added = await addServer();
  network.schedule(network.now() + 2_000, release);
  expect(await connect(client, added)).toMatchObject({ recovered: true, news: [1] });
});

it('ends the session if only the next packet of a sender of release 0.5.0 shows the gap', async () => {
  const { network, emitter, client, addServer, connect } = await startWithLatePacket({ canBeAsked: false });
  const added = await addServer();
  await connect(client, added);
  emitter.emit('news', 2);
  await network.run(1_000);
  expect(client.isConnected).toBe(false);
  expect(await connect(client, added)).toMatchObject({ recovered: false, news: [] });
  expect(countsOf(added)).toEqual({ recovered: 1, missingEvents: 1 });
});

it('does not wait for a packet from before the old server started', async () => {
  const { network, release, addServer, connect } = await startWithLatePacket();
  release();
  const second = await addServer();
  const client = await connect(new Client(), second);
  await network.run(2_000);
  const third = await addServer();
  const startedAt = network.now();
  expect((await connect(client, third)).recovered).toBe(true);
  expect(network.now() - startedAt).toBeLessThan(100);
});

it('recovers on a server that started just after a sender had crashed', async () => {
  const { cluster, worker, client, release, addServer, connect } = await startWithLatePacket();
  release();
  cluster.isolate(worker);
  expect(await connect(client, await addServer())).toMatchObject({ recovered: true, news: [1] });
});
