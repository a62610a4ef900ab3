import { describe, expect, it } from 'vitest';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { addHost, createSwitch, emitLoop, joinAll, upTo } from '../direct/switch.js';
import { testScriptsUnderLoss } from './script-groups-suite.js';

describe.each(['direct', 'gossip', 'group'])('on the %s path', path => {
  async function start(handlerMs: number, server = {}, options = {}) {
    const hosts = createSwitch();
    const emitter = await addHost(hosts, {}, options);
    const handlers = { row: () => (handlerMs > 0 ? hosts.sleep(handlerMs) : undefined), other: null };
    const listener = await addHost(hosts, handlers, { server: { queue: path === 'group' && 'workers', ...server } });
    await joinAll(hosts);
    if (path === 'gossip') alwaysGossip(emitter.node);
    return { hosts, emitter, listener };
  }

  it.each([
    { handlerMs: 40, concurrency: 1, chunk: 1 },
    { handlerMs: 1_500, concurrency: 50, chunk: 1 },
    { handlerMs: 100, concurrency: 1, chunk: 50 },
  ])('an awaited loop that exceeds all buffers loses nothing: %o', async ({ handlerMs, concurrency, chunk }) => {
    const { hosts, emitter, listener } = await start(
      handlerMs,
      { concurrency, maxHandlerBacklogBytes: 2 ** 23 },
      { maxSendQueueBytes: 2 ** 22 },
    );
    void (async () => {
      for (let id = 0; id < 700; id += chunk)
        await Promise.all(upTo(chunk).map(i => emitter.emit('row', id + i, 20_000)));
    })();
    for (let seconds = 0; seconds < 90 && listener.got.length < 700; seconds++) await hosts.pass(1_000, 20);
    expect(listener.ids()).toEqual(upTo(700));
  });

  it('an awaited loop loses nothing if each event takes seconds to transmit', async () => {
    const { hosts, emitter, listener } = await start(0, {}, { maxSendQueueBytes: 2 ** 22 });
    listener.mbit = 1;
    const loop = (async () => {
      for (const id of upTo(30)) await emitter.emit('row', id, 300_000);
    })();
    await Promise.all([loop, hosts.pass(100_000, 200)]);
    expect(listener.ids()).toEqual(upTo(30));
  });

  it('a large event to an idle listener does not wait', async () => {
    const { hosts, emitter } = await start(0);
    for (const bytes of [200_000, 900_000, 900_000])
      await Promise.all([emitter.emit('row', 0, bytes), hosts.pass(1_000, 50)]);
    expect(emitter.longestEmitMs).toBeLessThanOrEqual(50);
    expect(emitter.node.metrics().backpressureMs).toBe(0);
  });

  it('callers that keep coming wait only when the backlog doubles', async () => {
    const { hosts, emitter } = await start(100, { concurrency: 5 });
    for (const id of upTo(3_000)) {
      void emitter.emit('row', id);
      if (id % 10 === 0) await hosts.pass(100, 100);
    }
    expect(emitter.node.metrics().backpressureMs).toBeGreaterThan(900);
    expect(emitter.node.metrics().backpressureMs).toBeLessThan(5_000);
  });

  it('a backlog of one pattern does not keep slowing another', async () => {
    const { hosts, emitter } = await start(1_000, { concurrency: 10 });
    for (const id of upTo(500)) void emitter.emit('row', id);
    await hosts.pass(3_000, 50);
    expect(await emitLoop(hosts, emitter, 'other', 200)).toBeGreaterThan(700);
  });

  it.each([{ zone: 'gwyh-visitor' }, { tags: { 'gwyh-visitor': 'watch' } }])(
    'a slow tool is left behind and told: %o',
    async place => {
      const { hosts, emitter, listener } = await start(0);
      const tool = await addHost(hosts, { row: null }, { ...place, mbit: 0.5 });
      await joinAll(hosts);
      const sent = await emitLoop(hosts, emitter, 'row', 1_000, 300);
      await hosts.pass(10_000, 100);
      expect(sent).toBeGreaterThan(3_900);
      expect([listener.got.length, emitter.warnings]).toEqual([sent, []]);
      expect(tool.warnings).toContainEqual(expect.stringContaining('has stopped waiting for this node'));
    },
  );
});

it.each([16, 17])('a burst to %i listeners delays only the listeners of both events', async size => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const both = await addHost(hosts, { bulk: null, paid: null }, { mbit: 10 });
  for (const _ of upTo(size - 1)) await addHost(hosts, { bulk: null }, { mbit: 10 });
  const other = await addHost(hosts, { paid: null }, { mbit: 10 });
  await joinAll(hosts);
  await Promise.all([emitter.emit('paid', 0), hosts.pass(2_000, 50)]);
  for (let id = 1; id < 400; id++)
    void emitter.emit(id % 100 === 99 ? 'paid' : 'bulk', id, id % 100 === 99 ? 0 : 2_000);
  await hosts.pass(6_000, 50);
  expect([other.ids(), both.ids(), hosts.missed]).toEqual([[0, 99, 199, 299, 399], upTo(400), []]);
  expect(Math.max(...other.got.slice(1).map(({ delayMs }) => delayMs))).toBeLessThan(100);
  expect(both.got.filter(({ sequence }, i) => sequence <= both.got[i - 1]?.sequence)).toEqual([]);
});

it('a tool does not count as the seventeenth listener, or as a handler', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  for (const _ of upTo(16)) await addHost(hosts, { row: null });
  const tool = await addHost(hosts, { '>': null }, { zone: 'gwyh-visitor' });
  await joinAll(hosts);
  await Promise.all([emitter.emit('row', 0), emitter.emit('misspelt', 1), hosts.pass(500, 50)]);
  expect(tool.ids()).toEqual([0, 1]);
  expect(emitter.node.metrics()).toMatchObject({ segmentsSent: 0, eventsUnhandled: 1 });
});

it.each([1, 2, 3])('a joining listener gets every event after its first, seed %i', async seed => {
  const hosts = createSwitch(seed, 5);
  const emitter = await addHost(hosts);
  for (const _ of upTo(17)) await addHost(hosts, { wide: null });
  await joinAll(hosts);
  const newcomer = await addHost(hosts, { wide: null, narrow: null });
  for (const id of upTo(150)) await Promise.all([emitter.emit(id % 2 ? 'narrow' : 'wide', id), hosts.pass(2, 2)]);
  await hosts.pass(3_000, 50);
  expect([newcomer.ids(), newcomer.missed]).toEqual([upTo(150).slice(newcomer.ids()[0]), []]);
});

it('events of several patterns share batches', async () => {
  const hosts = createSwitch();
  const [emitter, listener] = [await addHost(hosts), await addHost(hosts, { 'user.*': null })];
  await joinAll(hosts);
  const costs = [];
  for (const patterns of [1, 2, Infinity]) {
    const before = emitter.node.metrics().bytesSent;
    for (const id of upTo(2_000)) void emitter.emit(`user.${1e6 + (id % patterns)}`, id);
    await hosts.pass(1_000, 50);
    costs.push(emitter.node.metrics().bytesSent - before);
  }
  expect(listener.got).toHaveLength(6_000);
  expect(Math.max(...costs)).toBeLessThan(1.1 * costs[0]);
});

async function startWithoutGroup(absentMs: number) {
  const hosts = createSwitch();
  const addWorker = () => addHost(hosts, { job: null }, { server: { queue: 'workers' } });
  const [witness, worker] = [await addHost(hosts), await addWorker()];
  await joinAll(hosts);
  worker.close();
  await hosts.until(() => false, absentMs / 2);
  // The only member that saw the group is replaced too.
  await addHost(hosts);
  await joinAll(hosts);
  witness.close();
  await hosts.until(() => false, absentMs / 2);
  const emitter = await addHost(hosts);
  for (const id of upTo(5)) void emitter.emit('job', id);
  return { hosts, emitter, addWorker };
}

describe('an emitter that starts while a group has no member', () => {
  it('holds its events for the next member', async () => {
    const { hosts, addWorker } = await startWithoutGroup(2_000);
    await hosts.pass(15_000, 100);
    const worker = await addWorker();
    await joinAll(hosts);
    expect(worker.ids()).toEqual(upTo(5));
  });

  it.each([
    [9, 5],
    [11, 0],
  ])('and closes after an absence of %i minutes counts %i events as lost', async (minutes, lost) => {
    const { hosts, emitter } = await startWithoutGroup(60_000 * minutes);
    emitter.close();
    await hosts.until(() => emitter.isClosed);
    expect(emitter.node.metrics().groupEventsLost).toBe(lost);
  });
});

testScriptsUnderLoss(20);

it('refused events leave nothing in the send queue', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts, {}, { maxSendQueueBytes: 2 ** 20 });
  for (const _ of upTo(17)) await addHost(hosts, { wide: null });
  await joinAll(hosts);
  for (const id of upTo(4_000)) emitter.emit(id % 2 ? 'wide' : 'narrow', id, 3_000).catch(() => undefined);
  expect(emitter.node.metrics().broadcastsRefused).toBeGreaterThan(1_000);
  expect(emitter.node.metrics().broadcastsWaiting).toBeLessThan(500);
});

it('a tool does not hide that no listener got an event', async () => {
  const hosts = createSwitch();
  const [emitter, listener] = [await addHost(hosts), await addHost(hosts, { row: null })];
  await addHost(hosts, { row: null }, { zone: 'gwyh-visitor' });
  await joinAll(hosts);
  listener.crash();
  await Promise.all([emitter.emit('row'), hosts.pass(40_000, 500)]);
  expect(emitter.node.metrics().broadcastsUndelivered).toBe(1);
});

it('a queue group gets the emitted event, whatever an overridden broadcast() sends', async () => {
  const hosts = createSwitch();
  const [emitter, worker] = [
    await addHost(hosts),
    await addHost(hosts, { job: null }, { server: { queue: 'workers' } }),
  ];
  await joinAll(hosts);
  const broadcast = emitter.node.broadcast.bind(emitter.node);
  emitter.node.broadcast = payload => (void broadcast(Buffer.from('audit')), broadcast(payload));
  await Promise.all([emitter.emit('job', 7), hosts.pass(500)]);
  expect([worker.ids(), worker.warnings]).toEqual([[7], []]);
});

it('a listener that is slow only while it starts is not left behind', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  for (const _ of upTo(2)) await addHost(hosts, { row: null });
  await joinAll(hosts);
  await emitter.emit('row');
  const newcomer = await addHost(hosts, { row: null }, { mbit: 0.5 });
  await joinAll(hosts);
  await emitLoop(hosts, emitter, 'row', 4_000, 1_000);
  expect(newcomer.got.length).toBeGreaterThan(100);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(0);
});

it('a long burst leaves none of several equal listeners behind', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  for (const _ of upTo(3)) await addHost(hosts, { row: null }, { mbit: 10 });
  await joinAll(hosts);
  for (const id of upTo(400)) void emitter.emit('row', id, 20_000);
  await hosts.pass(1_500, 50);
  expect(emitter.node.metrics().backpressureMs).toBeGreaterThan(900);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(0);
});
