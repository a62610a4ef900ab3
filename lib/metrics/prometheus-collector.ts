import { Counter, Gauge, type Metric, type Registry } from 'prom-client';
import type { GwyhCache } from '../cache/index.js';
import type { GwyhClientProxy, GwyhServer } from '../index.js';
import { type GwyhNode, GwyhOptionsError, isVisitor } from '../runtime/index.js';
import { readCaches } from './cache-readings.js';
import { DROPS_NAME, FAMILIES, type Family, type Reading, type Series } from './prometheus-families.js';

/**
 * The objects whose metrics `registerGwyhMetrics()` exports. Only `node` is required.
 *
 * @publicApi
 */
export interface GwyhMetricSources {
  /** The source of the node's metrics, the statistics per pattern, and the metrics of all its caches. */
  node: GwyhNode;
  /** Adds the client's metrics. Default: none. */
  client?: Pick<GwyhClientProxy, 'metrics'>;
  /** Adds the server's metrics. Default: none. */
  server?: Pick<GwyhServer, 'metrics'>;
  /** Exports this cache apart from the node's others, in series without the `cache` label. Default: none. */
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
    for (const family of FAMILIES) registry.registerMetric(this.createMetric(family));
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

  private createMetric(family: Family): Metric {
    const { name, help, aggregator } = family;
    const options = { name, help, aggregator, labelNames: [LABEL, ...family.labelNames], registers: [] };
    const readSeries = () => this.readSeries(family);
    switch (family.type) {
      case 'gauge':
        return new Gauge({
          ...options,
          collect() {
            this.reset();
            for (const { labels, value } of readSeries()) this.set(labels, value);
          },
        });
      case 'counter':
        return new Counter({
          ...options,
          collect() {
            // A counter has no set().
            this.reset();
            for (const { labels, value } of readSeries()) this.inc(labels, value);
          },
        });
      case 'histogram': {
        // prom-client's Histogram cannot take buckets that are counted elsewhere.
        const description = { name, help, aggregator, type: family.type };
        const get = async () => ({ ...description, values: readSeries() });
        return { ...description, get, reset: () => undefined } as unknown as Metric;
      }
    }
  }

  private readSeries(family: Family): (Series & Required<Pick<Series, 'labels'>>)[] {
    return this.read().flatMap(snapshot =>
      family.seriesOf(snapshot).map(series => ({ ...series, labels: { [LABEL]: snapshot.name, ...series.labels } })),
    );
  }

  /** A scrape collects all metrics synchronously, so they share one reading. */
  private read(): Snapshot[] {
    if (this.snapshots !== undefined) return this.snapshots;
    void Promise.resolve().then(() => {
      this.snapshots = undefined;
    });
    this.removeClosed();
    const caches = [...this.sources.values()].map(({ cache }) => cache);
    this.snapshots = [...this.sources].map(([name, { node, client, server, cache }]) => ({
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
      ...readCaches(node, cache, caches),
    }));
    return this.snapshots;
  }

  private removeClosed(): void {
    for (const [name, { node }] of this.sources) if (node.isClosed) this.sources.delete(name);
  }
}
