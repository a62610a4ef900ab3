import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { text } from 'node:stream/consumers';
import { freeTcpPort } from '../../../support/processes/free-ports.js';
import { cpuSeconds, until, Worker } from '../processes.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { ReplicaSetup } from './catalogs.js';
import { createDatabase, postgresPids } from './database.js';
import type { ReplicaStatus } from './replica.js';
import { type Contender, type PlannedRequest, REPLICAS } from './workload.js';

const REPLICA = new URL('./replica.js', import.meta.url);

/** Longest forming of a cluster on a busy machine, ms. */
const FORMING_MS = 60_000;

/** A contender's replicas, with its own database and, if it needs one, its own Redis. */
export class Deployment {
  redis: Broker | undefined;
  private readonly replicas: { worker: Worker; port: number }[] = [];
  private readonly pids: number[] = [];
  private readonly agent = new Agent({ keepAlive: true });

  constructor(readonly contender: Contender) {}

  async start(postgresHost: string): Promise<void> {
    const { contender } = this;
    const database = { host: postgresHost, database: contender };
    await createDatabase(database);
    if (['redis', 'lru', 'idle'].includes(contender)) {
      this.redis = await startBroker('redis');
      this.pids.push(this.redis.pid);
    }
    const common = { contender, database, redisPort: this.redis?.port, port: await freeTcpPort() };
    for (let i = 0; i < REPLICAS; i++) {
      const setup: ReplicaSetup = { ...common, isFirst: i === 0 };
      const [worker, port] = await Worker.start<number>(REPLICA, [JSON.stringify(setup)]);
      this.replicas.push({ worker, port });
      this.pids.push(worker.pid);
    }
    const areConnected = async () => (await this.statuses()).every(({ isConnected }) => isConnected);
    await until(areConnected, FORMING_MS, `the replicas of ${contender} to connect`);
    this.pids.push(...(await postgresPids(database)));
  }

  /** Resolves with the body of the reply. Rejects if the request has failed. */
  async send({ replica, product, isWrite }: PlannedRequest): Promise<string> {
    const url = `http://127.0.0.1:${this.replicas[replica]!.port}/products/${product}`;
    const sent = request(url, { agent: this.agent, method: isWrite ? 'POST' : 'GET' }).end();
    const [reply] = (await once(sent, 'response')) as [IncomingMessage];
    const body = await text(reply);
    if (reply.statusCode! >= 300) throw new Error(`A request to ${this.contender} has failed: ${body}`);
    return body;
  }

  /** Of the replicas, PostgreSQL and Redis, since their start. */
  cpuSeconds(): number {
    return cpuSeconds(this.pids);
  }

  async countLoads(): Promise<number> {
    return (await this.statuses()).reduce((sum, { loads }) => sum + loads, 0);
  }

  async end(): Promise<void> {
    this.agent.destroy();
    await Promise.all(this.replicas.map(({ worker }) => worker.end()));
    await this.redis?.end();
  }

  private statuses(): Promise<ReplicaStatus[]> {
    return Promise.all(this.replicas.map(({ worker }) => worker.ask<ReplicaStatus>({})));
  }
}
