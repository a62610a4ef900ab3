/** Entry point `nestjs-gwyh/prometheus`, for `@prometheus-io/client` or `prom-client`. It does not load Nest. */
import { GwyhArgumentError, GwyhOptionsError } from '../runtime/index.js';
import { identityOf } from '../shared/index.js';
import globalRegistries from './global-registries.cjs';
import { Collector, type GwyhMetricSources, type MetricRegistry } from './prometheus-collector.js';

export type { GwyhMetricSources, MetricRegistry } from './prometheus-collector.js';

/**
 * Options of `registerGwyhMetrics()`.
 *
 * @publicApi
 */
export interface GwyhPrometheusOptions {
  /** Default: the global registry of each installed client. */
  registry?: MetricRegistry;
  /** The value of the `gwyh_cluster` label. Default: the node's cluster name. */
  name?: string;
}

const collectors = new WeakMap<object, Collector>();

/**
 * Adds metrics to a Prometheus registry. They are read at each scrape, until the node closes or the returned function
 * is called. Throws a GwyhOptionsError if the registry already has an open node of the same `name`, or if
 * there is neither a `registry` nor an installed client.
 *
 * @publicApi
 */
export function registerGwyhMetrics(
  sources: GwyhMetricSources,
  { registry, name }: GwyhPrometheusOptions = {},
): () => void {
  if (typeof sources?.node?.members !== 'function') {
    throw new GwyhArgumentError('node', sources?.node, 'pass a GwyhNode: registerGwyhMetrics({ node }).');
  }
  const registries = registry === undefined ? (globalRegistries() as MetricRegistry[]) : [registry];
  if (registries.length === 0) {
    throw new GwyhOptionsError('registry', registry, 'pass one, or install "@prometheus-io/client" or "prom-client".');
  }
  const removals = registries.map(each => collectorOf(each).add(name ?? sources.node.cluster, sources));
  return () => removals.forEach(remove => remove());
}

function collectorOf(registry: MetricRegistry): Collector {
  let collector = collectors.get(identityOf(registry));
  if (!collector?.isRegistered) {
    collector = new Collector(registry);
    collectors.set(identityOf(registry), collector);
  }
  return collector;
}
