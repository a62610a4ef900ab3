import { expect, it } from 'vitest';
import { AccessLinks } from '../../programs/simulator/load/access-links.js';
import { startCluster } from '../../support/engine/virtual-cluster.js';

const BYTES = 300_000;

/** Ten engines on 100 Mbit/s. `taker` is the link that gets the origin's first plain offer. */
function start() {
  const mbits = Array(10).fill(100);
  const paths = new AccessLinks({ mbits, bufferMs: 50, latencyMs: 0.25, loss: 0, seed: 1 });
  const cluster = startCluster(mbits.length, { seed: 1, paths, checkEvery: 0 });
  cluster.advance(10_000);
  const [origin, ...others] = cluster.nodes;
  const [nearest] = origin.engine.links.toSorted((a, b) => a.roundTrip.smoothedMs - b.roundTrip.smoothedMs);
  const taker = others.find(({ id }) => id === nearest.id);
  const slowDown = () => void (mbits[cluster.nodes.indexOf(taker)] = 0.5);

  /** Checks that all but the taker have the messages within a second. Returns the copies that the origin uploaded. */
  function upload(messages: number): number {
    const before = origin.engine.metrics().bytesSent;
    for (let i = 0; i < messages; i++) expect(origin.broadcast(new Uint8Array(BYTES))).toBe('accepted');
    cluster.advance(1_000);
    expect(others.filter(node => node !== taker).map(({ arrivals }) => arrivals.length)).toEqual(
      Array(8).fill(messages),
    );
    return (origin.engine.metrics().bytesSent - before) / (messages * BYTES);
  }
  return { taker, slowDown, upload };
}

it.each([1, 3])('an origin uploads %i large messages about twice each', messages => {
  expect(start().upload(messages)).toBeLessThan(2.5);
});

it('a dead first taker does not stall a large message', () => {
  const { taker, upload } = start();
  taker.kill();
  expect(upload(1)).toBeLessThan(2.5);
});

it('a slow first taker does not stall a large message', () => {
  const { slowDown, upload } = start();
  slowDown();
  expect(upload(1)).toBeLessThan(2.5);
});

it.each([1, 2, 3])('large messages leave one of the eager peers that small ones chose, seed %i', seed => {
  const cluster = startCluster(12, { seed, checkEvery: 0, conditions: { latencyMs: 5, jitterMs: 2, loss: 0.05 } });
  const total = name => cluster.nodes.reduce((sum, { engine }) => sum + engine.metrics()[name], 0);
  const send = (count, bytes, pauseMs) => {
    for (let i = 0; i < count; i++) {
      cluster.nodes[0].broadcast(new Uint8Array(bytes));
      cluster.advance(pauseMs);
    }
  };
  cluster.advance(12_000);
  send(100, 100, 20);
  const [duplicates, received] = [total('segmentsDuplicate'), total('segmentsReceived')];
  send(40, 20_000, 100);
  expect((total('segmentsDuplicate') - duplicates) / (total('segmentsReceived') - received)).toBeLessThan(0.04);
});
