// Only a real event loop has ticks and promise callbacks, which decide what handlers share and what a reply follows.
import 'reflect-metadata';
import { lastValueFrom } from 'rxjs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { upTo } from '../../support/nodes/computing-cluster.js';
import { LoopbackCluster, pause, until } from '../../support/nodes/loopback-cluster.js';

const isEmulated = process.env.PLATFORM === 'arm64';

let cluster: LoopbackCluster;

beforeEach(() => void (cluster = new LoopbackCluster()));
afterEach(() => cluster.close());

function compute(ms: number) {
  for (const end = performance.now() + ms; performance.now() < end;);
}

async function start(setUp = (_server, _client) => {}) {
  const node = await cluster.add();
  const [server, client] = [new GwyhServer(node, { requests: true }), new GwyhClientProxy(node, { requests: true })];
  setUp(server, client);
  await new Promise(resolve => server.listen(resolve));
  return client;
}

it('handlers that run back to back share their writes', async () => {
  const seen = { handled: 0, writes: 0, isCorked: false };
  // Like socket.io: the first write of a tick reaches every socket, and the others are buffered.
  const broadcast = () => {
    seen.handled++;
    if (seen.isCorked) return;
    seen.isCorked = true;
    seen.writes++;
    compute(12);
    process.nextTick(() => (seen.isCorked = false));
  };
  await start(server => server.addHandler('tick', broadcast, true));
  const client = await start();
  await cluster.ready();
  await pause(100);
  for (const id of upTo(64)) client.emit('tick', id);
  await until(() => seen.handled === 64);
  expect(seen.writes).toBeLessThan(24);
});

it('large requests run in short batches, so that the next ones are read', async () => {
  const batch = { size: 0, largest: 0 };
  const convert = () => {
    if (batch.size++ === 0) process.nextTick(() => (batch.size = 0));
    batch.largest = Math.max(batch.largest, batch.size);
    compute(2);
    return 'done';
  };
  await start(server => server.addHandler('convert', convert));
  const client = await start();
  await cluster.ready();
  await Promise.all(upTo(100).map(() => lastValueFrom(client.send('convert', 'x'.repeat(2_100)))));
  expect(batch.largest).toBeLessThanOrEqual(5);
});

// An emulated processor needs longer to read each event than this handler takes. So can a busy one, for a moment.
it.skipIf(isEmulated)('a listener takes in a burst whose windows hold no more than a batch', { retry: 1 }, async () => {
  const listener = await cluster.add();
  const server = new GwyhServer(listener);
  const isTakenIn = () => listener.metrics().bytesReceived > 500 * 8_000;
  const seen = { handled: 0, beforeTakenIn: 0 };
  const index = () => {
    seen.handled++;
    if (isTakenIn()) return;
    seen.beforeTakenIn++;
    compute(10);
  };
  server.addHandler('index', index, true);
  await new Promise(resolve => server.listen(resolve));
  const client = await start();
  await cluster.ready();
  await pause(100);
  for (const _ of upTo(500)) client.emit('index', 'x'.repeat(8_000));
  await until(() => seen.handled === 500);
  expect(seen.beforeTakenIn).toBeLessThan(250);
});

it('handlers that are behind a feed of large events still share their writes', async () => {
  const seen = { handled: 0, writes: 0, isCorked: false };
  const save = () => {
    seen.handled++;
    if (seen.isCorked) return;
    seen.isCorked = true;
    seen.writes++;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20);
    process.nextTick(() => (seen.isCorked = false));
  };
  await start(server => server.addHandler('row', save, true));
  const client = await start();
  await cluster.ready();
  await pause(100);
  for (const _ of upTo(400)) client.emit('row', 0);
  // The feed goes on while the listener is behind.
  for (const _ of upTo(40)) {
    client.emit('row', 'x'.repeat(40_000));
    await pause(1);
  }
  await until(() => seen.handled === 440);
  expect(seen.writes).toBeLessThan(75);
});

it('a reply follows the events that its handler has emitted', async () => {
  let projected = 0;
  // Like Nest, which calls the method after its guards and pipes.
  const project = async () => {
    for (const _ of upTo(20)) await undefined;
    compute(2);
    projected++;
  };
  const caller = await start(server => server.addHandler('row.imported', project, true));
  await start((server, client) =>
    server.addHandler('import', async rows => {
      for (const row of upTo(rows)) await lastValueFrom(client.emit('row.imported', row), { defaultValue: undefined });
      return rows;
    }),
  );
  await cluster.ready();
  // A new sender gossips at first, and a reply can overtake gossip on its way.
  await pause(2_200);
  const seen = [];
  for (const rows of [1, 17, 20, 40]) {
    projected = 0;
    await lastValueFrom(caller.send('import', rows));
    seen.push(projected);
  }
  expect(seen).toEqual([1, 17, 20, 40]);
});
