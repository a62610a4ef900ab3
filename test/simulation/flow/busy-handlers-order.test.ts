import { describe, expect, it } from 'vitest';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';
import { bytes } from '../../support/nodes/node-cluster.js';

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
  expect(worker.node.parts.backlogs.paced.at(-1).maxBytes).toBe(row.expected);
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
  { events: 90, askAfterMs: 100, waitsMs: 1_700, isInOrder: true },
  { events: 300, askAfterMs: 100, waitsMs: 2_000, isInOrder: false },
  { events: 300, askAfterMs: 2_500, waitsMs: 0, isInOrder: false },
])("a reply waits until its sender's earlier events have started, or have waited 2 s: %j", async row => {
  const { cluster, worker, api } = await startPair(project, ({ onRequest }) => onRequest('ask', 0));
  for (const id of upTo(row.events)) void api.emit('row', id);
  await cluster.pass(row.askAfterMs);
  const askedAt = cluster.network.now();
  const observed = () => ({
    waitsMs: cluster.network.now() - askedAt,
    isInOrder: worker.started.length === row.events,
  });
  expect(await cluster.outcome(worker.send('ask', 0).then(observed))).toEqual({
    waitsMs: expect.toSatisfy(ms => Math.abs(ms - row.waitsMs) < 350),
    isInOrder: row.isInOrder,
  });
});

it('a value of a stream that has outlasted its timeout also waits 2 s at most', async () => {
  let stream;
  const { cluster, worker, api } = await startPair(project, ({ node }) =>
    node.serve('watch', request => {
      stream = request;
      request.write(bytes());
    }),
  );
  worker.node.requestStream('watch', bytes(), observe(worker), { timeoutMs: 100 });
  await cluster.pass(500, 50);
  for (const id of upTo(300)) void api.emit('row', id);
  await cluster.pass(100);
  stream.end();
  await cluster.pass(7_000, 50);
  expect(worker.started.indexOf('reply')).toSatisfy(events => events > 90 && events < 130);
});

describe.each([true, false])('a burst of 6 s, where the sender has made a request before: %s', hasAsked => {
  async function startBurst() {
    const pair = await startPair(each => [each.onEvent('index', 10), each.onRequest('count', 0)]);
    if (hasAsked) await pair.cluster.outcome(pair.api.send('count', 'before'));
    pair.worker.started.length = 0;
    for (const _ of upTo(600)) void pair.api.emit('index', 'x'.repeat(2_000));
    await pair.cluster.pass(2_500, 50);
    return pair;
  }

  it('starts before a later request', async () => {
    const { cluster, worker, api } = await startBurst();
    await cluster.outcome(api.send('count', 'count'));
    expect(worker.started.indexOf('count')).toBe(600);
  });

  it('is handled although its sender crashes', async () => {
    const { cluster, worker, api } = await startBurst();
    api.crash();
    await cluster.pass(5_000, 50);
    expect(worker.started).toHaveLength(600);
  });

  it('is handled by a listener that stops', async () => {
    const { cluster, worker } = await startBurst();
    await cluster.outcome(worker.server.drain());
    await cluster.outcome(worker.server.close());
    await cluster.outcome(worker.node.close());
    expect(worker.started).toHaveLength(600);
  });
});

async function askDuringBurst(extras) {
  const { cluster, worker, api } = await startPair(each => [
    // Nest makes every handler asynchronous.
    each.server.addHandler('index', async id => each.computeFor(10)(id), true, extras),
    each.onRequest('count', 0),
  ]);
  for (const id of upTo(400)) void api.emit('index', id);
  const replies = [];
  for (const id of upTo(50)) {
    replies.push(api.send('count', id, { timeoutMs: 1_000 }));
    await cluster.pass(100, 50);
  }
  const warnings = () => worker.warnings.filter(line => line.includes('GWYH_REQUEST_OVERLOADED'));
  return { replies: await cluster.outcome(Promise.all(replies)), warnings: warnings() };
}

describe('requests with a timeout of 1 s beside 4 s of events of their sender', () => {
  it('time out, and the warning blames the events', async () => {
    const { replies, warnings } = await askDuringBurst();
    expect(replies).toContain('GwyhTimeoutError');
    expect(warnings).toEqual([
      expect.stringMatching(/"count".*earlier events.*"concurrency: 1" on the handler of those/),
    ]);
  });

  it("are answered if the events' handler has a concurrency", async () => {
    expect(await askDuringBurst({ concurrency: 1 })).toEqual({ replies: upTo(50), warnings: [] });
  });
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
