import { withHosts } from '../hosts.js';
import { pause } from '../processes.js';
import { Cluster, type Outcome } from './cluster.js';
import { type Contender, CONTENDERS } from './contenders.js';
import type { Row } from './rows.js';
import { REPLICAS, REQUESTS_PER_SECOND, TIMEOUT_MS } from './workload.js';

export type Outcomes = Record<Contender, Outcome>;

export interface Measurement {
  readonly natsVersion: string;
  readonly outcomes: Outcomes;
}

/** Of load before the fault, and at least after the last step of one that has several. */
const MARGIN_SECONDS = 2;

/** Runs one fault on all contenders side by side, in new namespaces. */
export function measureRow(row: Row, logsWarnings: boolean): Promise<Measurement> {
  const { hasShutdownHooks = false, newReplicas = 0 } = row;
  const hostsEach = 2 + REPLICAS + newReplicas;
  return withHosts(CONTENDERS.length * hostsEach, [], async all => {
    const clusters = CONTENDERS.map((contender, position) => {
      const hosts = Array.from({ length: hostsEach }, (_, i) => all.at(position * hostsEach + i));
      return new Cluster({ contender, hosts, hasShutdownHooks, logsWarnings });
    });
    try {
      await Promise.all(clusters.map(cluster => cluster.start()));
      const outcomes = await runLoad(row, clusters);
      return {
        natsVersion: clusters[CONTENDERS.indexOf('nats')]!.brokerVersion!,
        outcomes: Object.fromEntries(CONTENDERS.map((contender, i) => [contender, outcomes[i]])) as Outcomes,
      };
    } finally {
      await Promise.all(clusters.map(cluster => cluster.close()));
    }
  });
}

async function runLoad(row: Row, clusters: readonly Cluster[]): Promise<Outcome[]> {
  await Promise.all(clusters.map(cluster => cluster.startLoad(row.timeoutMs ?? TIMEOUT_MS)));
  const startedAt = performance.now();
  await pause(MARGIN_SECONDS * 1_000);
  await Promise.all(clusters.map(async cluster => row.inject(cluster)));
  // A deploy that overruns extends the load of all contenders, so that their totals stay equal.
  const seconds = MARGIN_SECONDS + Math.max(row.seconds, Math.ceil((performance.now() - startedAt) / 1_000));
  return Promise.all(clusters.map(cluster => cluster.finishLoad(seconds * REQUESTS_PER_SECOND)));
}
