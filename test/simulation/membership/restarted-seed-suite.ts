import { describe, expect, it } from 'vitest';
import { VirtualCluster } from '../../support/engine/virtual-cluster.js';

export const SEED = { address: '10.5.0.1', port: 6969 };
export const REJOIN_MS = 1_000;

/** A settled cluster whose nodes all list one seed. `path.latencyMs` gives the delay of each datagram. */
function startCluster(size: number) {
  const seeds = [SEED];
  const path = {
    latencyMs: () => 1,
    arrival: (_from, _to, _bytes, now) => now + path.latencyMs(),
    received: (_host, _bytes, now) => now,
  };
  const cluster = new VirtualCluster({ seed: size, paths: path, checkEvery: 0, onEvent() {} });
  let seed = cluster.add({ endpoint: SEED, seeds });
  for (let i = 1; i < size; i++) cluster.add({ seeds });
  cluster.join();
  cluster.advance(15_000);
  const others = () => cluster.nodes.filter(node => node.isRunning && node !== seed);
  return {
    cluster,
    path,
    others,
    stop: how => seed[how](),
    /** Starts the seed again, without a peer to dial. Returns the time until it is ready and everybody knows it. */
    restart() {
      seed = cluster.restart(seed, { seeds: [] });
      const startedAt = cluster.network.now();
      const hasJoined = () => seed.engine.isReady && others().every(({ engine }) => engine.member(seed.id));
      cluster.network.advanceUntil(hasJoined, 60_000);
      return cluster.network.now() - startedAt;
    },
    /** The datagrams a second that are sent to the seed's address. */
    measureCost(seconds: number) {
      const { network } = cluster;
      const send = network.send.bind(network);
      let count = 0;
      network.send = (from, to, datagram) => {
        if (to.address === SEED.address) count++;
        send(from, to, datagram);
      };
      cluster.advance(seconds * 1_000);
      expect(count).toBeGreaterThan(seconds);
      return count / seconds;
    },
  };
}

const lowestIds = (nodes, count: number) => nodes.toSorted((a, b) => (a.id < b.id ? -1 : 1)).slice(0, count);

/** @param sizes the cluster sizes for each test. */
export function testRestartedSeed(sizes: Record<string, number[]>) {
  describe.each(['leave', 'kill'])('after %s(), a restarted seed', how => {
    it.each(sizes.returning)('rejoins %i nodes within a second, however long it was away', size => {
      const { cluster, stop, restart } = startCluster(size);
      const awayMs = [0, 150, 400, 900, 1_700, 2_600, 4_000, 6_500, 11_000, 23_000, 200_000];
      const late = awayMs.flatMap(ms => {
        stop(how);
        cluster.advance(ms);
        const tookMs = restart();
        cluster.advance(12_137);
        return tookMs > REJOIN_MS ? { ms, tookMs } : [];
      });
      expect(late).toEqual([]);
    });

    it.each(sizes.crashedWatcher)('rejoins %i nodes within a second, although a watcher has just crashed', size => {
      const { cluster, others, stop, restart } = startCluster(size);
      stop(how);
      cluster.advance(20_000);
      lowestIds(others(), 1)[0].kill();
      expect(restart()).toBeLessThanOrEqual(REJOIN_MS);
    });

    it.each(sizes.crashedWatchers)('is watched by others of %i nodes once all watchers are down', size => {
      const { cluster, others, stop, restart } = startCluster(size);
      for (let round = 0; round < 2; round++) {
        for (const watcher of lowestIds(others(), 2)) watcher.kill();
        stop(how);
        const areDown = () => others().every(({ engine }) => engine.members.length === others().length - 1);
        expect(cluster.network.advanceUntil(areDown, 60_000)).toBe(true);
        expect(restart()).toBeLessThanOrEqual(REJOIN_MS);
        cluster.advance(10_000);
      }
    });
  });

  // The next heartbeat reveals the crash, and can be a second away.
  it.each(sizes.instant)(
    'a seed that restarts in no time after a crash mostly rejoins %i nodes within a second',
    size => {
      const { cluster, stop, restart } = startCluster(size);
      const timesMs = Array.from({ length: 20 }, (_, i) => {
        cluster.advance(10_000 + 83 * i);
        stop('kill');
        return restart();
      });
      expect(timesMs.filter(ms => ms > REJOIN_MS).length).toBeLessThanOrEqual(3);
      expect(Math.max(...timesMs)).toBeLessThan(3 * REJOIN_MS);
    },
  );

  describe.each(['leave', 'kill'])('after %s(), a seed that stays away', how => {
    it.each(sizes.absent)('gets under 12 datagrams a second from %i nodes', size => {
      const { cluster, stop, measureCost } = startCluster(size);
      stop(how);
      cluster.advance(70_000);
      expect(measureCost(120)).toBeLessThan(12);
    });

    it.each(sizes.lossy)('gets no more from %i nodes that delay and loss make suspect each other', size => {
      const { cluster, path, others, stop, measureCost } = startCluster(size);
      stop(how);
      cluster.advance(70_000);
      let count = 0;
      path.latencyMs = () => (++count % 7 < 4 ? Infinity : 100 + ((count * 37) % 1_900));
      const cost = measureCost(90);
      expect(others().some(({ engine }) => engine.metrics().refutations > 0)).toBe(true);
      expect(cost).toBeLessThan(12);
    });
  });
}
