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

it('the requests of a sender pass its burst', async () => {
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

const index = workMs => each => [each.onEvent('index', workMs), each.onRequest('count', 0)];
const emitRows = (sender, count, size) => upTo(count).forEach(() => void sender.emit('index', 'x'.repeat(size)));
const countRows = ({ started }) => started.filter(data => typeof data === 'string' && data[0] === 'x').length;

it.each([
  { case: 'large and slow', events: 400, size: 2_000, workMs: 10, passes: true },
  { case: 'over within 2 s', events: 900, size: 500, workMs: 2, passes: false },
  { case: 'of few events', events: 100, size: 2_800, workMs: 40, passes: false },
  { case: 'of few bytes', events: 400, size: 500, workMs: 10, passes: false },
  { case: 'of its own instance', events: 400, size: 2_000, workMs: 10, passes: false, isOwn: true },
])('a request behind a burst that is $case passes it: $passes', async ({ events, size, workMs, passes, isOwn }) => {
  const { cluster, worker, api } = await startPair(index(workMs), undefined, { deliverToSelf: true });
  const sender = isOwn ? worker : api;
  emitRows(sender, events, size);
  // A request waits only half a second for events that have not arrived.
  await cluster.pass(1_000, 50);
  await cluster.outcome(sender.send('count', 0));
  expect(worker.started.indexOf(0) < events).toBe(passes);
});

it('a listener handles a whole burst although its sender, which also sends requests, crashes', async () => {
  const { cluster, worker, api } = await startPair(index(10));
  await cluster.outcome(api.send('count', 0));
  emitRows(api, 1_200, 2_000);
  await cluster.outcome(api.send('count', 0));
  await cluster.pass(1_000, 50);
  cluster.network.conditions = () => ({ loss: 1 });
  await cluster.pass(15_000, 100);
  expect(countRows(worker)).toBe(1_200);
});

it('one-way messages take turns with the burst that they pass', async () => {
  const { cluster, worker, api } = await startPair(each => [index(10)(each), serveNotes(each)]);
  emitRows(api, 1_200, 2_000);
  await cluster.pass(2_500, 50);
  for (const _ of upTo(50)) void api.node.sendTo(worker.node.id, 'note', bytes());
  await cluster.pass(2_500, 50);
  const [first, last] = [worker.started.indexOf('note'), worker.started.lastIndexOf('note')];
  expect(last - first).toBe(2 * 49);
});

it('a reply passes the burst that its handler has emitted', async () => {
  const { cluster, worker } = await startPair(index(10), api =>
    api.node.serve('import', async () => {
      emitRows(api, 1_200, 2_000);
      await cluster.sleep(1_000);
      return bytes('done');
    }),
  );
  await cluster.outcome(worker.node.request('import', bytes()));
  expect(countRows(worker)).toBeLessThan(300);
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
