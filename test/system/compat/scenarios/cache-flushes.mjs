import assert from 'node:assert/strict';
import { CURRENT, load, RELEASE } from '../installations.mjs';

const KEYS = [`hex:${'5e0c91d7'.repeat(8)}`];
const INSTANCES = 4;
const logger = { log() {}, warn() {}, error() {} };

/** Runs on a virtual network, where both deploys meet the same faults and the counts do not depend on the machine. */
export async function cacheFlushes() {
  const alone = await deploy(RELEASE, RELEASE);
  const upgrade = await deploy(RELEASE, CURRENT);
  const summary = `${upgrade.flushes} flushes and ${upgrade.loads} loads, and ${alone.flushes} and ${alone.loads} without the upgrade`;
  assert.ok(upgrade.reads >= alone.reads && alone.reads > 0, 'requests were not handled');
  assert.equal(upgrade.stale, 0, 'a request overtook an invalidation');
  assert.ok(upgrade.flushes <= alone.flushes && upgrade.loads <= alone.loads, summary);
  return summary;
}

/** Replaces the instances one by one. Meanwhile each invalidates bursts of keys, and then calls all the others. */
async function deploy(from, to) {
  const { VirtualNetwork } = await load(CURRENT, 'testing');
  const network = new VirtualNetwork({ seed: 1, conditions: { latencyMs: 1, jitterMs: 0.2 } });
  const instances = [];
  const running = () => instances.filter(({ node }) => !node.isClosed);
  const counts = { reads: 0, stale: 0, flushes: 0, loads: 0 };
  let row = 0;

  async function start(version) {
    const [{ GwyhNode }, { GwyhCache }] = await Promise.all([load(version, 'runtime'), load(version, 'cache')]);
    const bind = `${network.newAddress()}:6969`;
    const node = new GwyhNode({ network, logger, keys: KEYS, bind, peers: running().map(each => each.bind) });
    const cache = new GwyhCache(node, { ttlMs: Infinity });
    node.serve('read', async request => {
      const written = row;
      if ((await cache.wrap('changed', () => row)) < written) counts.stale++;
      await cache.wrap('unchanged', () => counts.loads++);
      counts.reads++;
      request.end();
    });
    instances.push({ bind, node, cache });
    await node.start();
    await network.run(200);
  }

  async function work() {
    for (const { node, cache } of running()) {
      row++;
      // A request goes ahead of the last of these.
      for (let i = 0; i < 1_000; i++) void cache.invalidate(i === 980 ? 'changed' : `product:${i}`.padEnd(44));
      const replies = node.requestAll('read', new Uint8Array(1), { includeSelf: false });
      await network.run(500);
      await replies;
    }
  }

  for (let i = 0; i < INSTANCES; i++) await start(from);
  await network.run(6_000);
  for (const old of running()) {
    await start(to);
    await work();
    void old.node.close();
    await network.run(1_500);
  }
  await work();
  // A gap that never closes shows only after 30 s.
  network.advance(35_000);
  for (const { cache } of instances) counts.flushes += cache.stats().flushes;
  return counts;
}
