import { expect, it } from 'vitest';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { bytes, record, NodeCluster } from '../../support/nodes/node-cluster.js';
import { testRequestFaults } from './faults-suite.js';

testRequestFaults([1]);

it.each([
  ['loss', 2 ** 20, 0.1, Infinity],
  ['a narrow path', 3_000, 0, 900],
])('carries a large message despite %s', async (_fault, size, loss, maxDatagram) => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const [a] = await cluster.add(2, (node, i) => i > 0 && node.serve('echo', ({ payload }) => payload));
  let length = 0;
  network.onDatagram = (_from, _to, datagram) => void (length = datagram.length);
  network.conditions = () => ({ loss: length > maxDatagram ? 1 : loss });
  const payload = Buffer.alloc(size);
  network.random(payload);
  const reply = await cluster.outcome(a.request('echo', payload));
  expect(reply).not.toBeInstanceOf(Error);
  expect(payload.equals(reply.payload)).toBe(true);
});

it('shares a link between requests and gossip', async () => {
  const cluster = new NodeCluster();
  const [a, b] = await cluster.add(2, (node, i) => {
    announceNoInterest(node);
    if (i > 0) node.serve('job', () => bytes());
  });
  let received = 0;
  b.onBroadcast(() => received++);
  for (let i = 0; i < 2_000; i++) void a.broadcast(Buffer.alloc(1_000));
  await cluster.outcome(a.request('job', Buffer.alloc(500_000)));
  expect(received).toBeGreaterThan(300);
  expect(received).toBeLessThan(800);
});

it.each([0, 20, 40])("answers a caller's first request %i ms into a distant server's close", async delayMs => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  network.conditions = () => ({ latencyMs: 40 });
  const [caller, leaving] = await cluster.add(
    [{}, {}, { zone: 'far' }],
    (node, i) => i > 0 && node.serve('job', () => bytes()),
  );
  void leaving.close();
  await network.run(delayMs);
  const log = record(caller, 'job');
  await network.run(2_000);
  expect(log.ends).toEqual(['complete']);
});

it('keeps serving and sending while one caller does not read its stream', async () => {
  const cluster = new NodeCluster();
  const small = { maxSendQueueBytes: 65_536 };
  const [server, stalled, other] = await cluster.add([small, {}, {}]);
  const streams = [];
  server.serve('stream', request => void streams.push(request));
  server.serve('job', () => bytes());
  other.serve('other', () => bytes());
  cluster.network.advance(100);
  record(stalled, 'stream');
  cluster.network.advance(100);
  cluster.isolate(stalled);
  while (!streams[0].isCancelled) streams[0].write(Buffer.alloc(10_000));
  const logs = [record(other, 'job'), record(server, 'other')];
  cluster.network.advance(500);
  expect(logs.map(({ ends }) => ends)).toEqual([['complete'], ['complete']]);
});

it('counts a handler that outlives its request until it ends', async () => {
  const cluster = new NodeCluster();
  const [caller, server] = await cluster.add([{}, { maxSendQueueBytes: 65_536 }]);
  const stuck = [];
  server.serve('job', () => new Promise(resolve => stuck.push(resolve)));
  const ask = () => cluster.outcome(caller.request('job', Buffer.alloc(2 ** 20), { timeoutMs: 2_000 }));
  const errors = [];
  for (let i = 0; i < 5; i++) errors.push((await ask()).name);
  expect(errors).toEqual([...Array(4).fill('GwyhTimeoutError'), 'GwyhBusyError']);
  stuck[0]();
  expect((await ask()).name).toBe('GwyhTimeoutError');
});

it.each(['default', 'far'])('avoids a member that only the caller cannot reach, for one in zone %s', async zone => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const [caller, cut] = await cluster.add(
    [{}, {}, { zone }, {}],
    (node, i) => i % 3 > 0 && node.serve('job', () => bytes()),
  );
  network.block(caller.address, cut.address);
  network.block(cut.address, caller.address);
  for (let i = 0; i < 2; i++) record(caller, 'job');
  network.advance(2_000);
  const logs = Array.from({ length: 4 }, () => record(caller, 'job'));
  network.advance(100);
  expect(logs.flatMap(({ ends }) => ends)).toEqual(Array(4).fill('complete'));
});
