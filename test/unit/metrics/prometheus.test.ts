import { readFileSync } from 'node:fs';
import { AggregatorRegistry, Registry } from 'prom-client';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GWYH_VISITOR, GwyhClientProxy, GwyhNode, GwyhServer } from '../../../lib/index.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { CLIENT, SERVER } from '../../../lib/metrics/prometheus-names.js';
import { ZERO_METRICS } from '../../../lib/runtime/monitoring/statistics/node-metrics.js';
import { VirtualNetwork } from '../../../lib/testing/virtual-network.js';

const logger = { log() {}, warn() {}, error() {} };
let network, nodes, node, registry;

beforeEach(async () => {
  network = new VirtualNetwork();
  nodes = ['a', 'b', GWYH_VISITOR].map(zone => new GwyhNode({ network, logger, zone, service: 'shop' }));
  [node] = nodes;
  registry = new Registry();
  await network.until(Promise.all(nodes.map(each => each.ready())));
  await network.run(1_000);
});
afterEach(() => network.until(Promise.all(nodes.map(each => each.close()))));

const readPage = path => readFileSync(new URL(`../../../docs/${path}`, import.meta.url), 'utf8');

it('every metric is typed, documented, and present before the start', () => {
  expect(new GwyhNode({ logger }).metrics()).toEqual(ZERO_METRICS);
  expect(Object.keys(node.metrics())).toEqual(Object.keys(ZERO_METRICS));
  expect(Object.keys(new GwyhServer(node).metrics()).sort()).toEqual(Object.keys(SERVER).sort());
  expect(Object.keys(new GwyhClientProxy(node).metrics()).sort()).toEqual(Object.keys(CLIENT).sort());
  const page =
    readPage('reference/metrics.md') + readPage('internals/protocol-metrics.md') + readPage('operations/monitoring.md');
  const names = Object.keys({ ...ZERO_METRICS, ...CLIENT, ...SERVER }).map(name =>
    name.replace(/^(drop|flooding)\./, ''),
  );
  expect(names.filter(name => !name.startsWith('handshake.') && !page.includes(`\`${name}\``))).toEqual([]);
});

it('reports current values, read once per scrape', async () => {
  const client = new GwyhClientProxy(node);
  registerGwyhMetrics({ node, client, cache: new GwyhCache(node) }, { registry });
  const read = vi.spyOn(node, 'metrics');
  for (const count of [1, 2]) {
    client.emit('a', 1);
    await network.run(100);
    expect((await registry.metrics()).split('\n')).toEqual(
      expect.arrayContaining([
        '# TYPE gwyh_emits_accepted_total counter',
        `gwyh_emits_accepted_total{gwyh_cluster="default"} ${count}`,
        'gwyh_members{gwyh_cluster="default"} 1',
        'gwyh_ready{gwyh_cluster="default"} 1',
        'gwyh_cache_entries{gwyh_cluster="default"} 0',
        'gwyh_flooding{gwyh_cluster="default",reason="loss"} 0',
        'gwyh_drops_total{gwyh_cluster="default",reason="forged"} 0',
      ]),
    );
    expect(read).toHaveBeenCalledTimes(count);
  }
});

it('names its counters as OpenMetrics requires, and survives a reset', async () => {
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
  registerGwyhMetrics({ node }, { registry });
  registry.resetMetrics();
  expect((await registry.metrics()).split('\n')).toEqual(
    expect.arrayContaining([
      '# TYPE gwyh_drops counter',
      'gwyh_drops_total{gwyh_cluster="default",reason="forged"} 0',
      'gwyh_members{gwyh_cluster="default"} 1',
    ]),
  );
});

it('accepts the labels of queue groups, services and avoided members', async () => {
  const row = { kind: 'event', direction: 'sent', pattern: 'a', count: 3, errors: 0, open: 0, backlog: 0 };
  const statistics = node.statistics();
  node.statistics = () => ({
    ...statistics,
    patterns: [row, { ...row, queue: 'q' }, { ...row, to: 'billing' }],
    avoided: [{ id: 'abcdef0123', service: 'billing', host: 'h', reason: 'slow' }],
  });
  registerGwyhMetrics({ node }, { registry });
  const text = await registry.metrics();
  expect(text.match(/(?<=^gwyh_pattern_messages_total.*pattern="a").*/gm)).toEqual([
    '} 3',
    ',queue="q"} 3',
    ',to_service="billing"} 3',
  ]);
  expect(text).toContain('member="abcdef01",member_service="billing",member_host="h",reason="slow"} 1');
});

it('reports each pattern with escaped labels and a cumulative histogram, also across workers', async () => {
  const name = 'say "a"\n';
  nodes[1].serve(name, request => void network.schedule(network.now() + 30, () => request.end()));
  registerGwyhMetrics({ node: nodes[1] }, { registry });
  await network.until(node.request(name, new Uint8Array()));
  const labels =
    'gwyh_cluster="default",gwyh_service="shop",kind="request",direction="handled",pattern="say \\"a\\"\\n"';
  const worker = await registry.getMetricsAsJSON();
  for (const [source, n] of [
    [registry, 1],
    [AggregatorRegistry.aggregate([worker, worker]), 2],
  ]) {
    // The order of labels means nothing.
    const text = (await source.metrics()).replaceAll(/\{(le="[^"]*"),(.*)\}/g, '{$2,$1}');
    expect(text.split('\n')).toEqual(
      expect.arrayContaining([
        `gwyh_pattern_messages_total{${labels}} ${n}`,
        `gwyh_pattern_duration_seconds_bucket{${labels},le="0.025"} 0`,
        `gwyh_pattern_duration_seconds_bucket{${labels},le="0.05"} ${n}`,
        `gwyh_pattern_duration_seconds_bucket{${labels},le="+Inf"} ${n}`,
        `gwyh_pattern_duration_seconds_count{${labels}} ${n}`,
      ]),
    );
  }
});

it('has no series for a handler without messages, or for errors before the first', async () => {
  nodes[1].serve('idle', request => request.end());
  nodes[1].serve('healthy', request => request.end());
  nodes[1].serve('broken', request => request.fail(new Error('broken')));
  registerGwyhMetrics({ node: nodes[1] }, { registry });
  registry.setDefaultLabels({ app: 'shop', kind: 'overridden' });
  await network.until(Promise.allSettled(['healthy', 'broken'].map(name => node.request(name, new Uint8Array()))));
  const text = await registry.metrics();
  const patternsOf = name => text.match(new RegExp(`(?<=^gwyh_pattern_${name}.*pattern=")\\w+`, 'gm'));
  expect(['messages', 'errors', 'stuck'].map(patternsOf)).toEqual([['healthy', 'broken'], ['broken'], null]);
  expect(text).toMatch(/^gwyh_pattern_errors_total\{app="shop",gwyh_cluster="default",[^,]*,kind="request",/m);
});

it('converts to seconds and aggregates workers', async () => {
  node.metrics = () => ({ ...ZERO_METRICS, longestPathQueueMs: 250, missed: 2 });
  registerGwyhMetrics({ node }, { registry });
  const worker = await registry.getMetricsAsJSON();
  const text = await AggregatorRegistry.aggregate([worker, worker]).metrics();
  expect(text).toContain('gwyh_link_max_queue_delay_seconds{gwyh_cluster="default"} 0.25');
  expect(text).toContain('gwyh_missed_total{gwyh_cluster="default"} 4');
});

it('keeps nodes apart, and forgets closed and removed ones', async () => {
  registerGwyhMetrics({ node }, { registry });
  expect(() => registerGwyhMetrics({ node: nodes[1] }, { registry })).toThrow('another "name"');
  const remove = registerGwyhMetrics({ node: nodes[1] }, { registry, name: 'edge' });
  expect((await registry.metrics()).match(/^gwyh_ready/gm)).toHaveLength(2);
  remove();
  await network.until(node.close());
  expect(await registry.metrics()).not.toMatch(/^gwyh_/m);
});

it('works with a cleared registry and with OpenMetrics', async () => {
  registry.setContentType(Registry.OPENMETRICS_CONTENT_TYPE);
  registerGwyhMetrics({ node }, { registry });
  registry.clear();
  registerGwyhMetrics({ node }, { registry });
  node.serve('a', request => request.end());
  await network.until(node.request('a', new Uint8Array()));
  expect(await registry.metrics()).toMatch(/^gwyh_missed_total\{.*^gwyh_pattern_messages_total\{/ms);
  expect(() => registerGwyhMetrics(node)).toThrow('({ node })');
});

it.each([
  ['nothing', () => undefined, [',cache="GwyhCache"} 3']],
  ['the Keyv store', ({ store }) => store, [',cache="GwyhCache"} 3']],
  ['one of two caches', ({ first }) => first, ['} 1', ',cache="GwyhCache"} 2']],
  ['an object with stats()', ({ first }) => ({ stats: () => first.stats() }), ['} 1']],
])('reports the caches of the node without their keys, if %s is passed', async (_title, choose, expected) => {
  const [first, store] = [new GwyhCache(node), new GwyhKeyvStore(node)];
  registerGwyhMetrics({ node, cache: choose({ first, store }) }, { registry });
  const second = new GwyhCache(node);
  await first.wrap('secret', () => 1);
  for (const key of ['secret', 'b']) await second.wrap(key, () => 1);
  await store.getMany(['secret', 'b', 'c', 'd']);
  const text = await registry.metrics();
  const series = text.match(/(?<=^gwyh_cache_misses_total\{gwyh_cluster="default").*/gm);
  expect(series).toEqual([...expected, ',cache="GwyhKeyvStore"} 4']);
  expect(text).not.toContain('secret');
});

it.each(['passed', 'other'])('counts each miss once after the %s cache has closed', async closed => {
  const caches = { passed: new GwyhCache(node), other: new GwyhCache(node), open: new GwyhCache(node) };
  registerGwyhMetrics({ node, cache: caches.passed }, { registry });
  for (const cache of Object.values(caches)) await cache.wrap('a', () => 1);
  caches[closed].close();
  const series = (await registry.metrics()).match(/(?<=^gwyh_cache_misses_total\{gwyh_cluster="default").*/gm);
  expect(series).toEqual(['} 1', ',cache="GwyhCache"} 2']);
});

it('every metric of the caches is documented', () => {
  registerGwyhMetrics({ node }, { registry });
  const page = readPage('reference/metrics.md');
  const names = registry.getMetricsAsArray().map(({ name }) => name);
  expect(names.filter(name => name.startsWith('gwyh_cache_') && !page.includes(`\`${name}\``))).toEqual([]);
});
