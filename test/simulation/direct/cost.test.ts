import { expect, it, vi } from 'vitest';
import { Packer } from '../../../lib/engine/peers/packer.js';
import { SendStream } from '../../../lib/engine/unicast/send-stream.js';
import { addHost, createSwitch, joinAll, upTo } from './switch.js';
import { startServices } from './services.js';

it.each([
  ['two replicas', false, { datagrams: 3.5, bytes: 1_300, wakeUps: 1.1 }],
  ['a queue group', true, { datagrams: 3, bytes: 700, wakeUps: 0.8 }],
])('an event of 500 bytes for %s costs few datagrams, bytes and wake-ups', async (_name, isGrouped, limits) => {
  const { measure } = await startServices(6, 2, isGrouped);
  await measure(2_000, 10);
  const spent = await measure(10_000, 10);
  expect(spent.handled).toBe(spent.events * (isGrouped ? 1 : 2));
  for (const [name, limit] of Object.entries(limits))
    expect(spent[name] / spent.events, `${name} per event`).toBeLessThan(limit);
});

it('an acknowledged event of 50 kB leaves no timer to wake its emitter', async () => {
  const { measure } = await startServices(2, 2);
  await measure(2_000, 10, 50_000);
  const { events, handled, wakeUps } = await measure(5_000, 10, 50_000);
  expect(handled).toBe(2 * events);
  expect(wakeUps / events).toBeLessThan(2);
});

it.each([false, true])(
  'a lone event and its ack bypass the outbox and the token bucket (queue group: %s)',
  async isGrouped => {
    const { measure } = await startServices(3, 2, isGrouped);
    await measure(2_000, 10);
    const packs = vi.spyOn(Packer.prototype, 'pack');
    const { datagrams } = await measure(10_000, 10);
    const packed = packs.mock.calls.length;
    packs.mockRestore();
    // Heartbeats remain.
    expect(packed / datagrams).toBeLessThan(0.15);
  },
);

it('a stream of large events reuses its buffers, and frees them when it ends', async () => {
  const hosts = createSwitch();
  const [emitter, listener] = [await addHost(hosts), await addHost(hosts, { row: null })];
  await joinAll(hosts);
  const [writes, joins] = [vi.spyOn(SendStream.prototype, 'write'), vi.spyOn(Buffer, 'concat')];
  const sizes = [];
  const largest = () => Math.max(...writes.mock.contexts.map(({ bufferBytes }) => bufferBytes));
  for (const id of upTo(10))
    sizes.push(await Promise.all([emitter.emit('row', id, 50_000), hosts.pass(200, 50)]).then(largest));
  await hosts.pass(2_000, 50);
  const [idle, copies] = [largest(), joins.mock.results.filter(({ value }) => value.length > 50_000)];
  vi.restoreAllMocks();
  expect([listener.ids(), copies.length]).toEqual([upTo(10), 0]);
  expect(Math.min(...sizes)).toBeGreaterThan(16_384);
  expect(idle).toBeLessThan(16_384);
});
