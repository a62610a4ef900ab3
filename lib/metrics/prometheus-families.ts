import type { GwyhCacheStats } from '../cache/index.js';
import {
  type CacheStatus,
  type DeliveryStatistics,
  type GwyhNode,
  LATENCY_BOUNDS_MS,
  type NodeStatistics,
  type PatternStatistics,
} from '../runtime/index.js';
import type { Definition } from '../runtime/internal.js';
import type { CacheReadings } from './cache-readings.js';
import { CACHE, CLIENT, NODE, SERVER } from './prometheus-names.js';

type Part = 'node' | 'client' | 'server';

export interface Reading extends Record<Part, Record<string, number> | undefined>, CacheReadings {
  readonly instance: GwyhNode['instance'];
  readonly statistics: NodeStatistics;
  readonly patterns: readonly LabelledPattern[];
}

type Labels = Record<string, string | number>;

interface LabelledPattern {
  readonly row: PatternStatistics;
  readonly sharedLabels: Labels;
}

export interface Series {
  readonly value: number;
  readonly labels?: Labels;
  /** More labels. The client formats them once for all series that have the same object. */
  readonly sharedLabels?: Labels;
  readonly metricName?: string;
}

export interface Family {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly aggregator: 'sum' | 'min' | 'max';
  seriesOf(reading: Reading): Series[];
}

export const DROPS_NAME = 'gwyh_drops_total';
const DURATION = 'gwyh_pattern_duration_seconds';
const BUCKET = `${DURATION}_bucket`;
const BUCKET_LABELS = [...LATENCY_BOUNDS_MS.map(ms => ms / 1_000), '+Inf'].map(le => ({ le }));

/** Leaves out the handlers that have not had a message. */
export function labelPatterns(rows: readonly PatternStatistics[], common: Labels): LabelledPattern[] {
  return rows
    .filter(({ count, errors, open, backlog }) => count + errors + open + backlog > 0)
    .map(row => {
      const { kind, direction, pattern, queue, to } = row;
      const sharedLabels: Labels = { ...common, kind, direction, pattern };
      if (queue !== undefined) sharedLabels.queue = queue;
      if (to !== undefined) sharedLabels.to_service = to;
      return { row, sharedLabels };
    });
}

function family([name, help, aggregator]: Definition, seriesOf: Family['seriesOf']): Family {
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  return { name, type, help, aggregator: aggregator ?? 'sum', seriesOf };
}

/** The node's metrics whose keys are the prefix and a reason. */
function perReason(definition: Definition, prefix: string): Family {
  return family(definition, ({ node = {} }) =>
    Object.entries(node)
      .filter(([key]) => key.startsWith(prefix))
      .map(([key, value]) => ({ value, labels: { reason: key.slice(prefix.length) } })),
  );
}

function perKey(part: Part, table: Record<string, Definition>): Family[] {
  return Object.entries(table).map(([key, definition]) => {
    const divisor = key.endsWith('Ms') ? 1_000 : 1;
    return family(definition, ({ [part]: values }) =>
      values?.[key] === undefined ? [] : [{ value: values[key] / divisor }],
    );
  });
}

const perType = (definition: Definition, valueOf: (status: CacheStatus) => number): Family =>
  family(definition, ({ cacheStatuses }) =>
    cacheStatuses.map(status => ({ value: valueOf(status), labels: { cache: status.type } })),
  );

// All caches of a node have the same state.
const inState = (definition: Definition, state: CacheStatus['state']): Family =>
  family(definition, ({ cacheStatuses: [status] }) => (status ? [{ value: Number(status.state === state) }] : []));

const byReason = (definition: Definition, field: 'flushes' | 'uncached' | 'unshared'): Family =>
  family(definition, ({ cacheStatuses }) =>
    cacheStatuses.flatMap(({ type, [field]: counts = {} }) =>
      Object.entries(counts).map(([reason, value]) => ({ value, labels: { cache: type, reason } })),
    ),
  );

const fromStats = (key: keyof GwyhCacheStats): Family =>
  family(CACHE[key], ({ cacheStats }) =>
    cacheStats.flatMap(({ labels, stats }) => (stats[key] === undefined ? [] : [{ value: stats[key], labels }])),
  );

function cacheFamilies(): Family[] {
  return [
    ...(Object.keys(CACHE) as (keyof GwyhCacheStats)[]).map(fromStats),
    perType(['gwyh_cache_invalidations_sent_total', 'Invalidations sent.'], each => each.invalidationsSent),
    perType(
      ['gwyh_cache_invalidations_received_total', 'Invalidations from other nodes.'],
      each => each.invalidationsReceived,
    ),
    inState(['gwyh_cache_behind', '1 while invalidations are known to be missing.', 'max'], 'behind'),
    inState(['gwyh_cache_partitioned', '1 while members may be cut off.', 'max'], 'partitioned'),
    byReason(['gwyh_cache_flushes_by_reason_total', 'Flushes that dropped entries.'], 'flushes'),
    byReason(['gwyh_cache_uncached_total', 'Values not stored, or dropped without being named.'], 'uncached'),
    byReason(['gwyh_cache_unshared_total', 'Loads that stayed local despite distribute.'], 'unshared'),
  ];
}

/** Has a series only for the patterns whose figure is above 0. */
function perPattern(
  field: 'count' | 'open' | 'backlog' | 'errors' | 'stuck' | 'unhandled',
  name: string,
  help: string,
): Family {
  return family([name, help], ({ patterns }) =>
    patterns.filter(({ row }) => row[field]).map(({ row, sharedLabels }) => ({ value: row[field]!, sharedLabels })),
  );
}

const deliveryLabelsOf = ({ instance }: Reading, { pattern, queue, service }: DeliveryStatistics) => ({
  gwyh_service: instance.service,
  pattern,
  ...(queue !== undefined && { queue }),
  ...(service !== undefined && { to_service: service }),
});

function perDelivery(definition: Definition, valueOf: (row: DeliveryStatistics) => number): Family {
  return family(definition, reading =>
    (reading.statistics.deliveries ?? []).map(row => ({ value: valueOf(row), labels: deliveryLabelsOf(reading, row) })),
  );
}

function failuresOf(reading: Reading): Series[] {
  return (reading.statistics.deliveries ?? []).flatMap(row =>
    Object.entries(row.givenUp).map(([reason, value]) => ({
      value,
      labels: { ...deliveryLabelsOf(reading, row), reason },
    })),
  );
}

function histogramsOf({ patterns }: Reading): Series[] {
  const series: Series[] = [];
  for (const { row, sharedLabels } of patterns) {
    if (row.latency === undefined) continue;
    let total = 0;
    row.latency.buckets.forEach((count, i) => {
      total += count;
      series.push({ metricName: BUCKET, value: total, labels: BUCKET_LABELS[i], sharedLabels });
    });
    series.push({ metricName: `${DURATION}_sum`, value: row.latency.sumMs / 1_000, sharedLabels });
    series.push({ metricName: `${DURATION}_count`, value: total, sharedLabels });
  }
  return series;
}

export const FAMILIES: readonly Family[] = [
  ...perKey('node', NODE),
  ...perKey('client', CLIENT),
  ...perKey('server', SERVER),
  ...cacheFamilies(),
  perReason([DROPS_NAME, 'Dropped datagrams, frames and messages.'], 'drop.'),
  perReason(
    ['gwyh_flooding', '1 for the reason why this node floods events instead of fanning them out.', 'max'],
    'flooding.',
  ),
  family(['gwyh_info', 'Always 1. The labels name the service and its versions.', 'max'], ({ instance }) => {
    const { service, version = '', libraryVersion } = instance;
    return [{ value: 1, labels: { gwyh_service: service, version, library_version: libraryVersion } }];
  }),
  family(['gwyh_start_time_seconds', 'When the node was created, since 1970.', 'max'], ({ instance }) => [
    { value: instance.startedAt / 1_000 },
  ]),
  perPattern('count', 'gwyh_pattern_messages_total', 'Events and requests, sent or handled.'),
  perPattern('errors', 'gwyh_pattern_errors_total', 'Events and requests that failed.'),
  perPattern('open', 'gwyh_pattern_open', 'Running handlers, or sent requests that have not ended.'),
  perPattern('backlog', 'gwyh_pattern_backlog', 'Messages that wait for a handler or a member, or for a retry.'),
  perPattern('stuck', 'gwyh_pattern_stuck', 'Handlers that run far longer than usual.'),
  perPattern('unhandled', 'gwyh_pattern_unhandled_total', 'Emitted events that no member handles.'),
  perDelivery(['gwyh_delivery_waiting', 'Events that wait for a queue group or service.'], row => row.waiting),
  perDelivery(
    ['gwyh_delivery_waiting_for_key', 'Events that wait for an earlier one of their key.'],
    row => row.waitingForKey ?? 0,
  ),
  perDelivery(['gwyh_delivery_oldest_seconds', 'Age of the oldest waiting event.', 'max'], row => row.oldestMs / 1_000),
  perDelivery(['gwyh_delivery_retrying', 'Events that pause before a retry.'], row => row.retrying),
  family(['gwyh_delivery_failures_total', 'Events that were given up for a queue group or service.'], failuresOf),
  {
    name: DURATION,
    type: 'histogram',
    help: "Time until a request's first reply, or the end of an event handler.",
    aggregator: 'sum',
    seriesOf: histogramsOf,
  },
  family(['gwyh_member_avoided', "1 for each member that this node's requests avoid.", 'max'], ({ statistics }) =>
    statistics.avoided.map(({ id, service = '', host = '', reason }) => ({
      value: 1,
      labels: { member: id.slice(0, 8), member_service: service, member_host: host, reason },
    })),
  ),
];
