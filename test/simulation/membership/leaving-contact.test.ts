import { describe, expect, it } from 'vitest';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const SEED = '10.9.0.1:6969';

async function startCluster(size, latencyMs, seed = 1) {
  const cluster = new NodeCluster(seed, { conditions: { latencyMs }, defaults: () => ({ peers: [SEED] }) });
  await cluster.add([{ bind: SEED }, ...Array.from({ length: size - 1 }, () => ({}))]);
  return cluster;
}

async function timeClose({ network, nodes }) {
  const start = network.now();
  await network.until(nodes[0].close());
  return network.now() - start;
}

describe('a node whose only seed closes during the join', () => {
  it.each([
    ...[0, 10, 20, 30, 40, 50, 70, 100].map(afterMs => [3, 10, afterMs]),
    [3, 1, 0],
    [3, 50, 40],
    [3, 50, 250],
    [14, 10, 0],
    [14, 10, 42],
  ])(
    'finds the rest of %i members at a latency of %i ms, if the seed closes after %i ms',
    async (size, latencyMs, afterMs) => {
      const cluster = await startCluster(size, latencyMs, afterMs + 1);
      await cluster.start();
      await cluster.network.run(afterMs);
      cluster.instances[0].close();
      expect(await cluster.until(() => cluster.isWhole, 400 + 25 * latencyMs)).toBe(true);
      await cluster.pass(10_000);
      expect(cluster.isWhole).toBe(true);
      expect(cluster.complaints).toEqual([]);
    },
  );

  it("finds the seed's successor within a second, if the seed knew no other member", async () => {
    const cluster = await startCluster(1, 10);
    const { node } = await cluster.start();
    await cluster.network.runUntil(() => node.members().length > 0, 1_000);
    await timeClose(cluster);
    await cluster.start({ bind: SEED });
    expect(await cluster.until(() => cluster.isWhole, 1_000)).toBe(true);
  });

  it.each([1, 2, 3])('takes over the port of a worker that has not answered (seed %i)', async seed => {
    const cluster = new NodeCluster(seed, {
      conditions: { latencyMs: 10 },
      defaults: () => ({ bind: undefined, keys: undefined, peers: undefined }),
    });
    await cluster.add(3);
    cluster.instances[0].close();
    await cluster.network.run(40);
    const { node } = await cluster.start();
    expect(node.address.port).not.toBe(6969);
    expect(await cluster.until(() => cluster.isWhole, 1_300)).toBe(true);
  });
});

describe('close()', () => {
  it('does not wait for a node that has just joined', async () => {
    const cluster = await startCluster(2, 1);
    const { node } = await cluster.start();
    await cluster.network.until(node.ready());
    expect(await timeClose(cluster)).toBeLessThan(100);
  });

  it('waits at most half a second for nodes that keep crashing in their handshake', async () => {
    const cluster = await startCluster(2, 10);
    const [contact] = cluster.instances;
    contact.close();
    for (let i = 0; i < 6; i++) {
      expect(contact.isClosed).toBe(false);
      const newcomer = await cluster.start();
      await cluster.network.run(5);
      newcomer.crash();
      await cluster.network.run(95);
    }
    expect(contact.isClosed).toBe(true);
  });
});
