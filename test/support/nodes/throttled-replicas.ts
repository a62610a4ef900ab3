import { GwyhThrottlerStorage } from '../../../lib/adapters/throttler/index.js';
import { NodeCluster } from './node-cluster.js';

/** Replicas of one service on a virtual network, each with a throttler's storage. */
export class ThrottledReplicas extends NodeCluster {
  readonly storages: GwyhThrottlerStorage[] = [];

  static async start(size: number, storageOptions = {}, seed = 1) {
    const replicas = new ThrottledReplicas(seed);
    for (let i = 0; i < size; i++) await replicas.launch({}, storageOptions);
    await replicas.pass(3_000);
    return replicas;
  }

  /** Starts one more replica, without waiting for its join. Returns its index. */
  async launch(nodeOptions = {}, storageOptions = {}) {
    const node = this.create({ service: 'shop', ...nodeOptions });
    this.storages.push(new GwyhThrottlerStorage(node, storageOptions));
    await node.start();
    return this.storages.length - 1;
  }

  hit(replica: number, caller = 'ann', { ttl = 600_000, limit = 10, blockDuration = 600_000 } = {}) {
    return this.storages[replica].increment(caller, ttl, limit, blockDuration, 'default');
  }

  /** Sends requests in sequence, to these replicas in turn. Returns how many were admitted. */
  async admitted(count: number, replicas: number[], caller = 'ann', throttler = {}) {
    let admitted = 0;
    for (let i = 0; i < count; i++) {
      const hit = this.hit(replicas[i % replicas.length], caller, throttler);
      await this.network.run(20);
      if (!(await this.outcome(hit)).isBlocked) admitted++;
    }
    return admitted;
  }

  /** Sends the requests of each caller at once. Returns how many of each caller's were admitted. */
  burst(count: number, replicas: number[], callers: string[], throttler = {}) {
    const admittedOf = async caller => {
      const hits = Array.from({ length: count }, (_, i) => this.hit(replicas[i % replicas.length], caller, throttler));
      return (await Promise.all(hits)).filter(({ isBlocked }) => !isBlocked).length;
    };
    return this.outcome(Promise.all(callers.map(admittedOf)));
  }
}

/** Enough callers that each of a few replicas decides for some. */
export const callers = (prefix: string, length = 20) => Array.from({ length }, (_, i) => `${prefix} ${i}`);

/** Expects one number for each of those callers. */
export const each = (value: number, length = 20) => Array(length).fill(value);
