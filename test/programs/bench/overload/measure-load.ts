import type { ProcessSetup } from '../faults/transport.js';
import { type Host, withHosts } from '../hosts.js';
import { Worker } from '../processes.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { GatewayCommand } from './gateway.js';
import type { Outcome, Outcomes } from './result.js';
import { REPLICAS, type TransportName, TRANSPORTS } from './workload.js';

const GATEWAY = new URL('./gateway.js', import.meta.url);
const REPLICA = new URL('./replica.js', import.meta.url);

/** For the gateway, the broker and the replicas. */
const HOSTS_EACH = 2 + REPLICAS;

/** A gateway and its replicas on one transport, each on its own host. */
class Cluster {
  broker: Broker | undefined;
  /** The gateway is first. */
  private workers: Worker[] = [];

  constructor(
    private readonly contender: TransportName,
    private readonly hosts: readonly Host[],
  ) {}

  async start(logsWarnings: boolean): Promise<void> {
    const { contender } = this;
    const [brokerHost, ...hosts] = this.hosts as [Host, ...Host[]];
    if (contender === 'nats') this.broker = await startBroker('nats', brokerHost.address, brokerHost.prefix);
    const addresses = this.broker
      ? [`nats://${brokerHost.address}:${this.broker.port}`]
      : hosts.map(({ address }) => address);
    this.workers = await Promise.all(
      hosts.map(async ({ prefix }, i) => {
        const setup: ProcessSetup = { name: i === 0 ? 'gateway' : `replica ${i}`, contender, addresses, logsWarnings };
        const [worker] = await Worker.start(i === 0 ? GATEWAY : REPLICA, [JSON.stringify(setup)], { prefix });
        return worker;
      }),
    );
    await this.askGateway({ type: 'warmUp' });
  }

  askGateway<Answer>(command: GatewayCommand): Promise<Answer> {
    return this.workers[0]!.ask(command);
  }

  async close(): Promise<void> {
    await Promise.all(this.workers.map(worker => worker.end()));
    await this.broker?.end();
  }
}

/** Runs one peak on both transports side by side. The processes are new, so no backlog is left from an earlier peak. */
export function measureLoad(
  load: number,
  seconds: number,
  logsWarnings: boolean,
): Promise<{ natsVersion: string; outcomes: Outcomes }> {
  return withHosts(TRANSPORTS.length * HOSTS_EACH, [], async all => {
    const clusters = TRANSPORTS.map((transport, position) => {
      const hosts = Array.from({ length: HOSTS_EACH }, (_, i) => all.at(position * HOSTS_EACH + i));
      return new Cluster(transport, hosts);
    });
    try {
      await Promise.all(clusters.map(cluster => cluster.start(logsWarnings)));
      const outcomes = await Promise.all(
        clusters.map(each => each.askGateway<Outcome>({ type: 'peak', load, seconds })),
      );
      return {
        natsVersion: clusters[TRANSPORTS.indexOf('nats')]!.broker!.version,
        outcomes: Object.fromEntries(TRANSPORTS.map((transport, i) => [transport, outcomes[i]])) as Outcomes,
      };
    } finally {
      await Promise.all(clusters.map(cluster => cluster.close()));
    }
  });
}
