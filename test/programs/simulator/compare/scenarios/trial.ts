import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';
import { runInVirtualTime } from '../../nodes/clock.js';
import { Cluster, type Instance, type Service } from '../../nodes/cluster.js';
import type { Library } from '../../nodes/library.js';
import { Workload } from '../../nodes/workload.js';
import type { Figures } from '../figures.js';
import { Links } from './links.js';
import { LOADS } from './loads.js';
import type { LoadFigures, Scenario } from './scenario.js';

/** The pattern that bystanders handle. */
export const OTHER_PATTERN = 'mail.send';

/** One run of a scenario. */
export class Trial {
  readonly links: Links;
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly services: Record<'emitter' | 'listener' | 'bystander', Service>;
  /** For the load. The network draws from another source, so every commit gets the same calls. */
  readonly random: SeededRandom;
  private readonly text: string;
  private sent = 0;

  constructor(
    library: Library,
    readonly scenario: Scenario,
    seed: number,
  ) {
    const { kind, patterns, handlerMs, concurrency } = scenario;
    this.links = new Links(scenario.geography, seed);
    this.cluster = new Cluster(library, this.links, seed);
    this.random = new SeededRandom(seed).fork();
    this.cluster.cpu = scenario.createCpu?.(this.cluster.network, this.random.fork());
    this.workload = new Workload(this.cluster, kind);
    this.text = 'x'.repeat(scenario.bytes);
    const caches = kind === 'cache' ? ['emitter', 'listener'] : (scenario.caches ?? []);
    const parts = patterns === 'ids' ? ['*'] : Array.from({ length: patterns }, (_, i) => i);
    const handlers = parts.map(part => this.workload.handler(patternOf(part), 'billing', handlerMs));
    this.services = {
      emitter: { name: 'orders', hasCache: caches.includes('emitter') },
      listener: { name: 'billing', hasCache: caches.includes('listener'), handlers, concurrency },
      bystander: { name: 'mail', handlers: [this.workload.handler(OTHER_PATTERN, 'mail')] },
    };
  }

  get emitter(): Instance {
    return this.cluster.instances.find(each => each.service === this.services.emitter)!;
  }

  get emitters(): Instance[] {
    return this.cluster.running(this.services.emitter);
  }

  get listeners(): Instance[] {
    return this.cluster.running(this.services.listener);
  }

  get bystanders(): Instance[] {
    return this.cluster.running(this.services.bystander);
  }

  /** Sends the next message, and measures its delivery to `listeners`. */
  send(sender = this.emitter, listeners = this.listeners): Promise<void> {
    const { patterns } = this.scenario;
    const part = patterns === 'ids' ? this.sent++ : this.sent++ % patterns;
    return this.workload.send(sender, listeners, patternOf(part), this.text);
  }

  run(): Promise<Figures & LoadFigures> {
    const { cluster, scenario, workload } = this;
    return runInVirtualTime(cluster.network, async () => {
      await this.formCluster();
      this.links.loss = scenario.loss;
      await scenario.prepare?.(this);
      if (scenario.load === 'idle') await cluster.sleep(120_000);

      cluster.warnings.length = 0;
      const meter = this.meterTraffic();
      const load = typeof scenario.load === 'string' ? LOADS[scenario.load] : scenario.load;
      const [loadFigures] = await Promise.all([load(this), scenario.hasDeploy && this.deploy()]);
      // The wait for an event that never arrives does not count as traffic.
      let traffic = meter();
      await workload.drain(() => (traffic = meter()));
      return { ...workload.figures(), ...traffic, ...loadFigures, warnings: cluster.warnings.length };
    });
  }

  private meterTraffic(): () => Figures {
    const meter = this.cluster.meterTraffic();
    const { zoneBytes } = this.links;
    return () => ({ ...meter(), zoneBytes: this.links.zoneBytes - zoneBytes });
  }

  private async formCluster(): Promise<void> {
    const { cluster, scenario, services } = this;
    const all = [
      ...Array<Service>(scenario.listeners).fill(services.listener),
      ...Array<Service>(scenario.bystanders).fill(services.bystander),
      ...Array<Service>(scenario.emitters).fill(services.emitter),
    ];
    for (const service of all) {
      await cluster.start(service);
      await cluster.sleep(50);
    }
    await cluster.sleep(8_000);
    const joined = cluster.running().length;
    if (joined < all.length) throw new Error(`Only ${joined} of ${all.length} instances joined the cluster.`);
  }

  private async deploy(): Promise<void> {
    for (const listener of this.listeners.slice(0, 3)) {
      await this.cluster.replace(listener);
      await this.cluster.sleep(1_000);
    }
  }
}

export function patternOf(part: number | string): string {
  return `order.${part}.paid`;
}
