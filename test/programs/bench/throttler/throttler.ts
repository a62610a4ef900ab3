import { UsageError } from '../../../support/processes/program.js';
import type { Bench } from '../bench.js';
import { countOption } from '../list-option.js';
import { cpuSeconds, pause } from '../processes.js';
import { median } from '../statistics.js';
import { textTable } from '../text-table.js';
import { missingBroker } from '../transports/broker.js';
import { atMost, medianAtMost, type Verdict, verdictsText } from '../verdicts.js';
import { Deployment } from './deployment.js';
import {
  cpuRatio,
  frozenText,
  latencyRatio,
  type Load,
  LOADS,
  type Run,
  STORAGES,
  THROTTLER_COLUMNS,
  throttlerCells,
  type ThrottlerResult,
} from './result.js';

const REPLICAS = 3;
const CALLERS = 10_000;

/** How long a replica is frozen, and how long it then has to return, ms. */
const FREEZE_MS = 1_500;

/** A steady load leaves the processes idle between requests. A busy one lets them batch. */
const CLIENTS = { steady: { clients: 1, pauseMs: 2 }, busy: { clients: 32, pauseMs: 0 } };

/** Within a run, the storages take short turns, so that a slow moment of the machine hits them all. */
const DEFAULTS = { runs: 5, warmUpRequests: 20_000, turns: 4 };
const QUICK = { runs: 1, warmUpRequests: 3_000, turns: 2 };
const REQUESTS_PER_TURN = { steady: 400, busy: 2_000 };

export const throttler: Bench<ThrottlerResult> = {
  summary: "a throttled HTTP request to three replicas, beside the throttler's own storage and its Redis storage",

  async run({ isQuick, progress, args }) {
    const missing = missingBroker('redis');
    if (missing !== undefined) throw new UsageError(missing);
    const defaults = isQuick ? QUICK : DEFAULTS;
    const runs = countOption(args, '--runs') ?? defaults.runs;
    const deployments = STORAGES.map(storage => new Deployment(storage, REPLICAS));
    try {
      await Promise.all(deployments.map(each => each.start()));
      progress('warm-up');
      for (const each of deployments) await measure(each, 'busy', defaults.warmUpRequests);
      const result: ThrottlerResult = { steady: [], busy: [], frozenMs: [] };
      for (let run = 1; run <= runs; run++) {
        progress(`run ${run} of ${runs}`);
        for (const load of LOADS) result[load].push(await takeTurns(deployments, load, defaults.turns));
      }
      for (let run = 0; run < runs; run++) result.frozenMs.push(await slowestBesideFrozen(deployments.at(-1)!, run));
      return result;
    } finally {
      await Promise.all(deployments.map(each => each.end()));
    }
  },

  table: result =>
    `${textTable(THROTTLER_COLUMNS, throttlerCells(result))}\n${frozenText(result)}\n${verdictsText(judge(result))}`,

  isFailed: result => judge(result).some(({ isMet }) => !isMet),
};

/** Returns the latency of each request, and the CPU time of the replicas and Redis, in milliseconds. */
async function measure(deployment: Deployment, load: Load, requests: number) {
  const { clients, pauseMs } = CLIENTS[load];
  const before = cpuSeconds(deployment.pids);
  const end = deployment.sent + requests;
  const latencies: number[] = [];
  const runClient = async (): Promise<void> => {
    while (deployment.sent < end) {
      latencies.push(await timeRequest(deployment, deployment.sent % REPLICAS));
      if (pauseMs > 0) await pause(pauseMs);
    }
  };
  await Promise.all(Array.from({ length: clients }, runClient));
  return { latencies, cpuMs: (cpuSeconds(deployment.pids) - before) * 1_000 };
}

async function timeRequest(deployment: Deployment, replica: number): Promise<number> {
  const startedAt = performance.now();
  const status = await deployment.send(replica, String(deployment.sent % CALLERS));
  if (status !== 200) throw new Error(`A request with the storage ${deployment.storage} got the status ${status}.`);
  return performance.now() - startedAt;
}

/** Sends a steady load to the other replicas while one is frozen, and while it returns. */
async function slowestBesideFrozen(deployment: Deployment, run: number): Promise<number> {
  const { worker } = deployment.replicas[run % REPLICAS]!;
  let slowest = 0;
  for (const signal of ['SIGSTOP', 'SIGCONT'] as const) {
    worker.signal(signal);
    for (const end = performance.now() + FREEZE_MS; performance.now() < end; await pause(CLIENTS.steady.pauseMs)) {
      const other = (run + 1 + (deployment.sent % (REPLICAS - 1))) % REPLICAS;
      slowest = Math.max(slowest, await timeRequest(deployment, other));
    }
  }
  return slowest;
}

async function takeTurns(deployments: readonly Deployment[], load: Load, turns: number): Promise<Run> {
  const totals = deployments.map(deployment => ({ deployment, latencies: [] as number[], cpuMs: 0 }));
  for (let turn = 0; turn < turns; turn++) {
    for (const total of totals) {
      const { latencies, cpuMs } = await measure(total.deployment, load, REQUESTS_PER_TURN[load]);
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

function judge(result: ThrottlerResult): Verdict[] {
  return [
    ...LOADS.flatMap(load => medianAtMost(load, 'added latency against Redis', result[load].map(latencyRatio), 1)),
    ...LOADS.flatMap(load => medianAtMost(load, 'CPU against Redis', result[load].map(cpuRatio), 1)),
    atMost('frozen', 'slowest request, ms', Math.max(...result.frozenMs), 150),
  ];
}
