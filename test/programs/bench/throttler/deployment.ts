import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { freeTcpPort } from '../../../support/processes/free-ports.js';
import { until, Worker } from '../processes.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { ReplicaSetup } from './replica.js';

/** The replicas with one storage, and their Redis if they need one. */
export class Deployment {
  readonly replicas: { worker: Worker; port: number }[] = [];
  sent = 0;
  private redis: Broker | undefined;
  private readonly agent = new Agent({ keepAlive: true });

  constructor(
    readonly storage: ReplicaSetup['storage'],
    private readonly size: number,
  ) {}

  get pids(): number[] {
    return [...this.replicas.map(({ worker }) => worker.pid), ...(this.redis ? [this.redis.pid] : [])];
  }

  async start(): Promise<void> {
    const { storage, size } = this;
    if (storage === 'redis') this.redis = await startBroker('redis');
    const common = { storage, port: this.redis?.port ?? (await freeTcpPort()) };
    for (let i = 0; i < size; i++) {
      const setup = JSON.stringify({ ...common, isFirst: i === 0 } satisfies ReplicaSetup);
      const [worker, port] = await Worker.start<number>(new URL('./replica.js', import.meta.url), [setup]);
      this.replicas.push({ worker, port });
    }
    for (const { worker } of this.replicas) await until(() => worker.ask({}), 60_000, 'the replicas to connect');
  }

  /** Resolves with the response's status. */
  async send(replica: number, caller: string): Promise<number> {
    this.sent++;
    const { port } = this.replicas[replica]!;
    const request = get({ host: '127.0.0.1', port, agent: this.agent, headers: { 'x-caller': caller } });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    await text(response);
    return response.statusCode!;
  }

  async end(): Promise<void> {
    this.agent.destroy();
    await Promise.all(this.replicas.map(({ worker }) => worker.end()));
    await this.redis?.end();
  }
}
