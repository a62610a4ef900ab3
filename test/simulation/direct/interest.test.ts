import { describe, expect, it } from 'vitest';
import { createDeployment, emitEvents, listenTo, startInstances } from '../../support/nodes/deployment.js';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';

const segmentsOf = hosts => hosts.instances.reduce((sum, { node }) => sum + node.metrics().segmentsReceived, 0);
const delivered = ({ node }) => node.metrics().broadcastsDelivered;

describe('an event', () => {
  it('goes only to the members that handle it, once each, without gossip', async () => {
    const hosts = createSwitch();
    const emitter = await addHost(hosts);
    const exact = await addHost(hosts, { 'order.paid': null });
    const overlapping = await addHost(hosts, { 'order.*': null, 'order.>': null });
    const deserializing = await addHost(hosts, {}, { server: { deserializer: { deserialize: packet => packet } } });
    const raw = await addHost(hosts);
    raw.node.onBroadcast(() => undefined);
    const bystander = await addHost(hosts, { 'user.created': null });
    await joinAll(hosts);
    await emitter.emit('order.paid');
    await emitter.emit('order.created');
    await hosts.pass(100);
    expect([exact, overlapping, deserializing, raw, bystander].map(delivered)).toEqual([1, 2, 2, 2, 0]);
    expect(segmentsOf(hosts)).toBe(0);
  });

  it('is routed by the pattern that a serializer gives it', async () => {
    const hosts = createSwitch();
    const [emitter, listener] = [await addHost(hosts), await addHost(hosts, { 'v2.paid': null })];
    await joinAll(hosts);
    const { constructor: Client } = emitter.client;
    const serializer = { serialize: packet => ({ ...packet, pattern: `v2.${packet.pattern}` }) };
    new Client(emitter.node, { serializer }).emit('paid', { id: 7 });
    await hosts.pass(100);
    expect(listener.ids()).toEqual([7]);
  });

  it('that nobody handles is counted at its emitter, and fails if it is meant for a request handler', async () => {
    const hosts = createSwitch();
    const emitter = await addHost(hosts, { own: null }, { service: 'shop' });
    const other = await addHost(hosts, { 'order.paid': null }, { service: 'orders' });
    internalsOf(other.node).serveReserved('cart.get', () => undefined, { namespace: 'nest' });
    await joinAll(hosts);
    for (const pattern of ['order.paid', 'own', 'order.payed']) await emitter.emit(pattern);
    await expect(emitter.emit('cart.get')).rejects.toThrow(/"cart.get".*@MessagePattern/);
    expect(emitter.node.metrics().eventsUnhandled).toBe(1);
  });

  it('is gossiped while a member without a known interest may want it', async () => {
    const hosts = createSwitch();
    const emitter = await addHost(hosts);
    const unknown = await addHost(hosts, { a: null }, { isGossipOnly: true });
    await joinAll(hosts);
    await emitter.emit('a');
    await hosts.pass(100);
    expect([unknown.ids(), segmentsOf(hosts)]).toEqual([[0], 1]);
  });

  it('that is too large for one listener is reported there, and only there', async () => {
    const hosts = createSwitch();
    const emitter = await addHost(hosts);
    const [large, small] = [
      await addHost(hosts, { a: null }),
      await addHost(hosts, { a: null }, { maxMessageBytes: 2_048 }),
    ];
    const bystander = await addHost(hosts, {}, { maxMessageBytes: 2_048 });
    await joinAll(hosts);
    await Promise.all([emitter.emit('a', 0, 500_000), emitter.emit('a', 1), hosts.pass(3_000)]);
    expect([large.ids(), small.ids(), bystander.missed]).toEqual([[0, 1], [1], []]);
    expect(small.missed).toMatchObject([{ reason: 'too_large', count: 1 }]);
  });
});

it('a channel reaches only the members that listen on it, from the moment that they do', async () => {
  const hosts = createSwitch();
  const [emitter, listener, bystander] = [await addHost(hosts), await addHost(hosts), await addHost(hosts)];
  await joinAll(hosts);
  const channel = emitter.node.channel('chat');
  const received = [];
  await channel.broadcast(Uint8Array.of(0));
  await hosts.pass(100);
  listener.node.channel('chat').onBroadcast(payload => received.push(payload[0]));
  await channel.broadcast(Uint8Array.of(1));
  await hosts.pass(100);
  await channel.broadcast(Uint8Array.of(2));
  await hosts.pass(100);
  expect([received, delivered(bystander)]).toEqual([[1, 2], 0]);
});

it('a member that listens to a channel again gets what is sent from then on, and nothing from the pause', async () => {
  const hosts = createSwitch();
  const [emitter, listener] = [await addHost(hosts), await addHost(hosts)];
  const received = [];
  const listen = () => listener.node.channel('chat').onBroadcast(payload => received.push(payload[0]));
  const send = async id => {
    await emitter.node.channel('chat').broadcast(Uint8Array.of(id));
    await hosts.pass(1_000);
  };
  const stop = listen();
  await joinAll(hosts);
  await send(0);
  stop();
  await send(1);
  await send(2);
  listen();
  await send(3);
  await send(4);
  expect(received).toEqual([0, 3, 4]);
});

it('a listener that adds a pattern gets its events from then on, in order with the others', async () => {
  const deployment = createDeployment(1, { latencyMs: 10 }, { patterns: ['p1'] });
  const [origin, listener] = await startInstances(deployment, 2);
  await deployment.pass(2_000);
  emitEvents(deployment, origin, 1, 40, undefined, 'p2');
  await deployment.pass(100);
  listenTo(listener, ['p1', 'p2']);
  for (const pattern of ['p2', 'p1', 'p2', 'p1']) emitEvents(deployment, origin, 1, 40, undefined, pattern);
  await deployment.pass(1_000);
  expect([listener.handled.map(({ number }) => number), listener.missed]).toEqual([[1, 2, 3, 4], []]);
});

it('direct and gossiped events arrive in order, with ascending sequences, also behind a slow link', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const listeners = [
    await addHost(hosts, { many: null, few: null }),
    await addHost(hosts, { many: null, few: null }, { mbit: 2 }),
  ];
  for (let i = 0; i < 16; i++) await addHost(hosts, { many: null });
  await joinAll(hosts);
  for (const id of upTo(60)) void emitter.emit(id % 3 === 0 ? 'many' : 'few', id, id % 3 === 1 ? 10_000 : 0);
  await hosts.pass(5_000, 50);
  expect(segmentsOf(hosts)).toBeGreaterThan(0);
  for (const { ids, got, missed } of listeners) {
    expect([ids(), missed]).toEqual([upTo(60), []]);
    expect(got.map(({ sequence }) => sequence)).toEqual(listeners[0].got.map(({ sequence }) => sequence));
    expect(got.every(({ sequence }, i) => i === 0 || sequence > got[i - 1].sequence)).toBe(true);
  }
});

it.each([
  ['small', 0, false],
  ['large', 300_000, false],
  ['gossiped', 5_000, true],
])('a request does not overtake the %s event before it', async (_name, bytes, isGossiped) => {
  const hosts = createSwitch();
  const [caller, service] = [await addHost(hosts), await addHost(hosts, { add: null })];
  service.node.serve('count', () => Uint8Array.of(service.got.length));
  await addHost(hosts, {}, { isGossipOnly: isGossiped });
  await joinAll(hosts);
  const counts = [];
  for (const id of upTo(5)) {
    void caller.emit('add', id, bytes);
    void caller.node.request('count', new Uint8Array()).then(({ payload }) => counts.push(payload[0]));
    await hosts.pass(500);
  }
  expect(counts).toEqual([1, 2, 3, 4, 5]);
  expect(segmentsOf(hosts) > 0).toBe(isGossiped);
});

it.each([1, 2, 3, 4, 5])('members that start together send directly within 50 ms of meeting, seed %i', async seed => {
  const hosts = createSwitch(seed);
  const all = [];
  for (let i = 0; i < 12; i++) all.push(await addHost(hosts, { [`to.${i % 6}`]: null }));
  await hosts.until(() => hosts.isWhole);
  const gossipedIn = async ms => {
    const before = all.map(({ node }) => node.metrics().segmentsReceived);
    for (let at = 0; at < ms; at += 50) {
      for (const [i, host] of all.entries()) void host.emit(`to.${(i + 1) % 6}`);
      await hosts.pass(50);
    }
    return all.reduce((sum, { node }, i) => sum + node.metrics().segmentsReceived - before[i], 0);
  };
  await hosts.pass(50);
  expect(await gossipedIn(500)).toBe(0);
});

it('a newcomer that stalls before it is ready makes nobody gossip, and gets its events afterwards', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const listener = await addHost(hosts, { event: null });
  await joinAll(hosts);
  await emitter.emit('event', 0);
  const newcomer = await addHost(hosts, { event: null });
  while (emitter.node.members().length < 2) await hosts.pass(0.1, 0.1);
  expect(newcomer.node.isReady).toBe(false);
  newcomer.stall();
  await emitter.emit('event', 1);
  await hosts.pass(1_000);
  expect(listener.ids()).toEqual([0, 1]);
  newcomer.resume();
  while (!newcomer.node.isReady) await hosts.pass(0.1, 0.1);
  await emitter.emit('event', 2);
  await hosts.pass(1_000);
  expect(newcomer.ids()).toEqual([2]);
  expect(segmentsOf(hosts)).toBe(0);
});

it('an emit that waits for direct events held behind a gossiped one resumes when they are delivered', async () => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts);
  const listeners = [];
  for (let i = 0; i < 5; i++) listeners.push(await addHost(hosts, { event: null }, { mbit: 100 }));
  await joinAll(hosts);
  await emitter.emit('event', 0, 900_000);
  void (async () => {
    for (let id = 1; id < 200; id++) await emitter.emit('event', id, 500);
  })();
  await hosts.pass(3_000, 1);
  for (const listener of listeners) expect(listener.ids()).toEqual(upTo(200));
  const heldMs = Math.max(...listeners.map(({ got }) => got[0].delayMs));
  expect(emitter.longestEmitMs).toBeLessThan(heldMs + 50);
});
