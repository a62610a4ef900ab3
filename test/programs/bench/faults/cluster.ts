import type { Host } from '../hosts.js';
import { Worker } from '../processes.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { Contender } from './contenders.js';
import { dropBetween } from './firewall.js';
import type { GatewayCommand } from './gateway.js';
import type { LoadResult } from './open-loop.js';
import type { ReplicaCommand } from './replica.js';
import { RunLog } from './run-log.js';
import type { ProcessSetup } from './transport.js';
import { REPLICAS } from './workload.js';

export interface ClusterOptions {
  readonly contender: Contender;
  /** The gateway's, the broker's, and one for each replica. Replicas beyond {@link REPLICAS} wait to be started. */
  readonly hosts: readonly Host[];
  readonly hasShutdownHooks: boolean;
  readonly logsWarnings: boolean;
}

export interface Outcome extends LoadResult {
  readonly ranTwice: number;
}

const GATEWAY = new URL('./gateway.js', import.meta.url);
const REPLICA = new URL('./replica.js', import.meta.url);

/** A gateway and its replicas on one transport, each on its own host. */
export class Cluster {
  private readonly runLog = new RunLog();
  private readonly gatewayHost: Host;
  private readonly brokerHost: Host;
  private readonly replicaHosts: readonly Host[];
  private broker?: Broker;
  private gateway?: Worker;
  private replicas: readonly Worker[] = [];

  constructor(private readonly options: ClusterOptions) {
    [this.gatewayHost, this.brokerHost, ...this.replicaHosts] = options.hosts as [Host, Host, ...Host[]];
  }

  get brokerVersion(): string | undefined {
    return this.broker?.version;
  }

  /** Resolves when every running replica has answered the gateway. */
  async start(): Promise<void> {
    if (this.options.contender === 'nats') {
      this.broker = await startBroker('nats', this.brokerHost.address, this.brokerHost.prefix);
    }
    // Later replicas load their modules now, because that would take a core from the measurement.
    [this.gateway, ...this.replicas] = await Promise.all([
      this.startProcess(GATEWAY, 'gateway', this.gatewayHost),
      ...this.replicaHosts.map((host, i) => this.startProcess(REPLICA, `replica ${i}`, host)),
    ]);
    await Promise.all(Array.from({ length: REPLICAS }, (_, i) => this.startReplica(i)));
    await this.askGateway({ type: 'warmUp' });
  }

  startLoad(timeoutMs: number): Promise<void> {
    return this.askGateway({ type: 'start', timeoutMs });
  }

  async finishLoad(total: number): Promise<Outcome> {
    const result = await this.askGateway<LoadResult>({ type: 'finish', total });
    return { ...result, ranTwice: this.runLog.countRepeated() };
  }

  startReplica(index: number): Promise<void> {
    const { hasShutdownHooks } = this.options;
    return this.commandReplica(index, { type: 'start', hasShutdownHooks, runLog: this.runLog.path });
  }

  commandReplica(index: number, command: ReplicaCommand): Promise<void> {
    return this.replica(index).ask(command);
  }

  replica(index: number): Worker {
    return this.replicas[index]!;
  }

  /** Cuts the path that a replica's requests arrive on: from the broker if there is one, else from the gateway. */
  cutRequestPath(index: number): Promise<void> {
    return dropBetween(this.replicaHosts[index]!, this.broker === undefined ? this.gatewayHost : this.brokerHost);
  }

  async close(): Promise<void> {
    await Promise.all([this.gateway, ...this.replicas].map(worker => worker?.end()));
    await this.broker?.end();
    this.runLog.close();
  }

  private async startProcess(module: URL, name: string, { prefix }: Host): Promise<Worker> {
    const { contender, logsWarnings } = this.options;
    const addresses =
      this.broker === undefined
        ? [this.gatewayHost, ...this.replicaHosts.slice(0, REPLICAS)].map(({ address }) => address)
        : [`nats://${this.brokerHost.address}:${this.broker.port}`];
    const setup: ProcessSetup = { name, contender, addresses, logsWarnings };
    const [worker] = await Worker.start(module, [JSON.stringify(setup)], { prefix });
    return worker;
  }

  private askGateway<Answer>(command: GatewayCommand): Promise<Answer> {
    return this.gateway!.ask(command);
  }
}
