import { once } from 'node:events';
import { Agent, get, type IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { freeTcpPort } from '../../../support/processes/free-ports.js';
import { UsageError } from '../../../support/processes/program.js';
import { spreadText } from '../../report/text.js';
import type { Bench } from '../bench.js';
import { countOption } from '../list-option.js';
import { cpuSeconds, pause, until, Worker } from '../processes.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';
import { type Broker, missingBroker, startBroker } from '../transports/broker.js';
import { medianAtMost, type Verdict, verdictsText } from '../verdicts.js';
import type { ReplicaSetup } from './replica.js';

const STORAGES = ['memory', 'redis', 'gwyh'] as const;
const REPLICAS = 3;
const CALLERS = 10_000;

/** A steady load leaves the processes idle between requests. A busy one lets them batch. */
const LOADS = { steady: { clients: 1, pauseMs: 2 }, busy: { clients: 32, pauseMs: 0 } };

/** Within a run, the storages take short turns, so that a slow moment of the machine hits them all. */
const DEFAULTS = { runs: 5, warmUpRequests: 20_000, turns: 4 };
const QUICK = { runs: 1, warmUpRequests: 3_000, turns: 2 };
const REQUESTS_PER_TURN = { steady: 400, busy: 2_000 };

type Storage = ReplicaSetup['storage'];
type Load = keyof typeof LOADS;
type Figures = { medianMs: number; cpuMs: number };
type Run = Record<Storage, Figures>;
type ThrottlerResult = Record<Load, Run[]>;

/** The replicas with one storage, and their Redis if they need one. */
class Deployment {
  private redis: Broker | undefined;
  private readonly replicas: { worker: Worker; port: number }[] = [];
  private readonly agent = new Agent({ keepAlive: true });
  private sent = 0;

  constructor(readonly storage: Storage) {}

  async start(): Promise<void> {
    if (this.storage === 'redis') this.redis = await startBroker('redis');
    const common = { storage: this.storage, port: this.redis?.port ?? (await freeTcpPort()) };
    for (let i = 0; i < REPLICAS; i++) {
      const setup = JSON.stringify({ ...common, isFirst: i === 0 } satisfies ReplicaSetup);
      const [worker, port] = await Worker.start<number>(new URL('./replica.js', import.meta.url), [setup]);
      this.replicas.push({ worker, port });
    }
    for (const { worker } of this.replicas) await until(() => worker.ask({}), 60_000, 'the replicas to connect');
  }

  /** Returns the latency of each request, and the CPU time of the replicas and Redis, in milliseconds. */
  async measure(load: Load, requests: number): Promise<{ latencies: number[]; cpuMs: number }> {
    const { clients, pauseMs } = LOADS[load];
    const pids = [...this.replicas.map(({ worker }) => worker.pid), ...(this.redis ? [this.redis.pid] : [])];
    const before = cpuSeconds(pids);
    const end = this.sent + requests;
    const latencies: number[] = [];
    const runClient = async (): Promise<void> => {
      while (this.sent < end) {
        latencies.push(await this.send());
        if (pauseMs > 0) await pause(pauseMs);
      }
    };
    await Promise.all(Array.from({ length: clients }, runClient));
    return { latencies, cpuMs: (cpuSeconds(pids) - before) * 1_000 };
  }

  async end(): Promise<void> {
    this.agent.destroy();
    await Promise.all(this.replicas.map(({ worker }) => worker.end()));
    await this.redis?.end();
  }

  private async send(): Promise<number> {
    const index = this.sent++;
    const { port } = this.replicas[index % REPLICAS]!;
    const startedAt = performance.now();
    const request = get({ host: '127.0.0.1', port, agent: this.agent, headers: { 'x-caller': index % CALLERS } });
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`A request with the storage ${this.storage} has failed: ${body}`);
    return performance.now() - startedAt;
  }
}

export const throttler: Bench<ThrottlerResult> = {
  summary: "a throttled HTTP request to three replicas, beside the throttler's own storage and its Redis storage",

  async run({ isQuick, progress, args }) {
    const missing = missingBroker('redis');
    if (missing !== undefined) throw new UsageError(missing);
    const defaults = isQuick ? QUICK : DEFAULTS;
    const runs = countOption(args, '--runs') ?? defaults.runs;
    const deployments = STORAGES.map(storage => new Deployment(storage));
    try {
      await Promise.all(deployments.map(each => each.start()));
      progress('warm-up');
      for (const each of deployments) await each.measure('busy', defaults.warmUpRequests);
      const result: ThrottlerResult = { steady: [], busy: [] };
      for (let run = 1; run <= runs; run++) {
        progress(`run ${run} of ${runs}`);
        for (const load of ['steady', 'busy'] as const)
          result[load].push(await takeTurns(deployments, load, defaults.turns));
      }
      return result;
    } finally {
      await Promise.all(deployments.map(each => each.end()));
    }
  },

  table(result) {
    const rows = Object.entries(result).flatMap(([load, runs]) =>
      STORAGES.map(storage => [
        `${load}, ${storage}`,
        spreadText(runs.map(run => run[storage].medianMs)),
        spreadText(runs.map(run => run[storage].cpuMs)),
      ]),
    );
    const head = ['Load and storage', 'Median latency, ms', 'CPU per request, ms'];
    return `${textTable(head, rows)}\n${verdictsText(judge(result))}`;
  },

  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};

async function takeTurns(deployments: readonly Deployment[], load: Load, turns: number): Promise<Run> {
  const totals = deployments.map(deployment => ({ deployment, latencies: [] as number[], cpuMs: 0 }));
  for (let turn = 0; turn < turns; turn++) {
    for (const total of totals) {
      const { latencies, cpuMs } = await total.deployment.measure(load, REQUESTS_PER_TURN[load]);
      total.latencies.push(...latencies);
      total.cpuMs += cpuMs;
    }
  }
  return Object.fromEntries(
    totals.map(({ deployment, latencies, cpuMs }) => [
      deployment.storage,
      { medianMs: median(latencies), cpuMs: cpuMs / latencies.length },
    ]),
  ) as Run;
}

/** A storage adds what it takes beyond the throttler's own. */
const addedLatency = ({ memory, redis, gwyh }: Run): number =>
  (gwyh.medianMs - memory.medianMs) / Math.max(redis.medianMs - memory.medianMs, 0);
const cpu = ({ redis, gwyh }: Run): number => gwyh.cpuMs / redis.cpuMs;

/** A busy load's latency is mostly queueing, and is not judged. */
function judge({ steady, busy }: ThrottlerResult): Verdict[] {
  return [
    ...medianAtMost('steady', 'added latency against Redis', steady.map(addedLatency), 0.5),
    ...medianAtMost('steady', 'CPU against Redis', steady.map(cpu), 1),
    ...medianAtMost('busy', 'CPU against Redis', busy.map(cpu), 1),
  ];
}
