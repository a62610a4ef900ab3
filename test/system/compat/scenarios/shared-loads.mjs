import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { VERSIONS } from '../installations.mjs';

/** Enough for each replica to be the home of some. */
const KEYS = 20;

const replicaOf = version => ({ version, service: 'shop', cacheOptions: { distribute: true } });

/** With `distribute`, replicas of both versions load a key once for all, and again after an invalidation. */
export async function sharedLoads(cluster) {
  const nodes = await cluster.add(...VERSIONS.map(replicaOf));
  let round = 0;
  // A replica shares only once it knows of the other's cache.
  await eventually(async () => {
    const prefix = `round ${round++}`;
    for (const [first, second] of [nodes, nodes.toReversed()]) {
      for (let i = 0; i < KEYS; i++) {
        const key = `${prefix}/${first.name}/${i}`;
        const value = { loadedBy: first.name, at: new Date(i) };
        assert.deepEqual(await first.call('read', key, value), value);
        assert.deepEqual(await second.call('read', key, 'loaded again'), value);
      }
    }
  });
  await checkMethods(...nodes);
  for (const [writer, reader] of [nodes, nodes.toReversed()]) {
    for (let i = 0; i < KEYS; i++) {
      const key = `changed/${writer.name}/${i}`;
      for (const node of nodes) await node.call('read', key, 'old');
      await writer.call('invalidateKey', key);
      assert.equal(await reader.call('read', key, 'new'), 'new');
    }
  }
  return `${2 * KEYS} shared loads, and two methods with one key`;
}

/** Two methods with one key share their loads across the versions, and never get each other's value. */
async function checkMethods(loader, reader) {
  for (let i = 0; i < KEYS; i++) {
    const key = `user/${loader.name}/${i}`;
    assert.equal(await loader.call('readMethod', 'login', key, 'hash'), 'hash');
    assert.equal(await reader.call('readMethod', 'profile', key, 'profile'), 'profile');
    assert.equal(await reader.call('readMethod', 'login', key, 'loaded again'), 'hash');
    assert.equal(await loader.call('readMethod', 'profile', key, 'loaded again'), 'profile');
  }
  for (let i = 0; i < KEYS; i++) {
    const key = `user/${loader.name}/${i}`;
    await loader.call('invalidateKey', key);
    assert.equal(await reader.call('readMethod', 'login', key, 'new hash'), 'new hash');
    assert.equal(await loader.call('readMethod', 'profile', key, 'new profile'), 'new profile');
  }
}
