import { expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';

/** Eighteen replicas that fan out. The reader has cached the old price, and is about to lose its invalidation. */
async function startShop() {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 0.3 } });
  const { network } = cluster;
  const caches = [];
  const nodes = await cluster.add(18, node => caches.push(new GwyhCache(node)));
  const [writer, reader] = [caches[0], caches.at(-1)];
  const row = { price: 4 };
  const read = () => reader.wrap('price', () => row.price);
  nodes.at(-1).serve('price', async request => request.end(bytes(await read())));
  for (let i = 0; i < 150; i++) {
    void writer.invalidate(`other:${i}`);
    await network.run(0);
    network.advance(120);
  }
  const askReader = () => nodes[0].request('price', bytes()).then(({ payload }) => text(payload));
  expect(await cluster.outcome(askReader())).toBe('4');

  async function writeAndLoseCopy(options = {}) {
    const path = [cluster.instances[0].endpoint, cluster.instances.at(-1).endpoint];
    row.price = 5;
    network.block(...path);
    const invalidation = writer.invalidate('price', options);
    await network.run(5);
    network.unblock(...path);
    expect(await read(), 'a flood would have brought another copy').toBe(4);
    return { invalidation };
  }
  return { cluster, reader, read, askReader, writeAndLoseCopy };
}

it("a request does not overtake its sender's invalidation, whose only copy was lost", async () => {
  const { cluster, reader, askReader, writeAndLoseCopy } = await startShop();
  const { flushes } = reader.stats();
  await writeAndLoseCopy();
  expect(await cluster.outcome(askReader())).toBe('5');
  await cluster.pass(35_000, 1_000);
  expect(reader.stats().flushes).toBe(flushes);
});

it('a confirmation waits for the replica whose only copy was lost', async () => {
  const { cluster, read, writeAndLoseCopy } = await startShop();
  const { invalidation } = await writeAndLoseCopy({ confirm: true });
  expect(await cluster.outcome(invalidation.then(read))).toBe(5);
});
