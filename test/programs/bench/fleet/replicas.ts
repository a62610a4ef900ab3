import { resolve } from 'node:path';
import { nowUs } from '../clock.js';
import type { Host } from '../hosts.js';
import { pause, until, Worker } from '../processes.js';
import { percentile } from '../statistics.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { Contender } from './result.js';
import type { Tally, Window } from './traffic.js';

export const SEED_PORT = 7_000;
const RELEASE_SEED_PORT = 8_000;

export interface Setup {
  readonly transport: Contender;
  readonly index: number;
  readonly count: number;
  readonly host: string;
  /** The broker's, or the first replica's. */
  readonly port: number;
  /** The `index.js` of another build. */
  readonly library: string | undefined;
}

export interface NodesSetup {
  readonly host: string;
  readonly seedPort: number;
  readonly firstPort: number;
  readonly count: number;
  readonly clusterSize: number;
  readonly listens: boolean;
}

export interface Outcome extends Omit<Tally, 'delaysMs'> {
  readonly lost: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Processes in which every replica emits and listens. */
export class Replicas {
  constructor(
    private readonly workers: Worker[],
    readonly count = workers.length,
    private readonly broker?: Broker,
    private readonly startWorker?: (index: number) => Promise<Worker>,
  ) {}

  /**
   * Starts one Nest process for each.
   * @param release the `index.js` of the contender `release`. It must lie in this checkout, to use the same Nest.
   */
  static async start(transport: Contender, count: number, host: Host, release?: string): Promise<Replicas> {
    const { address, prefix } = host;
    const hasBroker = transport === 'redis' || transport === 'nats';
    const broker = hasBroker ? await startBroker(transport, address, prefix) : undefined;
    const library = transport === 'release' ? resolve(release!) : undefined;
    const port = broker?.port ?? (library === undefined ? SEED_PORT : RELEASE_SEED_PORT);
    async function startWorker(index: number): Promise<Worker> {
      const setup: Setup = { transport, index, count, host: address, port, library };
      const [worker] = await Worker.start(new URL('replica.js', import.meta.url), [JSON.stringify(setup)], { prefix });
      return worker;
    }
    const workers = await Promise.all(Array.from({ length: count }, (_, index) => startWorker(index)));
    return new Replicas(workers, count, broker, startWorker);
  }

  /** Stops a replica gracefully, and starts another in its place. That one emits after the next `emit()`. */
  async replace(index: number): Promise<void> {
    const old = this.workers[index]!;
    old.signal('SIGTERM');
    await until(() => old.hasExited, 60_000, 'the end of a replica');
    this.workers[index] = await this.startWorker!(index);
  }

  /** The sum of a metric of the nodes. */
  async total(metric: string): Promise<number> {
    const values = await Promise.all(this.workers.map(worker => worker.ask<number>({ metric })));
    return values.reduce((sum, value) => sum + value);
  }

  /** Includes the broker's. */
  get pids(): number[] {
    return [...this.workers, this.broker].flatMap(each => each?.pid ?? []);
  }

  /** The rate is that of all together. */
  async emit(eventsPerSecond: number): Promise<void> {
    await Promise.all(
      this.workers.map(worker => worker.ask({ eventsPerSecond: eventsPerSecond / this.workers.length })),
    );
  }

  async outcomeOf(window: Window): Promise<Outcome> {
    const tallies = await Promise.all(this.workers.map(worker => worker.ask<Tally>(window)));
    const total = (name: 'sent' | 'missed'): number => tallies.reduce((sum, tally) => sum + tally[name], 0);
    const delaysMs = tallies.flatMap(tally => tally.delaysMs);
    return {
      sent: total('sent'),
      lost: total('sent') * (this.count - 1) - delaysMs.length,
      p50Ms: percentile(delaysMs, 0.5),
      p99Ms: percentile(delaysMs, 0.99),
      missed: total('missed'),
      downs: tallies.flatMap(({ downs }) => downs),
    };
  }

  async end(): Promise<void> {
    await Promise.all([...this.workers, this.broker].map(each => each?.end()));
  }
}

/** Starts one process with many nodes. Also resolves with their ids. */
export function startNodes(
  { address, prefix }: Host,
  own: Omit<NodesSetup, 'host' | 'seedPort'>,
): Promise<[Worker, string[]]> {
  const setup: NodesSetup = { ...own, host: address, seedPort: SEED_PORT };
  return Worker.start(new URL('nodes.js', import.meta.url), [JSON.stringify(setup)], { prefix });
}

export async function passWindow(seconds: number): Promise<Window> {
  const fromUs = nowUs();
  await pause(1_000 * seconds);
  return { fromUs, toUs: nowUs() };
}
