import assert from 'node:assert/strict';
import { eventually } from '../cluster.mjs';
import { CURRENT, VERSIONS } from '../installations.mjs';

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
  for (const [writer, reader] of [nodes, nodes.toReversed()]) {
    for (let i = 0; i < KEYS; i++) {
      const key = `changed/${writer.name}/${i}`;
      for (const node of nodes) await node.call('read', key, 'old');
      await writer.call('invalidateKey', key);
      assert.equal(await reader.call('read', key, 'new'), 'new');
    }
  }
  await checkMethods(...nodes, ...(await cluster.add(replicaOf(CURRENT))));
  return `${2 * KEYS} shared loads, and two methods with one key`;
}

/** The release does not say which method has loaded a value, but it can be the home of one that does. */
async function checkMethods(old, first, second) {
  let shared = 0;
  for (let i = 0; shared < KEYS; i++) {
    assert.ok(i < 10 * KEYS, `Only ${shared} of ${i} loads were shared.`);
    const key = `user/${i}`;
    await old.call('readMethod', 'login', key, 'hash');
    // This fetches the release's value, which no method may then hit.
    const isFetched = (await first.call('read', key, 'profile')) === 'hash';
    assert.equal(await first.call('readMethod', 'profile', key, 'profile'), 'profile');
    const profile = await second.call('readMethod', 'profile', key, 'profile, loaded again');
    assert.match(profile, /^profile/);
    if (isFetched && profile === 'profile') shared++;
    assert.equal(await second.call('readMethod', 'login', key, 'own hash'), 'own hash');

    await [old, first][i % 2].call('invalidateKey', key);
    assert.equal(await second.call('readMethod', 'profile', key, 'new profile'), 'new profile');
    assert.equal(await first.call('readMethod', 'login', key, 'new hash'), 'new hash');
    assert.equal(await old.call('readMethod', 'profile', key, 'own profile'), 'own profile');
  }
}
