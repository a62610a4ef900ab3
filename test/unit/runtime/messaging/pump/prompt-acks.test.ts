import { expect, it, onTestFinished } from 'vitest';
import { GwyhCache } from '../../../../../lib/cache/index.js';
import { GwyhNode } from '../../../../../lib/runtime/index.js';
import { VirtualNetwork } from '../../../../../lib/testing/index.js';

it('a listener acknowledges an invalidation after its handlers, and sets no timer for that', async () => {
  const network = new VirtualNetwork();
  const delays = [];
  const schedule = (at, callback) => {
    delays.push(at - network.now());
    return network.schedule(at, callback);
  };
  const overrides = { schedule, afterReactions: callback => network.endOfTurn(callback) };
  const watched = new Proxy(network, { get: (_, key) => overrides[key] ?? network[key]?.bind(network) });
  const logger = { log() {}, warn() {}, error() {} };
  const writer = new GwyhNode({ network, logger, bind: '127.0.0.1:1', peers: [] });
  const listener = new GwyhNode({ network: watched, logger, bind: '127.0.0.1:2', peers: ['127.0.0.1:1'] });
  onTestFinished(() => network.until(Promise.all([writer.close(), listener.close()])));
  const [cache, remote] = [new GwyhCache(writer), new GwyhCache(listener)];
  await network.until(Promise.all([writer.ready(), listener.ready()]));
  network.advance(10_000);
  delays.length = 0;
  for (let i = 0; i < 10; i++) {
    await remote.wrap('key', () => i);
    await cache.invalidate('key');
    network.advance(5);
    expect([remote.has('key'), writer.metrics().unicastQueueBytes]).toEqual([false, 0]);
    network.advance(50);
  }
  expect(delays.filter(ms => ms > 0 && ms < 1)).toEqual([]);
  expect(writer.metrics().unicastRetransmissions).toBe(0);
});
