import 'reflect-metadata';
import { Keyv } from 'keyv';
import { lastValueFrom } from 'rxjs';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { readThrough } from '../../support/nodes/cache-cluster.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';
import { startServer } from '../groups/servers.js';
import { watchFlushes } from './flush-rule.js';
import { Replicas } from './replicas.js';

const logger = { warn() {} };
const encode = change => bytes(JSON.stringify(change));
const decode = payload => JSON.parse(text(payload));

/** Both caches of a node. `isCached()` tells whether a reader would get the value from before the change. */
function createCaches(node, hasWritten, replicas) {
  const { GwyhKeyvStore } = replicas.exportsOf(node);
  const cache = replicas.createCache(node, { ttlMs: Infinity, logger });
  const keyv = new Keyv(new GwyhKeyvStore(node, { logger, sharedStoreLagMs: 0 }));
  return {
    cache,
    needlessFlushes: replicas.isOld(node) ? () => [] : watchFlushes(node, hasWritten),
    key: {
      fill: key => cache.wrap(key, () => 'old'),
      invalidate: key => cache.invalidate(key),
      isCached: key => cache.has(key),
    },
    tag: {
      fill: key => cache.wrap(key, () => 'old', { tags: [`tag of ${key}`] }),
      invalidate: key => cache.invalidateTag(`tag of ${key}`),
      isCached: key => cache.has(key),
    },
    keyv: {
      fill: key => readThrough(keyv, key, () => 'old'),
      invalidate: key => keyv.delete(key),
      isCached: key => keyv.has(key),
    },
    ...(replicas.isDistributed && createDistributedKinds(cache)),
  };
}

/** With `distribute`, a miss can get the old value too, so only a read tells. */
const kindOf = (read, invalidate) => ({
  fill: key => read(key, () => 'old'),
  invalidate,
  isCached: async key => (await read(key, () => 'new')) === 'old',
});

function createDistributedKinds(cache) {
  const read = (key, load) => cache.wrap(key, load);
  const byKey = key => cache.invalidate(key);
  const byTag = key => cache.invalidateTag(`tag of ${key}`);
  return {
    key: kindOf(read, byKey),
    tag: kindOf((key, load) => cache.wrap(key, load, { tags: [`tag of ${key}`] }), byTag),
    computed: kindOf((key, load) => cache.wrap(key, load, { tags: () => [`tag of ${key}`] }), byTag),
    inherited: kindOf((key, load) => read(`page of ${key}`, () => read(key, load)), byKey),
    transaction: kindOf(read, key => cache.transaction(() => byKey(key))),
  };
}

async function invalidate({ caches }, { cache, key, before, after }) {
  const others = (count, side) => Array.from({ length: count }, (_, i) => `${key} ${side} ${i}`);
  const keys = [...others(before, 'before'), key, ...others(after, 'after')];
  await Promise.all(keys.map(each => caches[cache].invalidate(each)));
}

/** Each starts at an instance that has just invalidated. The way `reply` is the answer to a reader's request. */
const SENDERS = {
  'event for few': ({ emit }, change) => emit('few', change),
  'event for all': ({ emit }, change) => emit('all', change),
  'large event': ({ emit }, change) => emit('few', { ...change, padding: 'x'.repeat(20_000) }),
  'group event': ({ emit }, change) => emit('work', change),
  'service event': ({ client }, change) => lastValueFrom(client.forService('readers').emit('few', change)),
  request: ({ node }, change) => node.request('ask', encode(change)),
};
export const WAYS = [...Object.keys(SENDERS), 'reply'];

/**
 * Writers invalidate a key that the readers have cached, perhaps amid a burst of other keys, and then tell the readers
 * in one of the `WAYS`. Readers and writers join meanwhile. Returns the changes whose handlers found the old value.
 *
 * @param haveAllCaches if false, the invalidations are direct even in a large cluster.
 */
export async function runOvertakingWorkload(seed, size, { loss, haveAllCaches, replicas = new Replicas() }) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const cluster = new NodeCluster(seed, {
    conditions: { latencyMs: 0.5, jitterMs: 0.2 },
    createNode: ({ Node, ...options }) => new Node(options),
  });
  const kinds = replicas.isDistributed
    ? ['key', 'tag', 'computed', 'inherited', 'transaction']
    : ['key', 'tag', 'keyv'];
  const readerCount = replicas.isDistributed ? 4 : 2;
  const readers = [];
  const writers = [];
  const result = { stale: [], ways: new Set(), needlessLoads: 0 };
  let hasWritten = false;

  async function check(reader, change) {
    // A reader that has joined since has nothing cached.
    if (!change.readers.includes(reader.node.id)) return;
    result.ways.add(change.way);
    if (await reader.caches[change.cache].isCached(change.key)) result.stale.push(`${change.way}: ${change.key}`);
  }

  function start(service, handlers) {
    const release = replicas.nextRelease();
    return startServer(cluster, handlers, { service, Node: release.GwyhNode }, release);
  }

  async function addReader() {
    const handle = change => check(reader, change);
    const handlers = [
      ['few', false, handle],
      ['all', false, handle],
      ['work', 'workers', handle],
    ];
    const reader = await start('readers', handlers);
    reader.node.serve('ask', request => handle(decode(request.payload)).then(() => request.end()));
    reader.caches = createCaches(reader.node, () => hasWritten, replicas);
    readers.push(reader);
  }

  async function addOther(hasCaches) {
    const other = await start('others', [['all', false, () => {}]]);
    if (!hasCaches) return;
    other.caches = createCaches(other.node, () => hasWritten, replicas);
    other.node.serve('change', async request => {
      await invalidate(other, decode(request.payload));
      request.end(bytes('changed'));
    });
    writers.push(other);
  }

  for (let i = 0; i < size - readerCount; i++) await addOther(haveAllCaches || i < 4);
  for (let i = 0; i < readerCount; i++) await addReader();
  await cluster.converge();
  const warmed = [...readers, ...writers];
  for (const { caches } of warmed) {
    const filling = caches.key.fill('unchanged');
    await (replicas.isDistributed ? cluster.outcome(filling) : filling);
  }
  const conditions = { loss, latencyMs: pick([0.5, 5, 30]), jitterMs: pick([0.2, 5]) };
  cluster.network.conditions = () => conditions;

  async function change(round) {
    hasWritten = true;
    const writer = pick(writers);
    const way = WAYS[round % WAYS.length];
    const burst = () => (random.below(8) === 0 ? pick([3, 100]) : 0);
    const details = { way, key: `key ${round}`, cache: pick(kinds), before: burst(), after: burst() };
    const change = { ...details, readers: readers.map(({ node }) => node.id) };
    await Promise.all(readers.map(({ caches }) => caches[change.cache].fill(change.key)));
    if (way === 'reply') {
      const reader = pick(readers);
      await reader.node.request('change', encode(change), { member: writer.node.id });
      return check(reader, change);
    }
    await invalidate(writer, change);
    await SENDERS[way](writer, change);
  }

  for (let round = 0; round < 6 * WAYS.length; round++) {
    if (round === 10) await addReader();
    if (round === 20) await addOther(true);
    // Packet loss makes readers avoid their homes for this long.
    if (replicas.isDistributed && round % 6 === 5) await cluster.pass(5_000, 500);
    // A call that fails has no handler that could read.
    change(round).catch(() => undefined);
    await cluster.network.run(pick([1, 20, 200]));
  }
  await cluster.network.run(3_000);
  // A gap that never closes shows only after 30 s.
  await cluster.pass(30_000, 5_000);
  for (const { node, caches } of warmed) {
    if (node.metrics().missed === 0 && !caches.cache.has('unchanged')) result.needlessLoads++;
  }
  return { ...result, needlessFlushes: [...readers, ...writers].flatMap(({ caches }) => caches.needlessFlushes()) };
}
