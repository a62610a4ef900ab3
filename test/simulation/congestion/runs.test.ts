import { describe, expect, it, onTestFinished } from 'vitest';
import { MAX_PAUSE_MS } from '../../../lib/engine/congestion/run-limit.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { simulateOffload } from '../../support/nodes/offload.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { narrow } from './narrow-path-cluster.js';

async function startCluster({
  offload = true,
  size = 2,
  loss = 0,
  seed = 1,
  mtu = 1_472,
  way = 'unicast',
  latencyMs = 1,
} = {}) {
  const cluster = new NodeCluster(seed, { conditions: { latencyMs, loss } });
  const { network, warnings } = cluster;
  const path = Object.assign(narrow(network, mtu), { maxRunBytes: Infinity });
  const runs = offload ? simulateOffload(network, run => run.bytes > path.maxRunBytes) : [];
  const nodes = Array.from({ length: size }, (_, i) =>
    cluster.create({ bind: `10.0.0.${i + 1}:7000`, peers: ['10.0.0.1:7000'] }),
  );
  for (const node of nodes) {
    if (way === 'gossip') announceNoInterest(node);
    // Announced in advance, so that no burst begins with a catch-up.
    node.onBroadcast(() => {});
  }
  onTestFinished(() => network.until(Promise.all(nodes.map(node => node.close()))).then(() => {}));
  await network.until(Promise.all(nodes.map(node => node.ready())));
  await network.run(3_000);
  /** Broadcasts from the first node, and expects every event in order at the others. Returns how long they took, ms. */
  const burst = async (count, sizeOf) => {
    const sizes = Array.from({ length: count }, (_, i) => sizeOf(i));
    const start = network.now();
    let end;
    const received = nodes.slice(1).map(node => {
      const lengths = [];
      const stop = node.onBroadcast(payload => {
        lengths.push(payload.length);
        end = network.now();
      });
      return { lengths, stop };
    });
    await network.until(Promise.all(sizes.map(bytes => nodes[0].broadcast(new Uint8Array(bytes)))));
    await network.run(10_000);
    for (const { lengths, stop } of received) {
      stop();
      expect(lengths.join() === sizes.join(), `${lengths.length} of ${count} events, in order`).toBe(true);
    }
    return end - start;
  };
  return { network, nodes, runs, path, warnings, burst };
}

const bytesOf = runs => runs.reduce((sum, run) => sum + run.bytes, 0);
const large = () => 1_000;
const mixed = i => (i % 400 === 0 ? 30_000 : 20 + ((i * 37) % 300));

describe('runs of datagrams', () => {
  it.each([1, 2, 3])('deliver mixed sizes in order at 5 %% loss, seed %d', async seed => {
    const { nodes, runs, warnings, burst } = await startCluster({ size: 4, loss: 0.05, seed });
    await burst(3_000, mixed);
    expect(runs.length).toBeGreaterThan(50);
    expect(nodes.map(node => node.metrics()['drop.malformed'])).toEqual([0, 0, 0, 0]);
    expect(warnings).toEqual([]);
  });

  it.each([
    ['equal events', 'gossip', () => 100, 1.03],
    ['mixed events', 'gossip', mixed, 1.1],
    ['large events', 'gossip', () => 50_000, 1.01],
    ['equal events', 'unicast', () => 100, 1.05],
    ['mixed events', 'unicast', mixed, 1.1],
    ['large events', 'unicast', () => 50_000, 1.03],
  ])('carry most datagrams of %s by %s, with little padding', async (name, way, sizeOf, maxRatio) => {
    const count = name === 'large events' ? 100 : 20_000;
    const [plain, offloaded] = [await startCluster({ offload: false, way }), await startCluster({ way })];
    for (const { burst } of [plain, offloaded]) await burst(count, sizeOf);
    const [before, { bytesSent }] = [plain, offloaded].map(({ nodes }) => nodes[0].metrics());
    expect(bytesSent / before.bytesSent).toBeLessThan(maxRatio);
    expect(bytesOf(offloaded.runs) / bytesSent).toBeGreaterThan(0.8);
    for (const { bytes, size } of offloaded.runs) expect(bytes <= 65_000 && bytes / size <= 64).toBe(true);
  });

  it('carry events of a few datagrams at a low rate', async () => {
    const { network, nodes, runs } = await startCluster({ latencyMs: 60 });
    for (let i = 0; i < 100; i++) {
      void nodes[0].broadcast(new Uint8Array(4_000));
      await network.run(100);
    }
    expect(bytesOf(runs) / nodes[0].metrics().bytesSent).toBeGreaterThan(0.8);
  });

  it.each(['gossip', 'unicast'])('do not delay or pad a lone event by %s', async way => {
    const { network, nodes, runs, burst } = await startCluster({ way });
    await burst(2_000, () => 100);
    const [count, { bytesSent }] = [runs.length, nodes[0].metrics()];
    let received = 0;
    nodes[1].onBroadcast(() => received++);
    void nodes[0].broadcast(new Uint8Array(100));
    await network.run(1.1);
    expect([received, runs.length]).toEqual([1, count]);
    expect(nodes[0].metrics().bytesSent - bytesSent).toBeLessThan(250);
  });

  it.each([2_000, 3_000, 4_000])('keep requests of %d bytes out of a black hole', async bytes => {
    const { network, nodes, path, burst } = await startCluster({ mtu: 8_972, way: 'gossip' });
    nodes[1].serve('name', () => new Uint8Array(0));
    await burst(20_000, () => 100);
    expect(nodes[0].links()[0].datagramBytes).toBe(8_952);
    path.maxBytes = 1_472;
    const tookMs = [];
    for (let i = 0; i < 30; i++) {
      const start = network.now();
      await network.until(nodes[0].request('name', new Uint8Array(bytes)));
      tookMs.push(network.now() - start);
      await network.run(200);
    }
    expect(Math.max(...tookMs)).toBeLessThan(20);
  });

  it.each([2_000, 3_000, 4_000])('leave a black hole that only gossiped events of %d bytes fall into', async bytes => {
    const { nodes, path, burst } = await startCluster({ mtu: 8_972, way: 'gossip' });
    await burst(20_000, () => 100);
    expect(nodes[0].links()[0].datagramBytes).toBe(8_952);
    path.maxBytes = 1_472;
    const tookMs = [];
    for (let i = 0; i < 30; i++) tookMs.push(await burst(1, () => bytes));
    expect(nodes[0].metrics().blackHoles).toBe(1);
    expect(Math.max(...tookMs.slice(15))).toBeLessThan(20);
  });

  it('grow to jumbo frames by default, and lose no event when the path shrinks', async () => {
    const { nodes, path, burst } = await startCluster({ mtu: 8_972, way: 'gossip' });
    await burst(20_000, () => 100);
    expect(nodes[0].links()[0].datagramBytes).toBe(8_952);
    path.maxBytes = 1_472;
    await burst(20_000, () => 100);
    expect(nodes[0].links()[0].datagramBytes).toBe(1_200);
  });
});

describe('a path that silently drops runs', () => {
  it.each([1_500, 6_000])('above %d bytes is nearly as fast as with the plain socket', async maxRunBytes => {
    const [plain, offloaded] = [await startCluster({ offload: false }), await startCluster()];
    offloaded.path.maxRunBytes = maxRunBytes;
    expect((await offloaded.burst(2_000, large)) / (await plain.burst(2_000, large))).toBeLessThan(1.3);
  });

  it('only after it has passed them holds events up for less than 2 s', async () => {
    const { path, burst } = await startCluster();
    await burst(1_000, large);
    path.maxRunBytes = 1_500;
    expect(await burst(1_000, large)).toBeLessThan(2_000);
  });

  it('is logged once, and gets runs again after it is repaired', async () => {
    const { network, path, runs, warnings, burst } = await startCluster();
    path.maxRunBytes = 1_500;
    for (let i = 0; i < 10; i++) await burst(100, large);
    expect(warnings).toEqual([expect.stringMatching(/10\.0\.0\.2.* segmentation offload/)]);
    path.maxRunBytes = Infinity;
    await network.run(MAX_PAUSE_MS);
    runs.length = 0;
    await burst(2_000, large);
    expect(bytesOf(runs)).toBeGreaterThan(0.8 * 2_000_000);
  });
});
