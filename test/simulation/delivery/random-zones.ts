import { STRATEGIES } from '../../../lib/engine/context/engine-options.js';
import type { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { emitEvents } from '../../support/nodes/deployment.js';
import type { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Consecutive seeds cover every strategy, and clusters that mix them. */
const CHOICES = ['hub-and-spoke', 'mixed', ...STRATEGIES];

const sent = ({ node }) => node.metrics().bytesSentAcrossZones;

/** What the random-faults test adds for a cluster in zones of unequal size. */
export class RandomZones {
  private names: string[];
  private strategy: string;
  private remoteMs: number;
  private zoneOf = new Map<string, string>();

  constructor(
    private random: SeededRandom,
    seed: number,
  ) {
    this.names = Array.from({ length: 2 + random.below(4) }, (_, i) => `zone-${i}`);
    this.strategy = CHOICES[seed % CHOICES.length];
    this.remoteMs = this.pick([0, 1, 40]);
  }

  toString() {
    return `${this.strategy} in ${this.names.length} zones, ${this.remoteMs} ms further apart`;
  }

  options = (host: string) => {
    this.zoneOf.set(host, this.names[Math.floor(this.names.length * this.random.unit() ** 1.5)]);
    return { zone: this.zoneOf.get(host), strategy: this.strategy === 'mixed' ? this.pick(STRATEGIES) : this.strategy };
  };

  conditions(local) {
    const remote = { ...local, latencyMs: local.latencyMs + this.remoteMs };
    return (from, to) => (this.zoneOf.get(from.address) === this.zoneOf.get(to.address) ? local : remote);
  }

  faults({ network, instances }: NodeCluster, awake) {
    const sever = (some, others) => {
      for (const a of some) {
        for (const b of others) {
          network.block(a.endpoint, b.endpoint);
          network.block(b.endpoint, a.endpoint);
        }
      }
    };
    const inZone = (zone: string) => instances.filter(({ node }) => node.zone === zone);
    return {
      stallHub: () => awake().length > 1 && this.hubOf(awake()).stall(),
      cutHub: () => {
        const hub = this.hubOf(awake());
        sever(
          [hub],
          instances.filter(({ node }) => node.zone !== hub.node.zone),
        );
      },
      cutZone: ({ node }) => network.partition(inZone(node.zone).map(({ host }) => host)),
      severZones: ({ node }) =>
        sever(inZone(node.zone), inZone(this.pick(this.names.filter(name => name !== node.zone)))),
    };
  }

  activities(deployment: NodeCluster, awake, logUniform) {
    const scope = () => this.pick([undefined, [this.pick(this.names)], [this.pick(this.names), this.pick(this.names)]]);
    return {
      emitScoped: instance =>
        emitEvents(deployment, instance, logUniform(1, 300), logUniform(10, 3_000), [this.pick(this.names)]),
      emitToOwnZone: instance =>
        emitEvents(deployment, instance, logUniform(1, 5), logUniform(10, 100_000), [instance.node.zone]),
      emitMixed(instance) {
        for (let i = logUniform(2, 20); i > 0; i--)
          emitEvents(deployment, instance, 1, logUniform(10, 20_000), scope());
      },
      join: async () => emitEvents(deployment, await deployment.start(), this.random.below(3), 40, scope()),
      crashHub: () => awake().length > 2 && this.hubOf(awake()).crash(),
    };
  }

  /** One of the three instances that have sent the most to other zones. */
  private hubOf(instances) {
    return this.pick(instances.toSorted((a, b) => sent(b) - sent(a)).slice(0, 3));
  }

  private pick(list) {
    return list[this.random.below(list.length)];
  }
}
