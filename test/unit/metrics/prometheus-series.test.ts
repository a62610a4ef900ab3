import { Registry } from 'prom-client';
import { afterEach, expect, it, vi } from 'vitest';
import { InvalidationBus } from '../../../lib/cache/bus/invalidation-bus.js';
import { GwyhCache } from '../../../lib/cache/index.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

afterEach(() => vi.restoreAllMocks());

/** `read()` returns the series of one metric, without the labels of the cluster and the service. */
function setUp(statistics = {}) {
  const cluster = new NodeCluster();
  const node = cluster.create({ service: 'shop' });
  const registry = new Registry();
  vi.spyOn(node, 'statistics').mockReturnValue({ ...node.statistics(), ...statistics });
  const remove = registerGwyhMetrics({ node }, { registry });
  const read = async name => {
    const { values } = await registry.getSingleMetric(`gwyh_${name}`).get();
    return values.map(({ labels, value }) => {
      const own = Object.entries(labels).filter(([label]) => !label.startsWith('gwyh_'));
      return [...own.map(label => label.join('=')), value].join(' ');
    });
  };
  return { cluster, node, registry, remove, read };
}

it('exports what waits, and what was given up, for each queue group and service', async () => {
  const deliveries = [
    { pattern: 'a', queue: 'q', waiting: 1, waitingForKey: 2, oldestMs: 1_500, retrying: 3, givenUp: {} },
    { pattern: 'a', service: 'bank', waiting: 4, oldestMs: 0, retrying: 0, givenUp: { expired: 5, failed: 6 } },
  ];
  const { read } = setUp({ deliveries });
  const [group, service] = ['pattern=a queue=q', 'pattern=a to_service=bank'];
  expect(await read('delivery_waiting')).toEqual([`${group} 1`, `${service} 4`]);
  expect(await read('delivery_waiting_for_key')).toEqual([`${group} 2`, `${service} 0`]);
  expect(await read('delivery_oldest_seconds')).toEqual([`${group} 1.5`, `${service} 0`]);
  expect(await read('delivery_retrying')).toEqual([`${group} 3`, `${service} 0`]);
  expect(await read('delivery_failures_total')).toEqual([`${service} reason=expired 5`, `${service} reason=failed 6`]);
});

const row = (kind, direction, own) => ({
  kind,
  direction,
  pattern: 'a',
  count: 3,
  errors: 0,
  open: 0,
  backlog: 0,
  ...own,
});

it('exports open, waiting, stuck and unhandled messages only for the patterns that have them', async () => {
  const patterns = [
    row('event', 'handled', { open: 4, stuck: 2, latency: { buckets: [1], sumMs: 250 } }),
    row('request', 'handled'),
    row('event', 'sent', { unhandled: 3 }),
    row('request', 'sent'),
  ];
  const { read } = setUp({ patterns });
  const handler = 'kind=event direction=handled pattern=a';
  expect(await read('pattern_open')).toEqual([`${handler} 4`]);
  expect(await read('pattern_backlog')).toEqual([]);
  expect(await read('pattern_stuck')).toEqual([`${handler} 2`]);
  expect(await read('pattern_unhandled_total')).toEqual(['kind=event direction=sent pattern=a 3']);
  expect(await read('pattern_duration_seconds')).toEqual([
    `${handler} le=0.00025 1`,
    `${handler} 0.25`,
    `${handler} 1`,
  ]);
});

it('exports the start in seconds, only drops as drops, and nothing of a cache or a client that is absent', async () => {
  const { node, read } = setUp();
  expect(await read('start_time_seconds')).toEqual([`${node.instance.startedAt / 1_000}`]);
  expect(await read('drops_total')).toHaveLength(
    Object.keys(node.metrics()).filter(key => key.startsWith('drop.')).length,
  );
  for (const name of ['cache_behind', 'cache_entries', 'emits_failed_total']) expect(await read(name)).toEqual([]);
});

it("exports a cache's state, reasons and size", async () => {
  const { cluster, node, read } = setUp();
  const cache = new GwyhCache(node);
  await node.start();
  await cache.wrap('before the join', () => 1);
  const [other] = await cluster.add(1);
  await cache.invalidate(['a', 'b']);
  await cluster.outcome(new GwyhCache(other).invalidate('c', { confirm: true }));
  InvalidationBus.find(node).freshness.opened({});
  expect([await read('cache_behind'), await read('cache_partitioned')]).toEqual([['1'], ['0']]);
  expect(await read('cache_flushes_by_reason_total')).toContain('cache=GwyhCache reason=join 1');
  expect(await read('cache_invalidations_sent_total')).toEqual(['cache=GwyhCache 2']);
  expect(await read('cache_invalidations_received_total')).toEqual(['cache=GwyhCache 1']);
  for (const name of ['cache_entries', 'cache_bytes']) expect(await read(name)).toEqual(['cache=GwyhCache 0']);
});

it('gives the name of a closed or removed node to the next, which an earlier removal leaves alone', async () => {
  const { cluster, node, registry, remove, read } = setUp();
  await cluster.outcome(node.close());
  const removeNext = registerGwyhMetrics({ node: cluster.create() }, { registry });
  remove();
  expect(await read('members')).toEqual(['0']);
  removeNext();
  expect(await read('members')).toEqual([]);
});
