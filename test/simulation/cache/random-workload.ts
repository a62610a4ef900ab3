import { createCache as createManager } from 'cache-manager';
import { Keyv } from 'keyv';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { readThrough } from '../../support/nodes/cache-cluster.js';
import { createDeployment } from '../../support/nodes/deployment.js';
import { watchFlushes } from './flush-rule.js';
import { Replicas } from './replicas.js';
import { SharedStore } from './shared-store.js';

const logger = { warn() {} };
/** An early expiry would hide an invalidation that was lost. */
const crashTtlMs = Infinity;
const KEYS = Array.from({ length: 48 }, (_, key) => key);
const tagOf = key => `group-${key % 16}`;
const keysOf = tag => KEYS.filter(key => tagOf(key) === tag).map(String);

/** Each has `peek()`, which returns what the instance itself holds. */
export const CACHES = {
  GwyhCache(node, _shared, options = {}, replicas = new Replicas()) {
    const cache = replicas.createCache(node, { ttlMs: Infinity, crashTtlMs, commitLagMs: 0, ...options });
    return Object.assign(cache, {
      peek: key => (cache.has(key) ? cache.wrap(key, () => undefined, { verify: 0 }) : undefined),
    });
  },
  /** Used as CacheInterceptor does: each miss loads, and then sets. */
  GwyhKeyvStore(node) {
    const keyv = new GwyhKeyvStore(node, { logger, crashTtlMs, sharedStoreLagMs: 0 });
    return {
      peek: key => keyv.get(key),
      wrap: (key, load) => readThrough(keyv, key, load),
      invalidate: key => keyv.delete(key),
      invalidateTag: tag => keyv.deleteMany(keysOf(tag)),
    };
  },
  'GwyhKeyvStore in front of a shared store'(node, shared) {
    const store = new GwyhKeyvStore(node, { logger, crashTtlMs });
    const cache = createManager({ stores: [store, new Keyv(shared.connect(node))] });
    return {
      peek: key => store.get(key),
      wrap: (key, load) => cache.wrap(key, load),
      invalidate: key => cache.del(key),
      invalidateTag: tag => cache.mdel(keysOf(tag)),
    };
  },
};

/**
 * Reads and writes a database through the caches of 2 to 6 nodes at 0 to 30 % loss, during a short fault and one of
 * 45 to 150 s. Compares all entries with the database 15 s after each fault has ended, and those of a frozen node
 * as soon as it runs again. Entries never expire.
 */
export async function runRandomWorkload(seed, createCache = CACHES.GwyhCache, replicas = new Replicas()) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const conditions = { loss: pick([0, 0.02, 0.1, 0.2, 0.3]), latencyMs: pick([0.3, 2, 30]), jitterMs: pick([0, 3]) };
  const deployment = createDeployment(seed, conditions);
  const { network, instances } = deployment;
  const versions = KEYS.map(() => 0);
  // A loader that a write overtook would leave the shared store itself stale, whatever is in front of it.
  const isCurrent = (key, data) => JSON.parse(data).value === versions[key.replace('keyv:', '')];
  const isFar = node => instances.findIndex(each => each.node === node) % 2 === 0;
  const shared = new SharedStore(network, node => 1 + random.below(isFar(node) ? 800 : 5), isCurrent);
  const caches = new Map();
  const loads = new Set();
  let lastKey = 0;
  const result = { stale: [], checked: 0, reads: 0, loads: 0, writesOfStrangers: new Set() };
  /** For each node, the ids of all that it has ever known. */
  const known = new Map();
  const flushWatches = [];
  const awake = () => instances.filter(instance => !instance.isStalled);

  deployment.onStep = () => {
    for (const load of loads) {
      if (network.now() < load.endsAt || load.instance.isStalled) continue;
      loads.delete(load);
      load.finish();
    }
  };
  async function join() {
    // The Keyv store treats its replicas' invalidations differently from those of another service.
    const service = instances.length % 3 === 1 ? 'admin' : 'shop';
    const instance = await deployment.start({ service, ...replicas.nextOptions() });
    instance.node.serve('ask', request => request.end());
    const { node } = instance;
    known.set(node, new Set([node, ...node.members()].map(({ id }) => id)));
    node.on('up', ({ id }) => known.get(node).add(id));
    caches.set(instance, createCache(instance.node, shared, {}, replicas));
    if (!replicas.isOld(node)) flushWatches.push(watchFlushes(instance.node, () => result.reads > 0));
    return instance;
  }
  function read(instance, key) {
    // A reader waits 5 s for another replica, and then races it.
    const loadMs = random.below(pick([50, 500, replicas.isDistributed ? 9_000 : 5_000]));
    const readAt = network.now();
    const load = (version = versions[key]) => {
      const endsAt = (replicas.isDistributed ? network.now() : readAt) + loadMs;
      result.loads++;
      return new Promise(resolve => loads.add({ instance, endsAt, finish: () => resolve(version) }));
    };
    result.reads++;
    void caches.get(instance).wrap(`${key}`, load, { tags: [tagOf(key)] });
  }
  function write(instance, key) {
    versions[key]++;
    for (const [node, ids] of known) if (!ids.has(instance.node.id)) result.writesOfStrangers.add(`${node.id} ${key}`);
    const cache = caches.get(instance);
    void (random.unit() < 0.8 ? cache.invalidate(`${key}`) : cache.invalidateTag(tagOf(key)));
    // Its preamble can open a gap.
    if (key % 2 === 0) instance.node.requestAll('ask', new Uint8Array(1)).catch(() => undefined);
  }
  async function work(ms, writeRatio) {
    for (let step = 0; step < 20; step++) {
      const key = pick(KEYS);
      for (const each of [key, pick(KEYS), pick(KEYS), pick(KEYS)]) read(pick(awake()), each);
      const written = pick([key, lastKey]);
      if (random.unit() < writeRatio) write(pick(awake()), written);
      await deployment.pass(50);
      read(pick(awake()), written);
      if (replicas.isDistributed) for (const instance of awake()) read(instance, lastKey);
      lastKey = key;
      await deployment.pass(ms / 20 - 50);
    }
  }
  async function check(context, checked = instances) {
    for (const instance of checked) {
      for (const key of KEYS) {
        const version = await caches.get(instance).peek(`${key}`);
        if (version === undefined) continue;
        result.checked++;
        if (version !== versions[key]) result.stale.push(`key ${key} on ${instance.host} after ${context}`);
      }
    }
  }
  const faults = {
    split: ({ host }) => network.partition([host, ...instances.filter(() => random.unit() < 0.3).map(i => i.host)]),
    deafen: instance => instances.forEach(other => network.block(other.endpoint, instance.endpoint)),
    mute: instance => instances.forEach(other => network.block(instance.endpoint, other.endpoint)),
    stall: instance => instance.stall(),
    freeze(instance) {
      instance.stall();
      network.partition([instance.host]);
    },
    startIsolated: async () => network.partition([(await join()).host]),
    startIsolatedPair: async () => network.partition([(await join()).host, (await join()).host]),
    joinDuringSplit: async ({ host }) => {
      network.partition([host]);
      await work(8_000, 0.7);
      await join();
    },
  };

  for (let count = 2 + random.below(5); count > 0; count--) await join();
  for (const seconds of [1 + random.below(15), 45 + random.below(106)]) {
    await work(3_000, 0.5);
    const [fault, victim] = [pick(Object.keys(faults)), pick(instances)];
    await faults[fault](victim);
    await work(seconds * 1_000, 0.7);
    const context = `${fault} of ${victim.host} for ${seconds} s, ${instances.length} nodes, loss ${conditions.loss}`;
    if (victim.isStalled && seconds >= 5) await check(`waking from a ${context}`, [victim]);
    network.heal();
    victim.resume();
    await work(15_000, 0);
    await check(context);
  }
  // A gap that never closes shows only after 30 s.
  await deployment.pass(30_000, 5_000);
  return { ...result, needlessFlushes: flushWatches.flatMap(list => list()) };
}
