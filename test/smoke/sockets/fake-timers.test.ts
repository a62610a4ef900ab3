import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { InFlight } from '../../../lib/runtime/backlog/in-flight.js';
import { GwyhNode } from '../../../lib/runtime/index.js';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

it('nodes join, deliver and close under fake timers', async () => {
  const options = { bind: '127.0.0.1:0', logger: { log() {}, warn() {}, error() {} } };
  const first = new GwyhNode({ ...options, peers: [] });
  await first.start();
  const second = new GwyhNode({ ...options, peers: [`localhost:${first.address.port}`] });
  await Promise.all([first.ready(), second.ready()]);
  const received = new Promise(resolve => first.onBroadcast(payload => resolve([...payload])));
  await second.broadcast(Uint8Array.of(7));
  expect(await received).toEqual([7]);
  expect(vi.getTimerCount()).toBe(0);
  await Promise.all([first.close(), second.close()]);
});

it('the wait for a stuck handler ends under fake timers', async () => {
  const inFlight = new InFlight();
  inFlight.begin();
  expect(await inFlight.settled(5)).toBe(false);
});

// As with Jest's `fakeTimers.enableGlobally`. The query makes Vitest evaluate the module again.
it('a virtual network runs when it is loaded under fake timers', async () => {
  const { VirtualNetwork } = await import('../../../lib/testing/virtual-network.js?under-fake-timers');
  const network = new VirtualNetwork();
  const later = new Promise(resolve => network.schedule(network.now() + 5_000, () => resolve('done')));
  expect(await network.until(later)).toBe('done');
});
