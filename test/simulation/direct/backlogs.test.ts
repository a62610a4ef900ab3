import { expect, it } from 'vitest';
import { addHost, createSwitch, emitLoop, joinAll, upTo } from './switch.js';

const problemsOf = ({ warnings }) => warnings.filter(line => !line.startsWith('Backpressure delays'));

async function start(limits: { mbit?: number; handlerMs?: number }[], options = {}) {
  const hosts = createSwitch();
  const emitter = await addHost(hosts, {}, options);
  const listeners = [];
  for (const { mbit, handlerMs } of limits) {
    const row = handlerMs === undefined ? null : () => hosts.sleep(handlerMs);
    listeners.push(await addHost(hosts, { row }, { mbit, service: 'search', server: { concurrency: 10 } }));
  }
  await joinAll(hosts);
  return { hosts, emitter, listeners };
}

it.each([
  ['a third of the link rate', [{ mbit: 6 }, { mbit: 6 }, { mbit: 2 }], 1_500],
  ['a quarter of the link rate', [{ mbit: 8 }, { mbit: 2 }], 1_500],
  ['a third of the handler rate', [{ handlerMs: 20 }, { handlerMs: 20 }, { handlerMs: 60 }], 1_200],
  ['slow handlers, and no other listener', [{ handlerMs: 50 }], 1_200],
])('an awaited loop follows a listener with %s, and loses nothing', async (_name, limits, minSent) => {
  const { hosts, emitter, listeners } = await start(limits);
  const sent = await emitLoop(hosts, emitter, 'row', 8_000, 1_000);
  await hosts.pass(2_500);
  for (const listener of listeners) expect([listener.ids(), problemsOf(listener)]).toEqual([upTo(sent), []]);
  expect(sent).toBeGreaterThan(minSent);
  expect(emitter.warnings).toEqual([expect.stringMatching(/^Backpressure delays emits of "row" for "search" on /)]);
  expect(emitter.node.metrics().backpressureMs).toBeGreaterThan(4_000);
});

it.each([
  ['link', [{ mbit: 6 }, { mbit: 6 }, { mbit: 0.3 }]],
  ['handler', [{ handlerMs: 20 }, { handlerMs: 20 }, { handlerMs: 400 }]],
])('a listener with a twentieth of the %s rate is left behind once, and told', async (_name, limits) => {
  const { hosts, emitter, listeners } = await start(limits, { maxSendQueueBytes: 2 ** 22 });
  const sent = await emitLoop(hosts, emitter, 'row', 20_000, 1_000);
  await hosts.pass(2_000);
  expect(sent).toBeGreaterThan(7_500);
  for (const { ids, missed } of listeners.slice(0, 2)) expect([ids(), missed]).toEqual([upTo(sent), []]);
  expect(emitter.node.metrics().listenersLeftBehind).toBe(1);
  expect(listeners[2].missed.length).toBeGreaterThan(0);
  expect(listeners[2].warnings).toContainEqual(expect.stringContaining('has stopped waiting for this node'));
});

it('callers that do not await each other stop waiting for a listener that finishes nothing', async () => {
  const { hosts, emitter } = await start([{ handlerMs: 1e6 }]);
  for (let id = 0; id < 6_000; id++) {
    void emitter.emit('row', id);
    await hosts.pass(5);
  }
  expect(emitter.longestEmitMs).toBeLessThan(1_010);
  expect(emitter.node.metrics().backpressureMs).toBeLessThan(4_000);
});

it('a burst of 100,000 events that nobody awaits arrives whole', async () => {
  const { hosts, emitter, listeners } = await start([{}, { mbit: 300 }]);
  for (let id = 0; id < 100_000; id++) emitter.client.emit('row', { id, text: 'x'.repeat(270) });
  await hosts.pass(5_000, 50);
  expect(listeners.map(({ got, missed }) => [got.length, missed.length])).toEqual([
    [100_000, 0],
    [100_000, 0],
  ]);
});

it('a full backlog refuses the events of its listener, and not those of other services', async () => {
  const { hosts, emitter, listeners } = await start([{ mbit: 10 }], { maxSendQueueBytes: 2 ** 20 });
  const other = await addHost(hosts, { paid: null });
  await joinAll(hosts);
  const outcomes = Promise.allSettled(upTo(1_500).map(id => emitter.emit('row', id, 1_000)));
  await Promise.all([emitter.emit('paid'), hosts.pass(5_000)]);
  const accepted = (await outcomes).flatMap(({ status }, id) => (status === 'fulfilled' ? [id] : []));
  expect(accepted.length).toBeLessThan(1_000);
  expect([listeners[0].ids(), other.ids()]).toEqual([accepted, [0]]);
  expect(emitter.node.metrics().broadcastsRefused).toBe(1_500 - accepted.length);
});

const textOf = id => String(id).repeat(40);

it('events stay intact while a small log reuses the memory of batches, and a listener is cut off for a while', async () => {
  const { hosts, emitter, listeners } = await start([{}, { mbit: 20 }], {
    maxMessageBytes: 16_384,
    repairCache: { maxBytes: 65_536 },
  });
  for (let id = 0; id < 12_000; id++) {
    emitter.client.emit('row', { id, text: textOf(id) });
    if (id === 3_000) hosts.cut(emitter, listeners[1]);
    if (id === 9_000) hosts.network.heal();
    if (id % 100 === 99) await hosts.pass(50);
  }
  await hosts.pass(10_000, 50);
  for (const { got, ids, node } of listeners) {
    expect(ids()).toEqual(upTo(12_000));
    expect(got.filter(({ id, text }) => text !== textOf(id))).toEqual([]);
    expect(node.metrics()['drop.malformed'] ?? 0).toBe(0);
  }
});
