import { describe, expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';

async function start(second = { a: null }) {
  const hosts = createSwitch();
  const [emitter, first, other] = [
    await addHost(hosts),
    await addHost(hosts, { a: null }),
    await addHost(hosts, second),
  ];
  const bystander = await addHost(hosts, { c: null });
  await joinAll(hosts);
  await emitter.emit('a', 0);
  await hosts.pass(1_000);
  return { hosts, emitter, first, other, bystander };
}

it('without a relay, a listener whose direct path is cut gets its events by gossip, and directly again afterwards', async () => {
  disableRelays();
  const { hosts, emitter, other, bystander } = await start();
  hosts.cut(emitter, other);
  for (let id = 1; id < 40; id++) await Promise.all([emitter.emit('a', id), hosts.pass(1_000, 50)]);
  expect(other.ids()).toEqual(upTo(40));
  expect(Math.max(...other.got.slice(5).map(({ delayMs }) => delayMs))).toBeLessThan(100);
  hosts.network.heal();
  await hosts.pass(5_000, 50);
  const { segmentsReceived } = bystander.node.metrics();
  await Promise.all([emitter.emit('a', 40), hosts.pass(100)]);
  expect([other.ids(), bystander.node.metrics().segmentsReceived]).toEqual([upTo(41), segmentsReceived]);
  expect(hosts.missed).toEqual([]);
});

it('a killed listener costs the others little gossip, and raises missed nowhere', async () => {
  const { hosts, emitter, first, other, bystander } = await start();
  other.crash();
  const { bytesReceived } = bystander.node.metrics();
  for (let id = 1; id < 2_000; id++) {
    void emitter.emit('a', id, 1_000);
    await hosts.pass(20, 20);
  }
  expect([first.ids(), hosts.missed]).toEqual([upTo(2_000), []]);
  expect(bystander.node.metrics().bytesReceived - bytesReceived).toBeLessThan(200_000);
});

async function crash(second) {
  disableRelays();
  const started = await start(second);
  const { hosts, emitter, other } = started;
  hosts.cut(emitter, other);
  await Promise.all([emitter.emit('a', 1), hosts.pass(50)]);
  emitter.crash();
  await hosts.pass(15_000, 50);
  return started;
}

describe('when the emitter crashes after reaching one listener', () => {
  it('a replica gets the event from that listener', async () => {
    const { hosts, other } = await crash({ a: null });
    expect([other.ids(), hosts.missed]).toEqual([[0, 1], []]);
  });

  it('a listener that also handles other patterns raises missed, and nobody else does', async () => {
    const { hosts, emitter, other } = await crash({ a: null, b: null });
    expect(other.missed).toMatchObject([{ reason: 'lost', origin: { id: emitter.node.id }, count: 1 }]);
    expect(hosts.missed).toHaveLength(1);
  });
});

it('a listener that was cut off gets the last events of an emitter that has closed meanwhile', async () => {
  const { hosts, emitter, other } = await start();
  hosts.network.partition([other.host]);
  for (let id = 1; id < 100; id++) await emitter.emit('a', id, 300);
  emitter.close();
  await hosts.pass(8_000, 10);
  hosts.network.heal();
  await hosts.pass(15_000, 50);
  expect([other.ids(), hosts.missed]).toEqual([upTo(100), []]);
});

it('after an emitter was cut off for a minute, only its listeners raise missed', async () => {
  const { hosts, emitter, first, other, bystander } = await start();
  hosts.network.partition([emitter.host]);
  await emitter.emit('a', 1);
  await hosts.pass(60_000, 500);
  hosts.network.heal();
  await hosts.pass(20_000, 100);
  expect([first, other, bystander, emitter].map(({ missed }) => missed.length)).toEqual([1, 1, 0, 0]);
});

it.each([
  ['gets the rest from the farewell', 900, true],
  ['raises missed for what the farewell cannot hold', 3_000, false],
])('a listener that is too slow for a closing emitter %s', async (_, events, isComplete) => {
  const hosts = createSwitch();
  const emitter = await addHost(hosts, {}, { closeTimeoutMs: 500 });
  const slow = await addHost(hosts, { a: null }, { mbit: 2 });
  await addHost(hosts);
  await joinAll(hosts);
  for (let id = 0; id < events; id++) void emitter.emit('a', id, 900);
  emitter.close();
  await hosts.pass(4_000, 10);
  expect(emitter.isClosed).toBe(true);
  await hosts.pass(20_000, 50);
  expect(slow.got.length === events).toBe(isComplete);
  expect(slow.missed.length === 0).toBe(isComplete);
});
