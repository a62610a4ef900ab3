/** Entry point `nestjs-gwyh/prometheus`, which needs `prom-client` and does not load Nest. */
import { register } from 'prom-client';
import { GwyhArgumentError } from '../runtime/index.js';
import { Collector, type GwyhMetricSources, type MetricRegistry } from './prometheus-collector.js';
import { identityOf } from '../runtime/internal.js';

export type { GwyhMetricSources, MetricRegistry } from './prometheus-collector.js';

/**
 * Options of `registerGwyhMetrics()`.
 *
 * @publicApi
 */
export interface GwyhPrometheusOptions {
  /** Default: prom-client's global registry. */
  registry?: MetricRegistry;
  /** The value of the `gwyh_cluster` label. Default: the node's cluster name. */
  name?: string;
}

const collectors = new WeakMap<object, Collector>();

/**
 * Adds metrics to a prom-client registry. They are read at each scrape, until the node closes or the returned function
 * is called. Throws a GwyhOptionsError if the registry already has an open node of the same `name`.
 *
 * @publicApi
 */
export function registerGwyhMetrics(
  sources: GwyhMetricSources,
  { registry = register, name }: GwyhPrometheusOptions = {},
): () => void {
  if (typeof sources?.node?.members !== 'function') {
    throw new GwyhArgumentError('node', sources?.node, 'pass a GwyhNode: registerGwyhMetrics({ node }).');
  }
  let collector = collectors.get(identityOf(registry));
  if (!collector?.isRegistered) {
    collector = new Collector(registry);
    collectors.set(identityOf(registry), collector);
  }
  return collector.add(name ?? sources.node.cluster, sources);
}
