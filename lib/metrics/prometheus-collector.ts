import type { GwyhCache } from '../cache/index.js';
import type { GwyhClientProxy, GwyhServer } from '../index.js';
import { type GwyhNode, GwyhOptionsError, isVisitor } from '../runtime/index.js';
import { readCaches } from './cache-readings.js';
import { DROPS_NAME, FAMILIES, type Family, labelPatterns, type Reading, type Series } from './prometheus-families.js';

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

/** A `Registry` of `@prometheus-io/client` or `prom-client`, of either content type. */
export interface MetricRegistry {
  /** Adds a metric. */
  registerMetric(metric: never): void;
  /** The metric of this name, if there is one. */
  getSingleMetric(name: string): unknown;
}

type Snapshot = Reading & { name: string };

/** Not `cluster`, which Prometheus setups commonly use for the Kubernetes cluster. */
const LABEL = 'gwyh_cluster';

/** The metrics of one registry, shared by all its nodes. */
export class Collector {
  private readonly sources = new Map<string, GwyhMetricSources>();
  private snapshots: Snapshot[] | undefined;

  constructor(private readonly registry: MetricRegistry) {
    for (const family of FAMILIES) registry.registerMetric(this.createMetric(family) as never);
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

  /** A plain object suits both clients, and their own classes cannot take values that are counted elsewhere. */
  private createMetric(family: Family): object {
    const { help, type, aggregator } = family;
    const metric = {
      // An OpenMetrics registry renames its counters.
      name: family.name,
      help,
      type,
      aggregator,
      get: async () => ({ name: metric.name, help, type, aggregator, values: this.readSeries(family, false) }),
      // The clients that know shared labels call this for a scrape, as they do with their own histograms.
      getForPromString: async () => ({ name: metric.name, help, type, values: this.readSeries(family, true) }),
      reset: () => undefined,
    };
    return metric;
  }

  private readSeries(family: Family, mayShareLabels: boolean): Series[] {
    return this.read().flatMap(snapshot =>
      family.seriesOf(snapshot).map(series => {
        if (mayShareLabels && series.sharedLabels !== undefined) return series;
        const { sharedLabels, labels, ...rest } = series;
        return { ...rest, labels: { [LABEL]: snapshot.name, ...sharedLabels, ...labels } };
      }),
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
    this.snapshots = [...this.sources].map(([name, { node, client, server, cache }]) => {
      const statistics = node.statistics();
      const members = node.members().filter(member => !isVisitor(member)).length;
      return {
        name,
        instance: node.instance,
        statistics,
        // Not `service`, which Prometheus setups commonly use for the Kubernetes service.
        patterns: labelPatterns(statistics.patterns, { [LABEL]: name, gwyh_service: node.instance.service }),
        node: { ...node.metrics(), ready: Number(node.isReady), members },
        client: client?.metrics(),
        server: server?.metrics(),
        ...readCaches(node, cache, caches),
      };
    });
    return this.snapshots;
  }

  private removeClosed(): void {
    for (const [name, { node }] of this.sources) if (node.isClosed) this.sources.delete(name);
  }
}
