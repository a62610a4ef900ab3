import { describe, expect, it } from 'vitest';
import { createComputingCluster, upTo } from '../support/nodes/computing-cluster.js';
import { bytes } from '../support/nodes/node-cluster.js';

async function startPair(setUpWorker, setUpApi?, options?) {
  const { cluster, start } = createComputingCluster();
  const worker = await start('worker', setUpWorker, options);
  const api = await start('api', setUpApi);
  await cluster.pass(3_000, 50);
  return { cluster, worker, api };
}

const serveNotes = ({ node, computeFor }) => node.serve('note', () => void computeFor(20)('note'));

it("a request follows its sender's one-way messages", async () => {
  const { cluster, worker, api } = await startPair(each => [serveNotes(each), each.onRequest('last', 0)]);
  for (const _ of upTo(30)) void api.node.sendTo(worker.node.id, 'note', bytes());
  await cluster.outcome(api.send('last', 'last'));
  expect(worker.started).toEqual([...Array(30).fill('note'), 'last']);
});

it('beyond maxHandlerBacklogBytes, one-way messages block the event loop, and none is lost', async () => {
  const { cluster, worker, api } = await startPair(serveNotes, undefined, {
    server: { maxHandlerBacklogBytes: 65_536 },
  });
  let peakBytes = 0;
  worker.node.serve('large', () => {
    peakBytes = Math.max(peakBytes, worker.node.parts.backlogs.heldBytes);
    worker.computeFor(20)('large');
  });
  for (const _ of upTo(100)) void api.node.sendTo(worker.node.id, 'large', new Uint8Array(4_000));
  await cluster.pass(3_000);
  expect(worker.started).toHaveLength(100);
  expect(peakBytes).toSatisfy(peak => peak > 50_000 && peak <= 65_536);
});

const listen = ({ node, computeFor }) => node.channel('work').onBroadcast(() => computeFor(20)('message'));

it.each([
  { limit: 65_536, expected: 65_536 * 1_024 },
  { limit: 2 ** 30, expected: 2 ** 30 },
])("maxHandlerBacklogBytes raises the limit of a channel's backlog, and never lowers it: %j", async row => {
  const { cluster, worker, api } = await startPair(listen, undefined, {
    server: { maxHandlerBacklogBytes: row.limit },
  });
  for (const _ of upTo(300)) void api.node.channel('work').broadcast(bytes());
  await cluster.pass(7_000, 50);
  expect(worker.started).toHaveLength(300);
  expect(worker.node.parts.backlogs.paced.at(-1).backlog.maxBytes).toBe(row.expected);
});

const project = ({ onEvent }) => onEvent('row', 20);
const importRows =
  (end = () => bytes('done')) =>
  ({ node, emit }) =>
    node.serve('import', async () => {
      await Promise.all(upTo(50).map(row => emit('row', row)));
      // A later event must not pass the reply either.
      node.clock.schedule(node.clock.now() + 10, () => void emit('row', 'later'));
      return end();
    });
const fail = () => {
  throw new Error('failed');
};
const observe = ({ started }) => ({
  next() {},
  complete: () => started.push('reply'),
  error: () => started.push('reply'),
});

describe('a reply behind 50 events of its sender', () => {
  it.each([undefined, fail])('keeps its place among them: %s', async end => {
    const { cluster, worker } = await startPair(project, importRows(end));
    worker.node.requestStream('import', bytes(), observe(worker));
    await cluster.pass(2_000);
    expect(worker.started).toEqual([...upTo(50), 'reply', 'later']);
  });

  it('passes them when its timeout has come', async () => {
    const { cluster, worker } = await startPair(project, importRows());
    const reply = await cluster.outcome(worker.node.request('import', bytes(), { timeoutMs: 400 }));
    expect([reply.payload.length, worker.started.length < 30]).toEqual([4, true]);
  });

  it('is not delivered after a cancellation', async () => {
    const { cluster, worker } = await startPair(project, importRows());
    const cancel = worker.node.requestStream('import', bytes(), observe(worker));
    await cluster.pass(400);
    cancel();
    await cluster.pass(2_000);
    expect(worker.started).toEqual([...upTo(50), 'later']);
  });
});

it.each([
  { events: 15, passed: 0 },
  { events: 100, passed: expect.toSatisfy(count => count > 50) },
])('a reply waits half a second at most for a backlog that is older than its request: %j', async row => {
  const { cluster, worker, api } = await startPair(project, ({ onRequest }) => onRequest('ask', 0));
  for (const id of upTo(row.events)) void api.emit('row', id);
  await cluster.pass(100);
  const passed = worker.send('ask', 0).then(() => row.events - worker.started.length);
  expect(await cluster.outcome(passed)).toEqual(row.passed);
});

it('the rest of a burst stays with its sender, whose requests pass it', async () => {
  const { cluster, worker, api } = await startPair(each => [each.onEvent('index', 10), each.onRequest('count', 0)]);
  for (const id of upTo(1_200)) void api.emit('index', `${id} ${'x'.repeat(2_000)}`);
  const replies = [];
  for (const id of upTo(30)) {
    replies.push(api.send('count', id, { timeoutMs: 5_000 }));
    await cluster.pass(500, 50);
  }
  expect(await cluster.outcome(Promise.all(replies))).toEqual(upTo(30));
  expect(worker.started.filter(data => typeof data === 'string').map(data => parseInt(data))).toEqual(upTo(1_200));
});

it('a request follows a loop of awaited emits, although it has to wait for seconds', async () => {
  const { cluster, worker, api } = await startPair(each => [each.onEvent('index', 50), each.onRequest('commit', 0)]);
  for (const _ of upTo(200)) await cluster.outcome(api.emit('index', 'x'.repeat(2_000)));
  // The simulated link needs longer than the half second that a request waits for events on their way.
  await cluster.pass(1_500, 50);
  await cluster.outcome(api.send('commit', 'commit'));
  expect(worker.started.indexOf('commit')).toBe(200);
});

it.each([
  { caller: 'worker', agoMs: 0, waiting: count => count < 400 },
  { caller: 'api', agoMs: 55_000, waiting: count => count < 400 },
  { caller: 'api', agoMs: 61_000, waiting: count => count > 700 },
  { caller: undefined, agoMs: 0, waiting: count => count > 700 },
])('a listener takes a whole burst in, unless it has lately exchanged requests with the sender: %j', async row => {
  const pair = await startPair(
    each => [each.onEvent('index', 10), each.onRequest('ask-api', 0)],
    ({ onRequest }) => onRequest('ask-worker', 0),
  );
  const { cluster, worker, api } = pair;
  if (row.caller) await cluster.outcome(pair[row.caller].send(`ask-${row.caller}`, 0));
  await cluster.pass(row.agoMs, 1_000);
  for (const _ of upTo(1_200)) void api.emit('index', 'x'.repeat(2_000));
  await cluster.pass(2_500, 50);
  expect(worker.server.metrics().eventsWaiting).toSatisfy(row.waiting);
});

it.each([
  { startMs: 6_000, missed: [] },
  { startMs: 11_000, missed: ['delayed'] },
])('events from a slow start keep their allowance, and start before listen() ends: %j', async ({ startMs, missed }) => {
  const { cluster, start } = createComputingCluster();
  const api = await start('api');
  let listened;
  const starting = start('worker', async ({ node, onEvent }) => {
    onEvent('price', 5);
    await node.ready();
    for (const id of upTo(startMs / 100)) {
      void api.emit('price', id);
      await cluster.sleep(100);
    }
  }).then(worker => {
    listened = [...worker.started];
    return worker;
  });
  const worker = await cluster.outcome(starting);
  await cluster.pass(2_000, 50);
  expect([listened, [...new Set(worker.missed.map(({ reason }) => reason))]]).toEqual([upTo(startMs / 100), missed]);
});

it('a backlog of a minute loses nothing, and does not delay a healthy listener', async () => {
  const { cluster, start } = createComputingCluster();
  const [slow, ...healthy] = await Promise.all(
    upTo(3).map(index =>
      start('worker', ({ server, computeFor, onRequest }) => {
        onRequest('count', 0);
        server.addHandler('index', text => computeFor(index === 0 ? 60 : 0)(parseInt(text)), true);
      }),
    ),
  );
  const api = await start('api');
  await cluster.pass(5_000, 50);
  for (const id of upTo(1_000)) {
    void api.emit('index', `${id} ${'x'.repeat(1_000)}`);
    if (id % 100 === 99) await cluster.pass(200, 50);
  }
  await cluster.pass(500, 50);
  expect(healthy.map(({ started }) => started.length)).toEqual(healthy.map(() => 1_000));
  await cluster.pass(65_000, 500);
  expect(slow.started).toEqual(upTo(1_000));
});
