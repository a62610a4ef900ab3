import { type GwyhNode, LATENCY_BOUNDS_MS, type NodeStatistics, type PatternStatistics } from '../runtime/index.js';
import type { Definition } from '../runtime/statistics/node-metrics.js';
import { CACHE, CLIENT, NODE, SERVER } from './prometheus-names.js';

type Part = 'node' | 'client' | 'server' | 'cache';

export interface Reading extends Record<Part, Record<string, number> | undefined> {
  readonly instance: GwyhNode['instance'];
  readonly statistics: NodeStatistics;
}

export interface Series {
  readonly value: number;
  readonly labels?: Record<string, string | number>;
  readonly metricName?: string;
}

/** A metric with all its series. */
export interface Family {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram';
  readonly help: string;
  readonly aggregator: 'sum' | 'min' | 'max';
  /** Every label that a series can have. prom-client refuses any other. */
  readonly labelNames: readonly string[];
  seriesOf(reading: Reading): Series[];
}

export const DROPS_NAME = 'gwyh_drops_total';
const DROP_PREFIX = 'drop.';
const DURATION = 'gwyh_pattern_duration_seconds';
const PATTERN_LABELS = ['gwyh_service', 'kind', 'direction', 'pattern', 'queue', 'to_service'];

/** Not `service`, which Prometheus setups commonly use for the Kubernetes service. */
const labelsOf = ({ instance }: Reading, { kind, direction, pattern, queue, to }: PatternStatistics) => ({
  gwyh_service: instance.service,
  kind,
  direction,
  pattern,
  ...(queue !== undefined && { queue }),
  ...(to !== undefined && { to_service: to }),
});

function family([name, help, aggregator]: Definition, labelNames: string[], seriesOf: Family['seriesOf']): Family {
  const type = name.endsWith('_total') ? 'counter' : 'gauge';
  return { name, type, help, aggregator: aggregator ?? 'sum', labelNames, seriesOf };
}

function perKey(part: Part, table: Record<string, Definition>): Family[] {
  return Object.entries(table).map(([key, definition]) => {
    const divisor = key.endsWith('Ms') ? 1_000 : 1;
    return family(definition, [], ({ [part]: values }) => (values ? [{ value: values[key] / divisor }] : []));
  });
}

function perPattern(field: 'count' | 'errors' | 'open' | 'backlog', name: string, help: string): Family {
  return family([name, help], PATTERN_LABELS, reading =>
    reading.statistics.patterns.map(row => ({ value: row[field], labels: labelsOf(reading, row) })),
  );
}

function histogramOf(reading: Reading, row: PatternStatistics): Series[] {
  if (row.latency === undefined) return [];
  const labels = labelsOf(reading, row);
  let total = 0;
  const buckets = row.latency.buckets.map((count, i) => ({
    metricName: `${DURATION}_bucket`,
    value: (total += count),
    labels: { ...labels, le: i < LATENCY_BOUNDS_MS.length ? LATENCY_BOUNDS_MS[i] / 1_000 : '+Inf' },
  }));
  return [
    ...buckets,
    { metricName: `${DURATION}_sum`, value: row.latency.sumMs / 1_000, labels },
    { metricName: `${DURATION}_count`, value: total, labels },
  ];
}

export const FAMILIES: readonly Family[] = [
  ...perKey('node', NODE),
  ...perKey('client', CLIENT),
  ...perKey('server', SERVER),
  ...perKey('cache', CACHE),
  family([DROPS_NAME, 'Dropped datagrams, frames and messages.'], ['reason'], ({ node = {} }) =>
    Object.entries(node)
      .filter(([key]) => key.startsWith(DROP_PREFIX))
      .map(([key, value]) => ({ value, labels: { reason: key.slice(DROP_PREFIX.length) } })),
  ),
  family(
    ['gwyh_info', 'Always 1. The labels name the service and its versions.', 'max'],
    ['gwyh_service', 'version', 'library_version'],
    ({ instance }) => {
      const { service, version = '', libraryVersion } = instance;
      return [{ value: 1, labels: { gwyh_service: service, version, library_version: libraryVersion } }];
    },
  ),
  perPattern('count', 'gwyh_pattern_messages_total', 'Events and requests, sent or handled.'),
  perPattern('errors', 'gwyh_pattern_errors_total', 'Events and requests that failed.'),
  perPattern('open', 'gwyh_pattern_open', 'Running handlers, or sent requests that have not ended.'),
  perPattern('backlog', 'gwyh_pattern_backlog', 'Messages that wait for a handler, or for a member.'),
  {
    name: DURATION,
    type: 'histogram',
    help: "Time until a request's first reply, or the end of an event handler.",
    aggregator: 'sum',
    labelNames: PATTERN_LABELS,
    seriesOf: reading => reading.statistics.patterns.flatMap(row => histogramOf(reading, row)),
  },
  family(
    ['gwyh_member_avoided', "1 for each member that this node's requests avoid.", 'max'],
    ['member', 'member_service', 'member_host', 'reason'],
    ({ statistics }) =>
      statistics.avoided.map(({ id, service = '', host = '', reason }) => ({
        value: 1,
        labels: { member: id.slice(0, 8), member_service: service, member_host: host, reason },
      })),
  ),
];
