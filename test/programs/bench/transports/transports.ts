import type { Bench, BenchOptions } from '../bench.js';
import { versionOf } from '../environment.js';
import { type NetworkPath, withHosts } from '../hosts.js';
import { choicesOption, listOption } from '../list-option.js';
import { roundedAll } from '../statistics.js';
import { missingBroker } from './broker.js';
import { Cluster } from './cluster.js';
import { FLAT_OUT_SECONDS, measureInRounds, roundsOf, type TransportFigures } from './rounds.js';
import { transportsTable } from './transports-table.js';
import { EVENT_KINDS, type TransportName, TRANSPORTS } from './transport.js';

export type { TransportFigures };

/** The numbers of listeners measured, and the one that the figures at the top of the result are of. */
const LISTENERS = [3, 8];
export const MAIN_LISTENERS = 3;

/** gwyh's figures divided by those of NATS. Throughput is better above 1, the others below. */
export interface Ratio {
  readonly throughput: number;
  readonly latencyP50: number;
  readonly latencyP99: number;
  readonly cpu: number;
}

export interface ListenersFigures {
  readonly listeners: number;
  readonly transports: Partial<Record<TransportName, TransportFigures>>;
  readonly ratio?: Ratio;
}

export interface TransportsResult extends ListenersFigures {
  readonly path: NetworkPath;
  readonly rounds: number;
  readonly flatOutSeconds: number;
  readonly versions: Partial<Record<TransportName, string>>;
  /** What was left out, and how to get it. */
  readonly missing: readonly string[];
  readonly byListeners: readonly ListenersFigures[];
}

export const transports: Bench<TransportsResult> = {
  summary: `Nest applications over ${TRANSPORTS.join(' and ')}: throughput, latency and bursts`,
  run,
  table: transportsTable,
};

async function run(options: BenchOptions): Promise<TransportsResult> {
  const only = listOption(options.args, '--only') ?? [...TRANSPORTS];
  const counts =
    listOption(options.args, '--listeners')?.map(Number) ?? (options.isQuick ? [MAIN_LISTENERS] : LISTENERS);
  const [kind] = choicesOption(options.args, '--events', EVENT_KINDS);
  const missing = only.flatMap(name => (name === 'nats' ? (missingBroker(name) ?? []) : []));
  for (const line of missing) options.progress(line);
  const names = TRANSPORTS.filter(name => only.includes(name) && (name === 'gwyh' || missing.length === 0));
  const versions: Partial<Record<TransportName, string>> = {};
  const byListeners: ListenersFigures[] = [];
  return withHosts(Math.max(...counts) + 2, options.args, async hosts => {
    for (const listeners of counts) {
      const clusters: Cluster[] = [];
      for (const name of names) {
        options.progress(`starting ${name} with ${listeners} listeners`);
        const cluster = await Cluster.start(name, listeners, hosts, true, kind);
        clusters.push(cluster);
        versions[name] = describe(cluster);
      }
      const figures = await measureInRounds(clusters, options);
      const ratio = ratioOf(figures);
      byListeners.push({ listeners, transports: figures, ...(ratio !== undefined && { ratio }) });
    }
    const main = byListeners.find(({ listeners }) => listeners === MAIN_LISTENERS) ?? byListeners[0]!;
    return {
      ...main,
      path: hosts.path,
      rounds: roundsOf(options),
      flatOutSeconds: FLAT_OUT_SECONDS,
      versions,
      missing,
      byListeners,
    };
  });
}

function ratioOf({ gwyh, nats }: Partial<Record<TransportName, TransportFigures>>): Ratio | undefined {
  if (gwyh === undefined || nats === undefined) return undefined;
  return roundedAll({
    throughput: gwyh.receivedPerSecond / nats.receivedPerSecond,
    latencyP50: gwyh.latencyMs.p50 / nats.latencyMs.p50,
    latencyP99: gwyh.latencyMs.p99 / nats.latencyMs.p99,
    cpu: gwyh.cpuSecondsPerMillion / nats.cpuSecondsPerMillion,
  });
}

function describe({ broker }: Cluster): string {
  if (broker === undefined) return `@nestjs/microservices ${versionOf('@nestjs/microservices')}`;
  return `nats ${broker.version}, @nats-io/transport-node ${versionOf('@nats-io/transport-node')}`;
}
