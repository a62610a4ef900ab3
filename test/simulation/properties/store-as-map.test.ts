// Runs one operation after the other on random replicas, and compares each read with one plain Map.
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createStoreCluster } from '../../support/nodes/store-cluster.js';
import { seedsUpTo } from '../../support/seeds.js';

const OPERATIONS = 500;
const KEYS = 12;
const TTLS = [undefined, undefined, 600_000, 600_000, 5_000, 1_000, 200, 50];

/** A replica counts a TTL from the arrival of the value, less the delay that it can measure. */
const EXPIRY_SLACK_MS = 20;

it.each(seedsUpTo(6))('no read differs from a Map under loss, kills, pauses and deploys: seed %i', async seed => {
  const random = new SeededRandom(seed);
  const below = (limit: number) => Math.floor(random.unit() * limit);
  const pick = items => items[below(items.length)];
  const cluster = createStoreCluster(seed, { latencyMs: pick([0.3, 2]), loss: pick([0, 0.02, 0.05]) });
  const { network } = cluster;
  const startReplica = () => cluster.startReplica({ skewMs: below(16_000) - 8_000 });
  for (let i = 3 + below(3); i > 0; i--) await startReplica();

  const model = new Map();
  const history = [];
  const differences = [];
  let hits = 0;
  let paused;
  const awake = () => cluster.running.filter(each => each !== paused?.instance);
  const note = (...words) => history.push(`${Math.round(network.now())} ${words.join(' ')}`);

  async function write(replica, key, ttl, request) {
    const value = { number: history.length, text: 'x'.repeat(pick([1, 1, 1, 3_000, 40_000])) };
    const startedAt = network.now();
    await replica.call(cache => request(cache, value));
    const life = ttl ?? Infinity;
    model.set(key, { number: value.number, surelyUntil: startedAt + life, atMostUntil: network.now() + life });
  }

  async function read(replica, key) {
    const startedAt = network.now();
    const number = (await replica.call(cache => cache.get(key)))?.number;
    const entry = model.get(key);
    const mayHit = entry !== undefined && startedAt < entry.atMostUntil + EXPIRY_SLACK_MS;
    const mayMiss = entry === undefined || network.now() > entry.surelyUntil - EXPIRY_SLACK_MS;
    if (number !== undefined) hits++;
    if (number === undefined ? mayMiss : mayHit && number === entry.number) return;
    const recent = history.filter(line => line.includes(`${key} `) || !line.includes('key:')).slice(-10);
    differences.push({ got: number, expected: entry, recent });
  }

  const operations = {
    read,
    set: (replica, key, ttl) => write(replica, key, ttl, (cache, value) => cache.set(key, value, ttl)),
    readAndSet: (replica, key, ttl) =>
      write(replica, key, ttl, async (cache, value) => (await cache.get(key), cache.set(key, value, ttl))),
    del: (replica, key) => replica.call(cache => cache.del(key)).then(() => model.delete(key)),
  };

  async function wake() {
    note('resume', paused.instance.host);
    const { instance } = paused;
    paused = undefined;
    // Its first request may run before it has read its socket.
    const key = `key:${below(KEYS)}`;
    const first = read(instance, key);
    instance.resume();
    await first;
  }

  /** A replica that wakes among strangers is in a partition, which splits the store until it has found them. */
  const isLastLinkOfPaused = replica => paused?.others.every(each => each === replica || !each.isRunning);

  const faults = {
    clear: replica => replica.call(cache => cache.clear()).then(() => model.clear()),
    idle: () => network.run(pick([100, 1_000, 20_000])),
    async kill(replica) {
      replica.crash();
      await startReplica();
    },
    async deploy(replica) {
      await startReplica();
      replica.close();
    },
    pause(replica) {
      if (paused !== undefined) return;
      replica.stall();
      const others = cluster.running.filter(each => each !== replica);
      paused = { instance: replica, others, until: network.now() + pick([300, 900, 1_500, 4_000, 15_000]) };
    },
  };

  for (let i = 0; i < OPERATIONS; i++) {
    if (paused !== undefined && network.now() >= paused.until) await wake();
    const replica = pick(awake());
    if (below(20) === 0) {
      const fault = pick(Object.keys(faults));
      if (['kill', 'deploy'].includes(fault) && isLastLinkOfPaused(replica)) await wake();
      note(fault, replica.host);
      await faults[fault](replica);
    } else {
      const name = pick(['read', 'read', 'read', 'read', 'set', 'readAndSet', 'del']);
      const [key, ttl] = [`key:${below(KEYS)}`, pick(TTLS)];
      note(name, key, ttl, replica.host, `#${history.length + 1}`);
      await operations[name](replica, key, ttl);
    }
    await network.run(pick([0, 0, 0, 5, 100]));
  }
  expect(differences.slice(0, 1)).toEqual([]);
  expect(hits).toBeGreaterThan(OPERATIONS / 20);
});
