import { nowUs, pauseUntil } from '../clock.js';
import type { PlannedEvent } from './schedule.js';
import { pause, until, Worker } from '../processes.js';
import { type Counters, readCounters } from '../shared-host.js';
import { percentile, roundedAll } from '../statistics.js';
import { type Broker, startBroker } from '../transports/broker.js';
import type { ReplicaSetup } from './applications.js';
import { countLost, latenciesOf, type ReplicaReport } from './drops.js';
import type { Network } from './networks.js';
import type { ReplicaCommand } from './replica.js';
import type { ContenderResult, Durations } from './result.js';
import { type Contender, CONTENDERS } from './workload.js';

export interface Load extends Durations {
  readonly schedule: readonly PlannedEvent[];
  /** Resolves when the replicas of all contenders are ready. */
  whenAllReady(): Promise<void>;
}

const REPLICA = new URL('./replica.js', import.meta.url);
const FIRST_PORT = 7_000;

/** Longest forming of a cluster on a busy machine, ms. */
const FORMING_MS = 60_000;

/** The contenders follow one schedule this far apart, ms, so that they do not want the cores at the same instants. */
const STAGGER_MS = 337;

/** An invalidation is lost if it has not arrived this long after the last call, ms. */
const DRAIN_MS = 2_000;

const ask = <Answer>(replica: Worker, command: ReplicaCommand) => replica.ask<Answer>(command);

/** Runs the load on new processes and hosts. */
export function measureContender(contender: Contender, network: Network, load: Load): Promise<ContenderResult> {
  return network.withHosts(async ([brokerHost, ...hosts]) => {
    const replicas: Worker[] = [];
    let broker: Broker | undefined;
    try {
      try {
        if (contender !== 'gwyh') broker = await startBroker('redis', brokerHost!.address, brokerHost!.prefix);
        const common = {
          contender,
          replicas: hosts.length,
          seed: `${hosts[0]!.address}:${FIRST_PORT}`,
          maxEntries: load.schedule.length,
        };
        for (const [i, { address, prefix }] of hosts.entries()) {
          const host = broker === undefined ? address : brokerHost!.address;
          const setup: ReplicaSetup = { ...common, host, port: broker?.port ?? FIRST_PORT + i };
          const [replica] = await Worker.start(REPLICA, [JSON.stringify(setup)], { prefix });
          replicas.push(replica);
        }
        await fillCaches(contender, replicas, load.schedule.length);
      } finally {
        await load.whenAllReady();
      }
      await pause(STAGGER_MS * CONTENDERS.indexOf(contender));
      const pids = [...replicas, ...(broker === undefined ? [] : [broker])].map(({ pid }) => pid);
      return { ...(await runLoad(replicas, pids, load)), redisVersion: broker?.version };
    } finally {
      await Promise.all(replicas.map(replica => replica.end()));
      await broker?.end();
    }
  });
}

async function fillCaches(contender: Contender, replicas: readonly Worker[], keys: number): Promise<void> {
  for (const replica of replicas) {
    await until(() => ask(replica, { type: 'isConnected' }), FORMING_MS, `the replicas of ${contender} to connect`);
    const cached = await ask<number>(replica, { type: 'fill' });
    if (cached !== keys) throw new Error(`A replica of ${contender} holds only ${cached} of ${keys} keys.`);
  }
}

async function runLoad(replicas: readonly Worker[], pids: readonly number[], load: Load): Promise<ContenderResult> {
  const { schedule, warmUpSeconds, seconds, runs } = load;
  const startUs = nowUs();
  for (const [i, replica] of replicas.entries()) {
    await ask(replica, { type: 'invalidate', startUs, events: schedule.filter(({ emitter }) => emitter === i) });
  }
  const boundsMs = Array.from({ length: runs + 1 }, (_, run) => 1_000 * (warmUpSeconds + run * seconds));
  const counters: Counters[] = [];
  for (const boundMs of boundsMs) {
    await pauseUntil(startUs + 1_000 * boundMs);
    counters.push(readCounters(pids));
  }
  await pause(DRAIN_MS);
  const reports = await Promise.all(replicas.map(replica => ask<ReplicaReport>(replica, { type: 'report' })));
  return {
    runs: boundsMs.slice(1).map((endMs, run) => {
      const events = schedule.filter(({ dueMs }) => dueMs >= boundsMs[run]! && dueMs < endMs);
      const each = (name: keyof Counters) => (counters[run + 1]![name] - counters[run]![name]) / events.length;
      const latenciesMs = latenciesOf(events, reports);
      return roundedAll({
        p50Ms: percentile(latenciesMs, 0.5),
        p99Ms: percentile(latenciesMs, 0.99),
        cpuMs: each('cpuMs'),
        bytes: each('bytes'),
        packets: each('packets'),
      });
    }),
    lost: countLost(schedule, reports),
    warnings: reports.reduce((sum, { warnings }) => sum + warnings, 0),
  };
}
