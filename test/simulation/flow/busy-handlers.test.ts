import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { decodeEvent, GwyhRecordBuilder } from '../../../lib/index.js';
import { createComputingCluster, upTo } from '../../support/nodes/computing-cluster.js';
import { bytes, text } from '../../support/nodes/node-cluster.js';

async function startPair(setUp, options?) {
  const { cluster, start } = createComputingCluster();
  const worker = await start('worker', setUp, options);
  const api = await start('api');
  await cluster.pass(3_000, 50);
  return { cluster, start, worker, api };
}

/** A server that has only drained would warn when the test process exits. */
async function finishStop(cluster, { server }) {
  await cluster.pass(20_000, 100);
  await cluster.outcome(server.close());
}

const keyed = id => new GwyhRecordBuilder(id).setKey('one').build();

const WAYS = {
  events: [worker => worker.onEvent('work', 20), (api, id) => api.emit('work', id)],
  'events with a limit': [worker => worker.onEvent('work', 20, { concurrency: 1 }), (api, id) => api.emit('work', id)],
  'events of one key': [worker => worker.onEvent('work', 20), (api, id) => api.emit('work', keyed(id))],
  'service events': [
    worker => worker.onEvent('work', 20),
    (api, id) => api.client.forService('worker').emit('work', id),
  ],
  jobs: [worker => worker.onEvent('work', 20, { queue: 'workers' }), (api, id) => api.emit('work', id)],
  requests: [worker => worker.onRequest('work', 20), (api, id) => api.send('work', id)],
  broadcasts: [
    worker => worker.node.onBroadcast(payload => worker.computeFor(20)(decodeEvent(payload).data)),
    (api, id) => api.emit('work', id),
  ],
  'one-way messages': [
    worker => worker.node.serve('work', ({ payload }) => void worker.computeFor(20)(Number(text(payload)))),
    (api, id) => api.node.sendTo(api.node.members()[0].id, 'work', bytes(id)),
  ],
  'messages of a channel': [
    worker => worker.node.channel('work').onBroadcast(payload => worker.computeFor(20)(Number(text(payload)))),
    (api, id) => api.node.channel('work').broadcast(bytes(id)),
  ],
};

it.each(Object.keys(WAYS))('an invalidation passes a backlog of %s, which start in order', async way => {
  const [handle, send] = WAYS[way];
  const { cluster, worker, api } = await startPair(handle);
  const [cache, writer] = [worker, api].map(({ node }) => new GwyhCache(node));
  await cluster.pass(1_000, 50);
  await cache.wrap('price', () => 'old');
  for (const id of upTo(100)) void send(api, id);
  await cluster.pass(300);
  const outcome = [];
  void writer.invalidate('price', { confirm: true }).then(() => outcome.push(cache.has('price')));
  await cluster.pass(150);
  expect([outcome, worker.started.length < 30]).toEqual([[false], true]);
  await cluster.pass(2_500);
  expect([worker.started, cluster.complaints]).toEqual([upTo(100), []]);
});

it('events that a limit has held back also yield', async () => {
  let release;
  const isReleased = new Promise(resolve => (release = resolve));
  const { cluster, worker, api } = await startPair(({ server, computeFor }) =>
    server.addHandler('work', id => (id < 0 ? isReleased : computeFor(20)(id)), true, { concurrency: 1 }),
  );
  for (const id of [-1, ...upTo(50)]) void api.emit('work', id);
  await cluster.pass(100);
  release();
  await cluster.pass(100);
  expect(worker.started.length).toBeLessThan(10);
  void api.emit('work', 50);
  await cluster.pass(1_500);
  expect(worker.started).toEqual(upTo(51));
});

it("a sender's events of several patterns start in order, and its request after them", async () => {
  const { cluster, worker, api } = await startPair(({ onEvent, onRequest }) => {
    for (const ms of [0, 3, 9]) onEvent(`takes.${ms}`, ms);
    onRequest('last', 0);
  });
  for (const id of upTo(200)) void api.emit(`takes.${[0, 3, 9][(id * id + (id >> 2)) % 3]}`, id);
  void api.send('last', 200);
  await cluster.pass(2_000);
  expect(worker.started).toEqual(upTo(201));
});

it("another sender's quick events and requests do not wait for a backlog", async () => {
  const { cluster, start, worker, api } = await startPair(({ onEvent, onRequest }) => {
    onEvent('slow', 100);
    onEvent('quick', 0);
    onRequest('ask', 0);
  });
  const other = await start('other');
  await cluster.pass(3_000, 50);
  for (const id of upTo(30)) void api.emit('slow', id);
  await cluster.pass(200);
  for (const _ of upTo(100)) void other.emit('quick', 'quick');
  void other.send('ask', 'quick');
  await cluster.pass(600);
  expect(worker.started.filter(data => data === 'quick')).toHaveLength(101);
});

it.each([
  { ms: 0.25, waits: false },
  { ms: 0.35, waits: true },
])('100 handlers enter the backlog only if they take over 30 ms together: %j', async ({ ms, waits }) => {
  const waiting = [];
  const { cluster, api } = await startPair(({ server, loop }) => {
    const handle = () => {
      waiting.push(server.metrics().eventsWaiting);
      loop.compute(ms);
    };
    server.addHandler('work', handle, true);
  });
  for (const id of upTo(100)) void api.emit('work', id);
  await cluster.pass(200);
  expect([waiting.length, Math.max(...waiting) > 0]).toEqual([100, waits]);
});

it('waiting events show in the statistics of their pattern, and raise missed after 4 s', async () => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 100));
  for (const id of upTo(60)) void api.emit('work', id);
  await cluster.pass(3_500, 50);
  const { backlog } = worker.node.statistics().patterns.find(({ pattern }) => pattern === 'work');
  expect([backlog, worker.missed]).toEqual([60 - worker.started.length, []]);
  await cluster.pass(3_000, 50);
  expect([worker.started, worker.missed.map(({ reason }) => reason)]).toEqual([upTo(60), ['delayed']]);
});

it.each(['events', 'broadcasts', 'messages of a channel'])(
  'a backlog of %s slows a loop that awaits them',
  async way => {
    const [handle, send] = WAYS[way];
    const { cluster, worker, api } = await startPair(handle);
    let sent = 0;
    void (async () => {
      for (; sent < 1_000; await cluster.sleep(5)) await send(api, sent++);
    })();
    await cluster.pass(5_000);
    expect(sent - worker.started.length).toBeLessThan(150);
  },
);

it("a backlog of a node's own events slows its loop too", async () => {
  const { cluster, worker } = await startPair(({ onEvent }) => onEvent('work', 1), { deliverToSelf: true });
  let sent = 0;
  void (async () => {
    for (const _ of upTo(50))
      await Promise.all([cluster.sleep(1), ...upTo(100).map(() => worker.emit('work', sent++))]);
  })();
  await cluster.pass(1_000);
  expect(worker.started.length).toBeGreaterThan(500);
  // About a second of work, as at any listener.
  expect(sent - worker.started.length).toBeLessThan(1_200);
});

it('handlers get as much time as the rest of a busy process', async () => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 10));
  const serveHttp = () => {
    worker.loop.compute(300);
    worker.loop.run(serveHttp);
  };
  worker.loop.run(serveHttp);
  for (const id of upTo(100)) void api.emit('work', id);
  await cluster.pass(3_500, 50);
  expect(worker.started).toHaveLength(100);
});

const work = ({ onEvent }) => onEvent('job', 30, { queue: 'workers' });

describe('a backlog of jobs', () => {
  it('moves to a worker that is added', async () => {
    const { cluster, start, worker, api } = await startPair(work);
    for (const id of upTo(200)) void api.emit('job', id);
    await cluster.pass(500);
    const added = await start('worker', work);
    await cluster.pass(5_000, 10);
    expect([...worker.started, ...added.started].toSorted((a, b) => a - b)).toEqual(upTo(200));
    expect(added.started.length).toBeGreaterThan(50);
  });

  it('goes to another worker within the grace period of a stop', async () => {
    const { cluster, start, worker, api } = await startPair(work, { server: { gracePeriodMs: 400 } });
    for (const id of upTo(100)) void api.emit('job', id);
    await cluster.pass(100);
    const closing = worker.server.close();
    const added = await start('worker', work);
    await cluster.outcome(closing);
    await cluster.pass(4_000, 10);
    expect([...worker.started, ...added.started].toSorted((a, b) => a - b)).toEqual(upTo(100));
    expect(added.started.length).toBeGreaterThan(25);
  });
});

it.each(Object.keys(WAYS))('a backlog of %s is finished at a stop, although it outlasts the timeouts', async way => {
  const [handle, send] = WAYS[way];
  const { cluster, worker, api } = await startPair(handle, { closeTimeoutMs: 100, server: { gracePeriodMs: 0 } });
  for (const id of upTo(50)) void send(api, id);
  await cluster.pass(100);
  await cluster.outcome(worker.server.close().then(() => worker.node.close()));
  expect(worker.started).toEqual(upTo(50));
});

it.each(['events', 'one-way messages'])('a backlog of %s is finished before the shutdown hooks run', async way => {
  const [handle, send] = WAYS[way];
  const { cluster, worker, api } = await startPair(handle);
  for (const id of upTo(50)) void send(api, id);
  await cluster.pass(100);
  await cluster.outcome(worker.server.drain());
  expect(worker.started).toEqual(upTo(50));
  await finishStop(cluster, worker);
});

it('a backlog of events is finished if the node is closed before its server', async () => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 20));
  for (const id of upTo(50)) void api.emit('work', id);
  await cluster.pass(100);
  await cluster.outcome(worker.node.close());
  expect(worker.started).toEqual(upTo(50));
});

it('a closed node starts no events that concurrency has held back', async () => {
  const { cluster, worker, api } = await startPair(({ server, computeFor }) =>
    server.addHandler('work', id => [computeFor(0)(id), cluster.sleep(1_000)][1], true, { concurrency: 1 }),
  );
  for (const id of upTo(5)) void api.emit('work', id);
  await cluster.pass(100);
  await cluster.outcome(worker.node.close());
  await cluster.pass(3_000, 50);
  expect(worker.started).toEqual([0]);
});

it('a stop does not wait for a backlog that concurrency holds back too', async () => {
  const { cluster, worker, api } = await startPair(({ server, computeFor }) =>
    server.addHandler('work', id => [computeFor(40)(id), cluster.sleep(200)][1], true, { concurrency: 10 }),
  );
  for (const id of upTo(100)) void api.emit('work', id);
  await cluster.pass(100);
  await cluster.outcome(worker.server.drain());
  expect(worker.started.length).toBeLessThan(10);
  await finishStop(cluster, worker);
});

it("a stop waits for a handler without a limit, although its events are behind a limited one's", async () => {
  const { cluster, worker, api } = await startPair(({ server, onEvent }) => {
    onEvent('work', 40);
    server.addHandler('query', () => cluster.sleep(3_000), true, { concurrency: 10 });
  });
  for (const id of upTo(50)) for (const pattern of ['query', 'work']) void api.emit(pattern, id);
  await cluster.pass(100);
  await cluster.outcome(worker.server.drain());
  expect(worker.started).toEqual(upTo(50));
  await finishStop(cluster, worker);
});

it('a stop waits for a backlog that stays below its concurrency', async () => {
  const { cluster, worker, api } = await startPair(({ server, computeFor }) =>
    server.addHandler('work', id => [computeFor(40)(id), cluster.sleep(200)][1], true, { concurrency: 60 }),
  );
  // A backlog that has ended does not count.
  for (const id of upTo(30)) void api.emit('work', id);
  await cluster.pass(2_000, 50);
  worker.started.length = 0;
  for (const id of upTo(50)) void api.emit('work', id);
  await cluster.pass(100);
  await cluster.outcome(worker.server.drain());
  expect(worker.started).toEqual(upTo(50));
  await finishStop(cluster, worker);
});

it.each(['events', 'broadcasts', 'messages of a channel', 'one-way messages'])(
  "left comes after the member's %s",
  async way => {
    const [handle, send] = WAYS[way];
    const { cluster, worker, api } = await startPair(handle);
    worker.node.on('left', () => worker.started.push('left'));
    for (const id of upTo(50)) void send(api, id);
    await cluster.pass(20);
    await cluster.outcome(api.node.close());
    await cluster.pass(2_000);
    expect(worker.started).toEqual([...upTo(50), 'left']);
  },
);

it("left waits for the member's events and channel messages, but not for another sender's", async () => {
  const ways = [WAYS.events, WAYS['messages of a channel']];
  const { cluster, start, worker, api } = await startPair(each => ways.forEach(([handle]) => handle(each)));
  const other = await start('other');
  await cluster.pass(3_000, 50);
  worker.node.on('left', () => worker.started.push('left'));
  for (const id of upTo(40)) void ways[id < 10 ? 0 : 1][1](api, id);
  for (const _ of upTo(100)) void other.emit('work', 'other');
  await cluster.pass(20);
  await cluster.outcome(api.node.close());
  await cluster.pass(3_500, 50);
  const own = worker.started.filter(data => data !== 'other');
  expect([own.indexOf('left'), worker.started.at(-1)]).toEqual([40, 'other']);
});

it("a confirmed invalidation excuses a member that has left, although the member's events still wait", async () => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 20));
  const [writer] = [worker, api].map(({ node }) => new GwyhCache(node));
  await cluster.pass(1_000, 50);
  for (const id of upTo(150)) void api.emit('work', id);
  await cluster.pass(20);
  const closing = api.node.close();
  const errors = [];
  for (const _ of upTo(200)) {
    writer.invalidate('price', { confirm: true }).catch(error => errors.push(error.message));
    await cluster.pass(5);
  }
  await cluster.outcome(closing);
  await cluster.pass(6_000, 50);
  expect(errors).toEqual([]);
});

it("new tags do not overtake a change of state that waits behind the member's events", async () => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 20));
  const seen = [];
  for (const event of ['up', 'tags']) worker.node.on(event, ({ tags }) => seen.push([event, tags.role]));
  for (const id of upTo(100)) void api.emit('work', id);
  await cluster.pass(100);
  const { running } = worker.node;
  running.memberChanged({ type: 'up', member: running.engine.member(api.node.id) });
  api.node.setTags({ role: 'leader' });
  await cluster.pass(3_000);
  expect(seen).toEqual([
    ['up', undefined],
    ['tags', 'leader'],
  ]);
});

it.each([
  { reason: 'lost', last: 'missed', times: 2 },
  { reason: 'delayed', last: 99, times: 1 },
])('missed is repeated after the events from before a gap, without a second flush: %j', async row => {
  const { cluster, worker, api } = await startPair(({ onEvent }) => onEvent('work', 20));
  // An earlier loss has no bearing on the next.
  worker.node.parts.missed.add({ reason: 'lost' }, undefined);
  await cluster.pass(1_500, 50);
  const flushes = [];
  worker.node.on('missed', () => worker.started.push('missed'));
  worker.node.channel('cache', { onMissed: info => flushes.push(info) });
  for (const id of upTo(100)) void api.emit('work', id);
  await cluster.pass(100);
  worker.node.parts.missed.add({ reason: row.reason }, undefined);
  await cluster.pass(5_000);
  const times = worker.started.filter(data => data === 'missed').length;
  expect([worker.started.at(-1), times, flushes.length]).toEqual([row.last, row.times, 1]);
});

it('onMissed of a channel is called again after the messages from before the loss', async () => {
  const { cluster, worker, api } = await startPair(({ node, started, computeFor }) =>
    node.channel('work', { onMissed: () => started.push('missed') }).onBroadcast(() => computeFor(20)('message')),
  );
  for (const _ of upTo(50)) void api.node.channel('work').broadcast(bytes());
  await cluster.pass(100);
  worker.node.parts.missed.add({ reason: 'lost' }, undefined);
  await cluster.pass(1_500);
  const places = worker.started.flatMap((each, index) => (each === 'missed' ? index : []));
  expect(places).toEqual([expect.toSatisfy(index => index < 30), 51]);
});
