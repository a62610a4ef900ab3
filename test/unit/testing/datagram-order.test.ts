import { describe, expect, it } from 'vitest';
import { Hosts } from '../../../lib/testing/host.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';

const a = { address: '10.0.0.1', port: 1 };
const b = { address: '10.0.0.2', port: 1 };

/** A datagram takes a millisecond per byte. */
function createNetwork() {
  const network = new VirtualNetwork({
    paths: { arrival: (_from, _to, bytes, now) => now + bytes, received: (_host, _bytes, now) => now },
  });
  const arrivals = [];
  for (const to of [a, b])
    network.listen(to, (from, [content]) => arrivals.push({ from, to, content, at: network.now() }));
  const send = (ms, content, from = a, to = b) => network.send(from, to, new Uint8Array(ms).fill(content));
  return { network, arrivals, send };
}

describe('datagrams', () => {
  it('arrive by time, and those of one instant in the order of sending', () => {
    const { network, arrivals, send } = createNetwork();
    [5, 3, 5, 1, 3, 5].forEach((ms, content) => send(ms, content));
    network.advance(5);
    expect(arrivals.map(({ content }) => content)).toEqual([3, 1, 4, 0, 2, 5]);
  });

  it('keep their sender and receiver', () => {
    const { network, arrivals, send } = createNetwork();
    send(2, 7);
    send(1, 8, b, a);
    network.advance(2);
    expect(arrivals).toEqual([
      { from: b, to: a, content: 8, at: 1 },
      { from: a, to: b, content: 7, at: 2 },
    ]);
  });

  it('arrive on time with thousands in flight', () => {
    const { network, arrivals, send } = createNetwork();
    const random = new SeededRandom(3);
    for (let i = 0; i < 20_000; i++) {
      const ms = 1 + random.below(50);
      send(ms, network.now() + ms);
      if (i % 1_000 === 0) network.advance(1);
    }
    expect(arrivals.length).toBeLessThan(10_000);
    network.advance(50);
    expect(arrivals.filter(({ at, content }) => at === content)).toHaveLength(20_000);
  });
});

describe('hosts', () => {
  it('are the same for the same object and for another with the same endpoint', () => {
    const hosts = new Hosts();
    const endpoint = { address: '10.0.0.1', port: 5 };
    const host = hosts.of(endpoint);
    expect(hosts.of(endpoint)).toBe(host);
    expect(hosts.of({ ...endpoint })).toBe(host);
    expect(hosts.of({ ...endpoint, port: 6 })).not.toBe(host);
  });

  it('are numbered in the order in which they are first seen', () => {
    const hosts = new Hosts();
    const numbers = [1, 2, 1, 3].map(port => hosts.of({ address: '::1', port }).number);
    expect(numbers).toEqual([0, 1, 0, 2]);
  });
});
