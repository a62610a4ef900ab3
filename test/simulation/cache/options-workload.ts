import { vi } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { Replicas, Row } from './replicas.js';

const KEYS = 6;
const STEP_MS = 10;
const LAG_MS = 80;
const tagOf = key => `group-${key % 3}`;
const isEntity = key => key < KEYS / 2;
const countUntil = (list, time) => list.findLast(({ at }) => at <= time)?.version ?? 0;

/**
 * Instances read and write a database through their caches, with random options, slow and failing loads, and
 * freezes. Odd keys are read from a replica that lags. Returns the reads that got a version which their instance had
 * invalidated before they began: for odd keys, at least the lag before, or twice the lag while invalidations follow
 * each other.
 */
export async function runOptionsWorkload(seed, cacheOptions = {}, replicas = new Replicas()) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const options = { logger: { warn() {} }, maxBytes: 500, sizeOf: () => pick([50, 100, 150, 501]), ...cacheOptions };
  const { caches, network } = await replicas.start(node => replicas.createCache(node, options));
  const writes = Array.from({ length: KEYS }, () => []);
  /** For each instance and key, the versions whose invalidation it has applied, and when. */
  const applied = caches.map(() => writes.map(() => []));
  const result = { invalid: [], served: 0, freezes: 0 };
  /** For each tag, when the last invalidation that may concern its keys was applied everywhere. */
  const lastChangeAt = [0, 0, 0];
  let wallClockStep = 0;
  const wallClock = network.wallClock.bind(network);
  network.wallClock = () => wallClock() + wallClockStep;

  function read(index, key) {
    const lagMs = key % 2 === 1 ? LAG_MS : 0;
    const isQuiet = network.now() - lastChangeAt[key % 3] >= lagMs;
    const oldestValid = countUntil(applied[index][key], network.now() - (isQuiet ? lagMs : 2 * lagMs));
    async function load() {
      const version = countUntil(writes[key], network.now() - lagMs);
      await new Promise(resolve => setTimeout(resolve, pick([0, 0, 20, 60, 200])));
      if (random.unit() < 0.15) throw new Error('down');
      return Object.assign(isEntity(key) ? new Row() : {}, { key, version });
    }
    const reading = caches[index].wrap(`${key}`, load, {
      ttlMs: pick([10, 50, 1_000]),
      staleMs: pick([0, 100, Infinity]),
      loadTimeoutMs: pick([30, 100, Infinity]),
      sourceLagMs: lagMs,
      tags: pick([[tagOf(key)], value => [tagOf(value.key)]]),
    });
    const check = value => {
      const { version } = value;
      result.served++;
      if (value instanceof Row !== isEntity(key)) result.invalid.push(`key ${key}: another class`);
      if (version < oldestValid) result.invalid.push(`key ${key}: version ${version} after ${oldestValid}`);
    };
    reading.then(check, () => undefined);
  }

  async function write(index, key) {
    const version = writes[key].length + 1;
    writes[key].push({ version, at: network.now() });
    const markApplied = each => applied[each][key].push({ version, at: network.now() });
    const kind = pick(['key', 'key', 'key', 'tag', 'tag', 'tag', 'all', 'freeze']);
    if (kind === 'freeze') {
      // No invalidation is sent, as if all instances had slept through it.
      result.freezes++;
      wallClockStep += 60_000;
      caches.forEach(cache => cache.has(''));
    } else {
      const cache = caches[index];
      const sent =
        kind === 'key' ? cache.invalidate(`${key}`) : kind === 'tag' ? cache.invalidateTag(tagOf(key)) : cache.clear();
      markApplied(index);
      await sent;
      network.advance(STEP_MS);
    }
    caches.forEach((_, each) => (kind === 'freeze' || each !== index) && markApplied(each));
    if (kind === 'key' || kind === 'tag') lastChangeAt[key % 3] = network.now();
    else lastChangeAt.fill(network.now());
  }

  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  try {
    for (let step = 0; step < 1_000; step++) {
      for (let count = 0; count < 4; count++) read(random.below(caches.length), random.below(KEYS));
      if (random.unit() < 0.15) await write(random.below(caches.length), random.below(KEYS));
      network.advance(STEP_MS);
      await vi.advanceTimersByTimeAsync(STEP_MS);
    }
  } finally {
    vi.useRealTimers();
  }
  return { ...result, stats: caches[0].stats() };
}
