import { expect, it } from 'vitest';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { bytes, record, NodeCluster, text } from '../../support/nodes/node-cluster.js';
import { eachCase } from '../../support/release-cases.js';

const SEEDS = Array.from({ length: Number(process.env.SEEDS ?? 3) }, (_, i) => i + 1);
const eachSeed = eachCase(SEEDS.slice(0, 1), SEEDS.slice(1));

/** Numbered requests, whose handlers take `handlerMs` and record each run. */
function workload({ network }: NodeCluster, handlerMs: number) {
  const runs = [];
  const logs = [];
  return {
    runs,
    logs,
    serve: node =>
      node.serve('job', request => {
        runs.push(text(request.payload));
        network.schedule(network.now() + handlerMs, () => request.end(request.payload));
      }),
    send: node => logs.push(record(node, 'job', bytes(logs.length))),
    failures: () => logs.filter(({ replies, ends }, i) => `${replies} ${ends}` !== `${i} complete`),
  };
}

eachSeed('answers 10,000 requests once each at 10 % loss, seed %i', async seed => {
  const cluster = new NodeCluster(seed);
  const { runs, serve, send, failures } = workload(cluster, 0);
  const nodes = await cluster.add(20, (node, i) => i >= 5 && serve(node));
  cluster.network.conditions = () => ({ loss: 0.1, jitterMs: 2, duplication: 0.02 });
  for (let i = 0; i < 10_000; i++) {
    send(nodes[i % 5]);
    cluster.network.advance(1);
  }
  cluster.network.advance(30_000);
  expect(failures()).toEqual([]);
  expect(runs).toHaveLength(10_000);
});

eachSeed('fails no request in a rolling restart at 10 % loss, seed %i', async seed => {
  const cluster = new NodeCluster(seed);
  const { network } = cluster;
  const { runs, logs, serve, send, failures } = workload(cluster, 100);
  const old = await cluster.add(5, serve);
  network.conditions = () => ({ loss: 0.1 });
  let stop;
  const tick = () => {
    cluster.running.forEach(({ node }) => send(node));
    stop = network.schedule(network.now() + 20, tick);
  };
  tick();
  for (const node of old) {
    await cluster.outcome(node.close());
    await cluster.add(1, serve);
  }
  stop();
  network.advance(30_000);
  expect(failures()).toEqual([]);
  expect(runs).toHaveLength(logs.length);
  expect(logs.length).toBeGreaterThan(2_000);
  expect(cluster.complaints).toEqual([]);
});

eachSeed('ends every request, and runs none twice, when sessions are lost, seed %i', async seed => {
  const cluster = new NodeCluster(seed);
  const { network } = cluster;
  const { runs, logs, serve, send, failures } = workload(cluster, 300);
  const nodes = await cluster.add(4, serve);
  const run = ms => {
    for (let i = 0; i < ms; i += 250) {
      nodes.forEach(send);
      network.advance(250);
    }
  };
  for (const ms of [3_000, 7_000, 12_000, 40_000]) {
    // Requests arrive, but their acks do not.
    for (const other of nodes.slice(1)) network.block(nodes[0].address, other.address);
    run(ms);
    network.heal();
    run(10_000);
  }
  await cluster.converge();
  network.advance(70_000);
  const failed = failures().length;
  expect(failed).toBeGreaterThan(0);
  run(2_000);
  network.advance(5_000);
  expect(failures()).toHaveLength(failed);
  expect(logs.filter(({ ends }) => ends.length !== 1)).toEqual([]);
  expect(new Set(runs).size).toBe(runs.length);
  for (const node of nodes) expect(node.metrics()).toMatchObject({ requestsRunning: 0, unicastQueueBytes: 0 });
});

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
