import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { Registry } from 'prom-client';
import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhCache, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhNode, GwyhRecord, GwyhServer } from '../../../lib/index.js';
import { traceGwyh } from '../../../lib/metrics/opentelemetry.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const MARK = 'marmot';
const SECRET = `${MARK}@example.com`;

const slow = () => sleep(20);
const fail = message => () => Promise.reject(new Error(message));

/** Two replicas, with all that they log, trace and export, and the errors of the calls in `attempt()`. */
async function startShop() {
  const cluster = new NodeCluster();
  const lines = [];
  const errors = [];
  const record = line => void lines.push(line);
  const logger = { debug: record, log: record, warn: record, error: record };
  const exporter = new InMemorySpanExporter();
  const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
  const registry = new Registry();
  const replicas = [];
  for (const name of ['a', 'b']) {
    const { node } = cluster.createInstance({ logger, service: 'shop' });
    const options = { logger, requests: true };
    const server = new GwyhServer(node, { ...options, wildcards: true });
    const client = new GwyhClientProxy(node, options);
    traceGwyh({ client, server }, { tracerProvider });
    registerGwyhMetrics({ node, client, server }, { registry, name });
    server.addHandler('fails.*', fail('refused'), true);
    server.addHandler('job', fail('refused'), true, { queue: 'workers', attempts: 2 });
    server.addHandler('ask', fail('refused'));
    server.addHandler('throws', data => fail(data)(), true);
    await new Promise(resolve => server.listen(resolve));
    replicas.push({ node, client, cache: new GwyhCache(node, { logger }), store: new GwyhKeyvStore(node, { logger }) });
  }
  await cluster.converge();
  const attempt = call => cluster.outcome((async () => call())().catch(error => void errors.push(error)));
  return { cluster, replicas, logger, lines, errors, exporter, registry, attempt };
}

it('no log line, error, span or metric shows a secret of a key, namespace, payload, header or the cluster key', async () => {
  const { cluster, replicas, logger, lines, errors, exporter, registry, attempt } = await startShop();
  const [{ node, client, cache, store }] = replicas;

  const tenant = cache.namespace(`tenant:${SECRET}`);
  // The cache's own time limits use the real clock.
  for (const key of [`slow:${SECRET}`, SECRET])
    errors.push(await tenant.wrap(key, slow, { loadTimeoutMs: 1 }).catch(error => error));
  await attempt(() => tenant.wrap(`user:${SECRET}:${{}}`, () => 1, { tags: [`team:${SECRET}:undefined`] }));
  await attempt(() => tenant.wrap('tags', () => 1, { tags: `team:${SECRET}` }));
  await attempt(() => store.get(`user:${SECRET}:${{}}`));
  for (const loader of [() => 1, fail(`No row for ${SECRET}`)]) {
    await attempt(() => tenant.wrap(`stale:${SECRET}`, loader, { ttlMs: 1, staleMs: 60_000 }));
    await sleep(30);
  }
  for (const version of [1, 2, 2, 2]) {
    await attempt(() => tenant.wrap(`checked:${SECRET}`, () => ({ [SECRET]: `${SECRET}${version}` }), { verify: 1 }));
    await cluster.pass(3_000);
  }

  const message = new GwyhRecord({ SECRET }, { authorization: SECRET }, undefined, `user:${SECRET}`);
  for (const pattern of ['fails.once', 'job', 'unhandled'])
    await attempt(() => lastValueFrom(client.emit(pattern, message)));
  await attempt(() => lastValueFrom(client.forService('shop', { confirm: true }).emit('job', message)));
  for (const pattern of ['ask', 'unserved']) await attempt(() => lastValueFrom(client.send(pattern, message)));
  const circular = { SECRET };
  circular[SECRET] = circular;
  const invalid = [
    () => circular,
    () => SECRET.repeat(100_000),
    () => new GwyhRecord(1, { authorization: [SECRET] }),
    () => new GwyhRecord(1, {}, undefined, SECRET.repeat(100)),
  ];
  for (const create of invalid) await attempt(() => lastValueFrom(client.emit('job', create())));

  for (const key of [SECRET.slice(0, 12), `/run/secrets/${MARK}-key`, `hex:${SECRET}`]) {
    await attempt(() => new GwyhNode({ logger, keys: [key] }));
    await attempt(() => node.rotateKeys([key]));
  }
  await attempt(() => new GwyhNode({ logger, keys: [`"${SECRET}"`] }));
  await cluster.pass(5_000);

  const codes = ['REFRESH_FAILED', 'VERIFY_MISMATCH', 'HANDLER_FAILED', 'KEY_SUSPICIOUS'];
  expect(codes.filter(code => !lines.some(line => line.endsWith(`_${code}]`)))).toEqual([]);
  expect(errors.length).toBeGreaterThanOrEqual(15);
  const spans = exporter.getFinishedSpans().map(({ name, attributes, status }) => ({ name, attributes, status }));
  expect(inspect(spans)).toMatch(/'gwyh\.cache\.key': 'slow:…|'messaging\.gwyh\.key': 'user:…/);
  const shown = [
    ...lines,
    ...[...errors, ...spans].map(each => inspect(each)),
    ...(await registry.metrics()).split('\n'),
  ];
  expect(shown.filter(text => text.includes(MARK))).toEqual([]);
});

it('the hash of a key depends only on the cluster key', async () => {
  const messages = [];
  for (const digits of ['11', '11', '22']) {
    const cluster = new NodeCluster();
    const { node } = await cluster.start({ keys: [`hex:${digits.repeat(32)}`] });
    const read = new GwyhCache(node).wrap('phone:+15555550123', slow, { loadTimeoutMs: 1 });
    messages.push(await read.catch(({ message }) => message));
  }
  expect(messages.map(message => messages.indexOf(message))).toEqual([0, 0, 2]);
});

it('received text can neither start a log line nor control a terminal', async () => {
  const { cluster, replicas, lines } = await startShop();
  const hostile = 'x\n    at forged\r\n[Nest] LOG forged\u001b[2J\u0085\u009b\u2028\u202e\u2066';
  for (const pattern of [`fails.${hostile}`, hostile, 'throws']) replicas[0].client.emit(pattern, hostile);
  await cluster.pass(1_000);

  const quoting = lines.filter(line => line.includes('forged'));
  expect(quoting.length).toBeGreaterThanOrEqual(2);
  // Stack frames keep their lines.
  expect(quoting.join()).toContain('\n    at ');
  expect(quoting.join()).not.toContain('\n    at forged');
  for (const line of quoting) expect(line.replaceAll('\n    at ', '')).toMatch(/^[ -~]+$/);
});
