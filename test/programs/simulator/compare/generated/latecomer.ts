import type { Cluster } from '../../nodes/cluster.js';
import type { Application } from './application.js';
import type { Fleet } from './fleet.js';
import type { LateJoinPlan } from './plan.js';

/** A name of its own, because the virtual network does not say who asks DNS. */
const SEED_NAME = 'late-seeds.test';
/** The time that it gets to join. It is fixed, so that every build runs equally long. */
const JOIN_MS = 20_000;

/** A listener that runs for a while before it can join. */
export class Latecomer {
  application: Application | undefined;
  /** Its host, while it cannot join. */
  private blockedHost: number | undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly fleet: Fleet,
    private readonly plan: LateJoinPlan,
  ) {}

  async run(): Promise<void> {
    const { cluster, fleet, plan } = this;
    await cluster.sleep(plan.atMs);
    const address = cluster.network.newAddress();
    this.blockedHost = cluster.hostOf(address);
    this.application = await fleet.startAt(address, 'listener', service => ({
      ...service,
      options: { ...service.options, peers: [SEED_NAME] },
    }));
    await cluster.sleep(plan.forMs);
    this.blockedHost = undefined;
    fleet.listed.add(address);
    await cluster.sleep(JOIN_MS);
  }

  blocksPath(from: number, to: number): boolean {
    return this.plan.cause === 'network' && (from === this.blockedHost || to === this.blockedHost);
  }

  blocksName(name: string): boolean {
    return this.plan.cause === 'dns' && name === SEED_NAME && this.blockedHost !== undefined;
  }
}
