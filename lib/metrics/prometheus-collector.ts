import type { Metric, Registry } from 'prom-client';
import type { GwyhCache } from '../cache/index.js';
import type { GwyhClientProxy, GwyhServer } from '../index.js';
import { type GwyhNode, GwyhOptionsError, isVisitor } from '../runtime/index.js';
import { DROPS_NAME, FAMILIES, type Family, type Reading } from './prometheus-families.js';

/**
 * The objects whose metrics `registerGwyhMetrics()` exports. Only `node` is required.
 *
 * @publicApi
 */
export interface GwyhMetricSources {
  /** The source of the node's metrics and the statistics per pattern. */
  node: GwyhNode;
  /** Adds the client's metrics. Default: none. */
  client?: Pick<GwyhClientProxy, 'metrics'>;
  /** Adds the server's metrics. Default: none. */
  server?: Pick<GwyhServer, 'metrics'>;
  /** Adds the cache's counters. Default: none. */
  cache?: Pick<GwyhCache, 'stats'>;
}

/** A registry of either content type. */
export type MetricRegistry = Pick<Registry, 'registerMetric' | 'getSingleMetric'>;

type Snapshot = Reading & { name: string };

/** Not `cluster`, which Prometheus setups commonly use for the Kubernetes cluster. */
const LABEL = 'gwyh_cluster';

/** The metrics of one registry, shared by all its nodes. */
export class Collector {
  private readonly sources = new Map<string, GwyhMetricSources>();
  private snapshots: Snapshot[] | undefined;

  constructor(private readonly registry: MetricRegistry) {
    for (const family of FAMILIES) this.defineFamily(family);
  }

  /** False after the registry was cleared. */
  get isRegistered(): boolean {
    return this.registry.getSingleMetric(DROPS_NAME) !== undefined;
  }

  add(name: string, sources: GwyhMetricSources): () => void {
    this.removeClosed();
    if (this.sources.has(name)) {
      throw new GwyhOptionsError(
        'name',
        name,
        'the registry already has such a node. Pass another "name" or "registry".',
      );
    }
    const entry = { ...sources };
    this.sources.set(name, entry);
    return () => {
      if (this.sources.get(name) === entry) this.sources.delete(name);
    };
  }

  /** Not an instance of prom-client's classes, because its Histogram cannot take buckets that are counted elsewhere. */
  private defineFamily({ seriesOf, ...description }: Family): void {
    const metric = {
      ...description,
      reset: () => undefined,
      get: async () => ({
        ...description,
        // An OpenMetrics registry removes `_total` from it.
        name: metric.name,
        values: this.read().flatMap(snapshot =>
          seriesOf(snapshot).map(series => ({ ...series, labels: { [LABEL]: snapshot.name, ...series.labels } })),
        ),
      }),
    };
    this.registry.registerMetric(metric as unknown as Metric);
  }

  /** A scrape collects all metrics synchronously, so they share one reading. */
  private read(): Snapshot[] {
    if (this.snapshots !== undefined) return this.snapshots;
    void Promise.resolve().then(() => (this.snapshots = undefined));
    this.removeClosed();
    return (this.snapshots = [...this.sources].map(([name, { node, client, server, cache }]) => ({
      name,
      instance: node.instance,
      statistics: node.statistics(),
      node: {
        ...node.metrics(),
        ready: Number(node.isReady),
        members: node.members().filter(member => !isVisitor(member)).length,
      },
      client: client?.metrics(),
      server: server?.metrics(),
      cache: cache && { ...cache.stats() },
    })));
  }

  private removeClosed(): void {
    for (const [name, { node }] of this.sources) if (node.isClosed) this.sources.delete(name);
  }
}
