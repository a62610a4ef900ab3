import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';
import { recordingPaths } from '../../support/nodes/recording-paths.js';

const SIZES = [50, 1_300, 5_000, 700, 20_000, 9_000];

const sum = datagrams => datagrams.reduce((total, { bytes }) => total + bytes, 0);

/** An emitter and a listener. `emit()` broadcasts events, and resolves with the longest delay among them. */
async function start(maxDatagramBytes: number, mtu: number) {
  const paths = recordingPaths(1, mtu);
  const cluster = new NodeCluster(1, { paths, defaults: () => ({ maxDatagramBytes }) });
  const { network } = cluster;
  const received = [];
  const [emitter] = await cluster.add(2, node =>
    node.onBroadcast(payload => void received.push({ payload: Buffer.from(payload), at: network.now() })),
  );
  async function emit(count: number, gapMs: number, sizes = SIZES) {
    const sent = [];
    paths.sent.length = 0;
    for (let i = 0; i < count; i++) {
      const payload = Buffer.alloc(sizes[i % sizes.length], `event ${i};`);
      sent.push({ payload, at: network.now() });
      void emitter.broadcast(payload);
      await network.run(gapMs);
    }
    await network.run(3_000);
    const arrived = received.splice(0);
    expect(arrived.map(({ payload }, i) => payload.equals(sent[i].payload))).toEqual(Array(count).fill(true));
    return Math.max(...arrived.map(({ at }, i) => at - sent[i].at));
  }
  await emit(60, 20);
  /** The share of the bytes of the last `emit()` that went in datagrams of about this size. */
  const shareOf = (size: number) => {
    return sum(paths.sent.filter(({ bytes }) => bytes <= size && bytes > size - 64)) / sum(paths.sent);
  };
  return { cluster, paths, emitter, emit, shareOf };
}

describe('direct events', () => {
  it.each([
    [1_200, 65_000, 1_200],
    [8_952, 1_200, 1_200],
    [8_952, 1_472, 1_452],
    [8_952, 8_972, 8_952],
    [16_384, 65_000, 16_384],
  ])('with a limit of %i bytes on a path that carries %i fill datagrams of %i', async (limit, mtu, size) => {
    const { cluster, emit, shareOf } = await start(limit, mtu);
    await emit(60, 5, [50_000]);
    expect(shareOf(size)).toBeGreaterThan(0.75);
    expect(cluster.complaints).toEqual([]);
  });

  it.each([
    ['frequent', 2, 1_472],
    ['frequent', 2, 1_200],
    ['rare', 1_000, 1_472],
    ['rare', 1_000, 1_200],
  ])('that are %s, every %i ms, all arrive when the path narrows to %i bytes', async (_, gapMs, mtu) => {
    const { cluster, paths, emit } = await start(8_952, 8_972);
    paths.mtu = mtu;
    expect(await emit(gapMs > 100 ? 3 : 200, gapMs, [5_000])).toBeLessThan(1_000);
    // The emitter has found out by now, so no event waits for a retransmission.
    expect(await emit(10, gapMs, [5_000])).toBeLessThan(10);
    expect(cluster.complaints).toEqual([]);
  });

  it('keep the raised size under random loss', async () => {
    const { paths, emitter, emit, shareOf } = await start(8_952, 8_972);
    const random = new SeededRandom(1);
    paths.drops = () => random.unit() < 0.05;
    await emit(600, 30);
    expect(emitter.metrics().blackHoles).toBe(0);
    expect(shareOf(8_952)).toBeGreaterThan(0.5);
  });
});
