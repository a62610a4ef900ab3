import * as cacheExports from '../../../lib/cache/index.js';
import * as mainExports from '../../../lib/index.js';
import * as runtimeExports from '../../../lib/runtime/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { createDeployment, waitUntilWhole } from '../../support/nodes/deployment.js';

const CURRENT = { ...mainExports, ...runtimeExports, ...cacheExports };

/** The variable names the folder `dist/lib` of the last release. */
const folder = process.env.OLD_CACHE_RELEASE;
const OLD = folder && {
  ...(await import(`${folder}/index.js`)),
  ...(await import(`${folder}/runtime/index.js`)),
  ...(await import(`${folder}/cache/index.js`)),
};

/** A class that the replicas list. */
export class Row {}

/** The instances of a workload, without `distribute`. */
export class Replicas {
  readonly isDistributed: boolean = false;
  /** For workloads that do not choose their own number. */
  readonly size: number = 2;

  /** The exports of the release that the next instance runs. */
  nextRelease() {
    return CURRENT;
  }

  nextZone() {
    return 'default';
  }

  /** The options of the next instance of a deployment. */
  nextOptions() {
    return this.isDistributed ? { service: 'shop', Node: this.nextRelease().GwyhNode, zone: this.nextZone() } : {};
  }

  isOld(node) {
    return !(node instanceof CURRENT.GwyhNode);
  }

  exportsOf(node) {
    return this.isOld(node) ? OLD : CURRENT;
  }

  createCache(node, options) {
    return new (this.exportsOf(node).GwyhCache)(node, options);
  }

  /** Starts joined nodes, each with the cache that `create` makes for it. */
  async start(create) {
    const deployment = createDeployment(1);
    for (let i = 0; i < this.size; i++) await deployment.start(this.nextOptions());
    await waitUntilWhole(deployment);
    const { network, nodes } = deployment;
    return { network, nodes, caches: nodes.map(node => create(node)) };
  }
}

/**
 * Replicas of one service, whose caches and reads draw `distribute` at random. With an even seed, some reads have
 * `verify`. With every third seed, every third instance runs the old release. With two seeds in five, they share across
 * two zones.
 */
export class DistributingReplicas extends Replicas {
  override readonly isDistributed = true;
  override readonly size = 3;
  private readonly random;
  private readonly verifiedShare;
  private readonly hasOldMembers;
  private readonly hasZones;
  private readonly caches = [];
  private started = 0;

  constructor(seed, { allowsOld = true } = {}) {
    super();
    this.random = new SeededRandom(seed + 1_000_000);
    this.verifiedShare = seed % 2 === 0 ? 0.1 : 0;
    this.hasOldMembers = allowsOld && Boolean(OLD) && seed % 3 === 0;
    this.hasZones = seed % 5 < 2;
  }

  override nextZone() {
    return this.hasZones ? `zone-${this.started % 2}` : super.nextZone();
  }

  override nextRelease() {
    this.started++;
    return this.hasOldMembers && this.started % 3 === 0 ? OLD : CURRENT;
  }

  override createCache(node, options) {
    const { random, verifiedShare } = this;
    const cache = super.createCache(node, {
      logger: { warn() {} },
      distribute: random.unit() < 0.5,
      distributeAcrossZones: this.hasZones,
      classes: [Row],
      ...options,
    });
    const wrap = cache.wrap.bind(cache);
    const draw = () => ({ distribute: random.unit() < 0.9, verify: random.unit() < verifiedShare ? 1 : 0 });
    cache.wrap = (key, loader, own) => wrap(key, loader, { ...draw(), ...own });
    this.caches.push(cache);
    return cache;
  }

  /** The sum of a counter of `stats()`. */
  total(name) {
    return this.caches.reduce((sum, cache) => sum + (cache.stats()[name] ?? 0), 0);
  }
}
