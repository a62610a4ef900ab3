import type { Bench, BenchOptions } from '../bench.js';
import { type NetworkPath, withHosts } from '../hosts.js';
import { listOption } from '../list-option.js';
import { missingBroker } from '../transports/broker.js';
import { Cluster } from '../transports/cluster.js';
import { measureInRounds, type TransportFigures } from '../transports/rounds.js';
import { BARE_TRANSPORTS, type BareTransport } from '../transports/transport.js';
import { listenersTable } from '../transports/transports-table.js';

export const BARE_LISTENERS = 3;

export interface BareResult {
  readonly path: NetworkPath;
  readonly listeners: number;
  readonly transports: Partial<Record<BareTransport, TransportFigures>>;
}

export const bare: Bench<BareResult> = {
  summary: 'GwyhNode, nats.js and sealed datagrams without Nest: throughput, latency and bursts',
  run,
  table: listenersTable,
};

function run(options: BenchOptions): Promise<BareResult> {
  const only = listOption(options.args, '--only');
  return withHosts(BARE_LISTENERS + 2, options.args, async hosts => {
    const clusters: Cluster[] = [];
    for (const name of BARE_TRANSPORTS.filter(each => only?.includes(each) ?? true)) {
      const missing = name === 'nats' ? missingBroker(name) : undefined;
      if (missing === undefined) clusters.push(await Cluster.start(name, BARE_LISTENERS, hosts, false));
      else options.progress(missing);
    }
    return { path: hosts.path, listeners: BARE_LISTENERS, transports: await measureInRounds(clusters, options) };
  });
}
