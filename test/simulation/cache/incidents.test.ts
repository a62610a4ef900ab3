import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const MINUTE = 60_000;
const STEP_MS = 2_000;
const NAME = 'shop.test';

/** Four replicas with a cache. Discovery lists each from its start to its end. */
class Shop {
  cluster = new NodeCluster(1, { conditions: { loss: 0.01 } });
  pods = [];
  discovery;
  lookups = 0;

  static async open(discovery) {
    const shop = Object.assign(new Shop(), { discovery });
    for (let i = 0; i < 4; i++) await shop.start();
    await shop.pass(70_000);
    return shop;
  }

  get hosts() {
    return this.pods.map(({ host }) => host);
  }

  get peers() {
    if (this.discovery === 'a sample') return () => this.sample();
    return { 'a name': [NAME], 'a provider': () => this.hosts, 'fixed seeds': this.hosts.slice(-2) }[this.discovery];
  }

  /** Three of four hosts, as Consul's DNS answers. */
  sample() {
    const [random] = createHash('sha256')
      .update(String(this.lookups++))
      .digest();
    return this.hosts.length < 4 ? this.hosts : this.hosts.toSpliced(random % 4, 1);
  }

  async start({ isListed = true, ...options } = {}) {
    const pod = this.cluster.createInstance({ service: 'shop', peers: this.peers, ...options });
    pod.cache = new GwyhCache(pod.node, { ttlMs: Infinity, partitionTtlMs: '10s' });
    if (isListed) this.list([...this.pods, pod]);
    await pod.node.start();
    return pod;
  }

  async end(pod, how) {
    pod[how]();
    await this.cluster.until(() => !pod.isClosing);
    this.list(this.pods.filter(each => each !== pod));
  }

  /** Starts each successor ten seconds before an old pod ends. */
  async deploy(...ends) {
    for (const how of ends) {
      await this.start();
      await this.pass(10_000);
      await this.end(this.pods[0], how);
    }
  }

  async crashAfter(ms, options) {
    const pod = await this.start(options);
    await this.pass(ms);
    await this.end(pod, 'crash');
  }

  list(pods) {
    this.pods = pods;
    this.cluster.network.names.set(NAME, this.hosts);
  }

  pass(ms) {
    return this.cluster.pass(ms, STEP_MS);
  }

  /** How often a replica loads a new key that it reads for 40 s. */
  async countLoads(key) {
    let loads = 0;
    for (let ms = 0; ms < 40_000; ms += STEP_MS) {
      for (const { cache } of this.pods) await cache.wrap(key, () => ++loads);
      await this.pass(STEP_MS);
    }
    return loads / this.pods.length;
  }
}

const INCIDENTS = [
  {
    incident: 'a replacement in another zone',
    discoveries: ['a name'],
    async cause(shop) {
      await shop.end(shop.pods[3], 'crash');
      await shop.start({ zone: 'west' });
    },
  },
  {
    incident: 'a crash without a replacement',
    discoveries: ['a name', 'a provider'],
    cause: shop => shop.end(shop.pods[1], 'crash'),
  },
  {
    incident: 'a crash of all replicas but one',
    discoveries: ['a name'],
    async cause(shop) {
      for (const pod of shop.pods.slice(1)) await shop.end(pod, 'crash');
    },
  },
  {
    incident: 'a deploy that kills one old pod',
    discoveries: ['a name', 'fixed seeds'],
    cause: shop => shop.deploy('close', 'close', 'close', 'crash'),
  },
  {
    incident: 'a deploy without shutdown hooks',
    discoveries: ['a name', 'fixed seeds'],
    cause: shop => shop.deploy('crash', 'crash', 'crash', 'crash'),
  },
  { incident: 'a withdrawn deploy', discoveries: ['a name'], cause: shop => shop.crashAfter(6_000) },
  {
    incident: 'a cron job that ends without close()',
    discoveries: ['a name', 'a provider'],
    cause: shop => shop.crashAfter(20_000, { service: 'import', isListed: false }),
  },
  {
    incident: 'a scale-down that follows a crash',
    discoveries: ['a name'],
    async cause(shop) {
      await shop.end(shop.pods[0], 'crash');
      await shop.start();
      await shop.pass(90_000);
      await shop.end(shop.pods[0], 'close');
    },
  },
];

const PARTITIONS = [
  [1, 'a name'],
  [2, 'a name'],
  [1, 'a sample'],
  [2, 'a sample'],
  [1, 'fixed seeds'],
  [2, 'fixed seeds'],
];

describe.each(INCIDENTS)('four minutes after $incident', ({ discoveries, cause }) => {
  it.each(discoveries)('loads are normal with %s', async discovery => {
    const shop = await Shop.open(discovery);
    const normal = await shop.countLoads('before');
    await cause(shop);
    await shop.pass(4 * MINUTE);
    expect(shop.cluster.warnings).toContainEqual(expect.stringContaining('may miss invalidations'));
    expect(await shop.countLoads('after')).toBe(normal);
  });
});

it.each(PARTITIONS)(
  'no value is over 30 s old while %i of 4 replicas with %s are cut off',
  async (apart, discovery) => {
    const shop = await Shop.open(discovery);
    const { cluster, pods } = shop;
    const now = () => cluster.network.now();
    const writers = [pods[0], pods[3]];
    let oldestMs = 0;
    cluster.isolate(...cluster.nodes.slice(0, apart));
    for (let ms = 0; ms < 10 * MINUTE; ms += STEP_MS) {
      for (const { host: key, cache: writer } of writers) {
        void writer.invalidate(key);
        for (const { cache } of pods) oldestMs = Math.max(oldestMs, now() - (await cache.wrap(key, now)));
      }
      await shop.pass(STEP_MS);
    }
    expect(oldestMs).toBeGreaterThan(STEP_MS);
    expect(oldestMs).toBeLessThanOrEqual(30_000);
  },
);

it.each(['a name', 'fixed seeds'])(
  'a partition right after a deploy with %s limits lifetimes everywhere',
  async discovery => {
    const shop = await Shop.open(discovery);
    await shop.deploy('close', 'close', 'close', 'close');
    await shop.pass(10_000);
    shop.cluster.isolate(shop.pods[0].node);
    await shop.pass(3 * MINUTE);
    expect(await shop.countLoads('price')).toBe(4);
  },
);

it.each([
  ['a name fails', 'a name', shop => shop.cluster.network.names.delete(NAME)],
  ['a name is empty', 'a name', shop => shop.list([])],
  ['a provider is empty', 'a provider', shop => shop.list([])],
  ['one name of a provider fails', 'a provider', shop => shop.list([shop.pods[0], { host: 'unknown.test' }])],
])('a partition still limits lifetimes when %s', async (_name, discovery, breakLookups) => {
  const shop = await Shop.open(discovery);
  const [{ cache }] = shop.pods;
  shop.cluster.isolate(shop.pods[0].node);
  breakLookups(shop);
  await shop.pass(70_000);
  await cache.wrap('price', () => 1);
  await shop.pass(12_000);
  expect(cache.has('price')).toBe(false);
});

it('each open cache logs the beginning of a partition with the missing member, and its end', async () => {
  const shop = await Shop.open('a name');
  const lines = [];
  const record = level => line => line.includes('partitioned') && lines.push(`${level}: ${line}`);
  const { node } = await shop.start({ logger: { log: record('log'), warn: record('warn'), error: record('error') } });
  new GwyhCache(node).close();
  await shop.pass(6_000);
  const [victim] = shop.pods;
  await shop.end(victim, 'crash');
  await shop.pass(14_000);
  await new GwyhCache(node).wrap('price', () => 1);
  await shop.pass(MINUTE);
  const missing = `Missing: "shop" on "${victim.host}" (${victim.host}:6969).`;
  const problem = `GwyhCache may miss invalidations, because an instance has crashed or is unreachable (state "partitioned").`;
  expect(lines).toEqual([
    expect.stringContaining(`warn: ${problem} ${missing} Entries now expire after at most 10000 ms`),
    `log: ${problem} ${missing}`,
    ...Array(2).fill('log: GwyhCache no longer waits for a missing instance (state "partitioned" has ended).'),
  ]);
});
