import { describe, expect, it } from 'vitest';
import { startCluster, type VirtualCluster } from '../../../support/engine/virtual-cluster.js';

const EVENTS = 5_000;
const EVENT_BYTES = 100;

function idleLan(size: number, seed: number, loss = 0) {
  const cluster = startCluster(size, { seed, checkEvery: 0, conditions: { latencyMs: 0.25, jitterMs: 0.025, loss } });
  cluster.advance(20_000);
  return cluster;
}

/** Sends from the first node as fast as it accepts, and checks that all others receive each event once. */
function burst({ network, nodes: [origin, ...others] }: VirtualCluster) {
  let bytes = 0;
  network.onDatagram = (_from, _to, datagram) => void (bytes += datagram.length);
  const begunAt = network.now();
  let sent = 0;
  while (others.some(node => node.arrivals.length < EVENTS) && network.now() - begunAt < 10_000) {
    while (sent < EVENTS && origin.broadcast(new Uint8Array(EVENT_BYTES)) === 'accepted') sent++;
    network.advance(0.25);
  }
  const ms = network.now() - begunAt;
  network.advance(500);
  expect(others.map(node => node.arrivals.length)).toEqual(others.map(() => EVENTS));
  return { ms, cost: bytes / (others.length * EVENTS * EVENT_BYTES) };
}

describe('a burst after idle on a LAN', () => {
  it.each(Array.from({ length: 18 }, (_, i) => i + 3))('is fast and not flooded among %i nodes', size => {
    const { ms, cost } = burst(idleLan(size, 1));
    expect(ms).toBeLessThanOrEqual(30);
    expect(cost).toBeLessThanOrEqual(1.6);
  });

  it.each([1, 2, 3])('arrives despite loss: seed %i', seed => {
    expect(burst(idleLan(12, seed, 0.05)).ms).toBeLessThan(2_000);
  });

  it.each([1, 2, 3])('is completed by the other nodes when a link fails in the middle: seed %i', seed => {
    const { network, nodes } = idleLan(4, seed);
    const [origin, ...others] = nodes;
    for (let i = 0; i < 500; i++) origin.broadcast(new Uint8Array(EVENT_BYTES));
    network.advance(0.8);
    network.block(origin.endpoint, others[0].endpoint);
    network.advance(1);
    expect(others[0].arrivals.length).toBeLessThan(500);
    network.advance(1_000);
    expect(others.map(node => node.arrivals.length)).toEqual([500, 500, 500]);
  });

  it('costs little more than its payload', () => {
    expect(burst(idleLan(3, 1)).cost).toBeLessThan(1.2);
  });
});
