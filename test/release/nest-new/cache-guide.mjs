import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { test } from 'node:test';
import { until } from '../../system/orm/instances.mjs';
import { gwyh, startShop } from './shop.mjs';

// For the instances and the command line.
Object.assign(process.env, {
  GWYH_KEYS: `hex:${randomBytes(32).toString('hex')}`,
  GWYH_CLUSTER: 'production',
  GWYH_PEERS: '127.0.0.1:3000,127.0.0.1:3001',
});
const { instances, reports } = await startShop({
  GWYH_SERVICE: 'shop',
  OBSERVE_APP_KEY: 'test',
  OBSERVE_APP_SECRET: 'test',
});
const [a, b] = instances;

async function call({ url }, method, path) {
  const response = await fetch(url + path, { method, signal: AbortSignal.timeout(20_000) });
  assert.ok(response.ok, `${method} ${path} failed:\n${a.log}${b.log}`);
  return response.text();
}
const nameOn = instance => call(instance, 'GET', '/products/1');

test('a change on one instance drops the cached product on both', async () => {
  await call(a, 'POST', '/products?name=Tea');
  for (const each of [a, b, a, b]) assert.equal(await nameOn(each), 'Tea');
  await call(a, 'PUT', '/products/1?name=Coffee');
  assert.equal(await nameOn(a), 'Coffee');
  await until(async () => (await nameOn(b)) === 'Coffee');
});

test('a row that was cached before a commit is dropped after it', async () => {
  assert.equal(await call(a, 'PUT', '/products/1/in-transaction?name=Cocoa'), 'Coffee');
  assert.equal(await nameOn(a), 'Cocoa');
  await until(async () => (await nameOn(b)) === 'Cocoa');
});

test('"cache stats" shows the caches of both instances', async () => {
  const rows = await gwyh('cache', 'stats');
  assert.equal(rows.length, 2);
  for (const { caches } of rows) {
    assert.equal(caches.length, 1);
    // The product's home also holds a copy for the other instance.
    assert.ok([1, 2].includes(caches[0].entries));
    assert.ok(caches[0].hits > 0);
  }
});

test('an instance fetches a product that the other has loaded', () =>
  until(async () => {
    const { id } = JSON.parse(await call(a, 'POST', '/products?name=Milk'));
    for (const each of instances) assert.equal(await call(each, 'GET', `/products/${id}`), 'Milk');
    return /^gwyh_cache_fetches_total\{.*\} [1-9]/m.test(await call(b, 'GET', '/metrics'));
  }));

test('verify checks hits', () =>
  until(async () => {
    assert.equal(await nameOn(b), 'Cocoa');
    return /^gwyh_cache_matched_checks_total\{.*\} [1-9]/m.test(await call(b, 'GET', '/metrics'));
  }));

test('an event reaches the other instance', async () => {
  await call(a, 'POST', '/orders?name=Tea');
  await until(async () => (await call(b, 'GET', '/orders')) === '["Tea"]');
});

test('a request gets its reply', async () => {
  for (const each of instances) assert.equal(await call(each, 'GET', '/names/1'), 'Cocoa');
});

test('the Prometheus metrics count members, cache hits, events and requests', async () => {
  for (const each of instances) {
    const metrics = await call(each, 'GET', '/metrics');
    assert.match(metrics, /^gwyh_members(\{.*\})? 1$/m);
    assert.match(metrics, /^gwyh_cache_hits_total\{.*\} [1-9]/m);
    assert.match(metrics, /^gwyh_pattern_messages_total\{.*"order.placed".*\} 1$/m);
    assert.match(metrics, /^gwyh_pattern_messages_total\{.*"product.name".*\} 1$/m);
  }
});

test('@nestjs/observe traces the cached service', () =>
  until(() => reports.some(report => report.includes('ProductsService'))));

test('no instance logs a warning or an error', () => {
  // @nestjs/observe warns if a process handles its own event, because the trace is already open.
  for (const { log } of instances) assert.doesNotMatch(log, /(WARN|ERROR)(?! \[OperationTraceRegistry\])/);
});
