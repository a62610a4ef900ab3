// Causes the fault of each shipped alert, and reads the series that the alert uses. promtool tests the rules themselves.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Registry } from 'prom-client';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { registerGwyhMetrics } from '../../../lib/metrics/prometheus.js';
import { announceDelay } from '../../support/nodes/announce-delay.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const RULES = readFileSync(new URL('../../../docs/operations/deployment/alerts.yaml', import.meta.url), 'utf8')
  .split('- alert: ')
  .slice(1);
const nameOf = (rule: string) => rule.split('\n')[0];
const logger = { log() {}, warn() {}, error() {} };

/** One `web` instance, which emits to and calls two `users` instances. */
async function start(path: string) {
  const directory = mkdtempSync(join(tmpdir(), 'gwyh-alerts-'));
  const keyFile = join(directory, 'keys');
  writeFileSync(keyFile, `hex:${'5e0c91d7'.repeat(8)}`);
  vi.stubEnv('GWYH_KEYS_FILE', keyFile);
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(directory, { recursive: true });
  });
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 0.5 } });
  const { network } = cluster;
  const [web, ...users] = ['web', 'users', 'users'].map(service => {
    const options = { service, keys: undefined, peers: ['10.0.0.1:6969'], maxMessageBytes: 65_536 };
    const simulated = cluster.createInstance(options);
    const { host, node } = simulated;
    if (path === 'gossip') announceNoInterest(node);
    const client = new GwyhClientProxy(node, { logger, requests: true });
    const server = new GwyhServer(node, { logger, requests: true });
    const instance = { host, node, client, simulated, registry: new Registry(), isBroken: false, isHung: false };
    const handle = async () => (instance.isBroken ? Promise.reject(new Error('broken')) : 'done');
    if (service === 'users') {
      server.addHandler('user.seen', handle, true);
      server.addHandler('user.sync', () => (instance.isHung ? new Promise(() => {}) : handle()), true, {
        queue: 'sync',
        concurrency: 1,
      });
      server.addHandler('user.get', handle, false);
    }
    registerGwyhMetrics({ node, client, server }, { registry: instance.registry });
    server.listen(() => undefined);
    return instance;
  });
  async function repeat(call) {
    for (let i = 0; i < 20; i++) {
      await network.until(lastValueFrom(call()).catch(() => undefined));
      await network.run(50);
    }
  }
  const emit = (pattern = 'user.seen', data = 'x') => repeat(() => web.client.emit(pattern, data));
  const send = (pattern = 'user.get') => repeat(() => web.client.send(pattern, {}));
  await network.run(10_000);
  await emit();
  await send();
  await network.run(10_000);
  return { network, web, users, keyFile, emit, send };
}

/** The sum of the series that have the labels. As in PromQL, an absent label is empty. */
async function read({ registry }, metric: string, wanted = {}) {
  const { values = [] } = (await registry.getMetricsAsJSON()).find(({ name }) => name === metric) ?? {};
  return values
    .filter(({ labels }) => Object.entries(wanted).every(([name, value]) => (labels[name] ?? '') === value))
    .reduce((sum, { value }) => sum + value, 0);
}

const closeUsers = ({ network, users }) => network.until(Promise.all(users.map(({ node }) => node.close())));

async function hangUsers({ network, users, emit }) {
  for (const each of users) each.isHung = true;
  await emit('user.sync');
  await network.run(60_000);
}

/** The metric goes `from` one value `to` another, on `web` or on the first listener. */
const FAULTS = [
  {
    alert: 'GwyhClusterSplit',
    fault: 'a partition',
    metric: 'gwyh_members',
    from: 2,
    to: 1,
    async cause({ network, users }) {
      network.partition([users[0].host]);
      await network.run(60_000);
    },
  },
  {
    alert: 'GwyhEventsMissed',
    fault: 'a long outage',
    metric: 'gwyh_missed_total',
    isOnListener: true,
    to: expect.toSatisfy(count => count > 0),
    async cause({ network, users, emit }) {
      network.partition([users[0].host]);
      await emit();
      await network.run(300_000);
      network.heal();
      await network.run(60_000);
    },
  },
  {
    alert: 'GwyhEventsNotSent',
    fault: 'oversized events',
    metric: 'gwyh_emits_failed_total',
    to: 20,
    cause: ({ emit }) => emit('user.seen', 'x'.repeat(70_000)),
  },
  {
    alert: 'GwyhEventsNotSent',
    fault: 'an isolated emitter',
    metric: 'gwyh_broadcasts_undelivered_total',
    to: 20,
    async cause({ network, web, emit }) {
      network.partition([web.host]);
      await emit();
      await network.run(180_000);
    },
  },
  {
    alert: 'GwyhEventsNotSent',
    fault: 'the last peer leaving',
    metric: 'gwyh_broadcasts_undelivered_total',
    to: 20,
    async cause(cluster) {
      await closeUsers(cluster);
      await cluster.emit();
      await cluster.network.run(180_000);
    },
  },
  {
    alert: 'GwyhEventsUnhandled',
    fault: 'a misspelt pattern',
    metric: 'gwyh_events_unhandled_total',
    to: 20,
    // An emitter cannot tell what members without an announced interest handle.
    only: 'direct',
    cause: ({ emit }) => emit('user.sene'),
  },
  {
    alert: 'GwyhEventsUnhandled',
    fault: 'which pattern is misspelt',
    metric: 'gwyh_pattern_unhandled_total',
    labels: { pattern: 'user.sene' },
    to: 20,
    only: 'direct',
    cause: ({ emit }) => emit('user.sene'),
  },
  {
    alert: 'GwyhEventsGivenUp',
    fault: 'a group whose handlers throw',
    metric: 'gwyh_delivery_failures_total',
    labels: { pattern: 'user.sync', queue: 'sync', reason: 'failed' },
    to: 20,
    only: 'direct',
    cause({ users, emit }) {
      for (const each of users) each.isBroken = true;
      return emit('user.sync');
    },
  },
  {
    alert: 'GwyhBacklogAgeing',
    fault: 'a group whose handlers hang',
    metric: 'gwyh_delivery_oldest_seconds',
    labels: { pattern: 'user.sync', queue: 'sync' },
    to: expect.toSatisfy(seconds => seconds > 60 && seconds < 63),
    only: 'direct',
    cause: hangUsers,
  },
  {
    alert: 'GwyhHandlerStuck',
    fault: 'a handler that hangs',
    metric: 'gwyh_pattern_stuck',
    labels: { pattern: 'user.sync', queue: 'sync' },
    isOnListener: true,
    to: 1,
    only: 'direct',
    cause: hangUsers,
  },
  {
    alert: 'GwyhHandlersFailing',
    fault: 'a handler that throws',
    metric: 'gwyh_handler_errors_total',
    isOnListener: true,
    to: 20,
    cause({ users, emit }) {
      users[0].isBroken = true;
      return emit();
    },
  },
  {
    alert: 'GwyhKeyFileInvalid',
    fault: 'a truncated key',
    metric: 'gwyh_key_file_invalid',
    to: 1,
    async cause({ network, web, keyFile }) {
      writeFileSync(keyFile, 'hex:5e0c');
      // The file is read in real time.
      const poll = () => network.run(1_000).then(() => web.node.metrics().keyFileInvalid);
      await vi.waitUntil(poll, { timeout: 100_000, interval: 5 });
    },
  },
  {
    alert: 'GwyhShortOfCpu',
    fault: 'late answers',
    metric: 'gwyh_cpu_pressure',
    to: 3,
    cause: ({ web }) => announceDelay(web.node, 8),
  },
  {
    alert: 'GwyhServiceFailing',
    fault: 'broken replicas',
    metric: 'gwyh_pattern_errors_total',
    labels: { to_service: 'users' },
    to: 20,
    cause({ users, send }) {
      for (const each of users) each.isBroken = true;
      return send();
    },
  },
  {
    alert: 'GwyhRequestsUnserved',
    fault: 'a stopped service',
    metric: 'gwyh_pattern_errors_total',
    labels: { kind: 'request', direction: 'sent', to_service: '' },
    to: 20,
    cause: cluster => closeUsers(cluster).then(() => cluster.send()),
  },
  {
    alert: 'GwyhMemberAvoided',
    fault: 'one broken replica',
    metric: 'gwyh_member_avoided',
    labels: { member_service: 'users' },
    to: 1,
    cause({ users, send }) {
      users[0].isBroken = true;
      return send();
    },
  },
  {
    alert: 'GwyhCacheWrong',
    fault: 'a forgotten invalidation',
    only: 'direct',
    metric: 'gwyh_cache_findings_total',
    to: 1,
    async cause({ network, web }) {
      const cache = new GwyhCache(web.node, { verify: 1 });
      for (const value of [undefined, 1, 2]) await cache.wrap('a', () => value);
      expect(await read(web, 'gwyh_cache_uncached_total', { reason: 'undefined' })).toBe(1);
      expect(await read(web, 'gwyh_cache_checks_total')).toBe(1);
      await network.run(5_000);
    },
  },
  {
    alert: 'GwyhCacheFlushing',
    fault: 'three suspensions of the process',
    only: 'direct',
    metric: 'gwyh_cache_flushes_by_reason_total',
    labels: { reason: 'freeze' },
    to: 3,
    async cause({ network, web }) {
      const cache = new GwyhCache(web.node);
      for (let i = 0; i < 3; i++) {
        await cache.wrap('a', () => 1);
        web.simulated.freeze(5_000);
        await network.run(20_000);
      }
      await cache.wrap('a', () => 1);
    },
  },
  {
    alert: 'GwyhCachePartitioned',
    fault: 'a partition',
    only: 'direct',
    metric: 'gwyh_cache_partitioned',
    to: 1,
    async cause({ network, web, users }) {
      await new GwyhCache(web.node).wrap('a', () => 1);
      expect(await read(web, 'gwyh_cache_partitioned')).toBe(0);
      network.partition([users[0].host]);
      await network.run(400_000);
    },
  },
];

it('has a fault for every alert', () => {
  expect(new Set(FAULTS.map(({ alert }) => alert))).toEqual(new Set(RULES.map(nameOf)));
});

describe.each(['direct', 'gossip'])('on the %s path', path => {
  it('counts healthy traffic, to which the alerts compare failures', async () => {
    const { web, users } = await start(path);
    expect(await read(users[0], 'gwyh_events_handled_total')).toBe(20);
    expect(await read(web, 'gwyh_pattern_messages_total', { to_service: 'users' })).toBe(20);
    expect(users[0].node.metrics().segmentsReceived > 0).toBe(path === 'gossip');
  });

  it.each(FAULTS.filter(({ only = path }) => only === path))(
    '$alert sees $fault',
    async ({ alert, metric, labels, isOnListener, from = 0, to, cause }) => {
      expect(RULES.find(rule => nameOf(rule) === alert)).toContain(metric);
      const cluster = await start(path);
      const instance = isOnListener ? cluster.users[0] : cluster.web;
      expect(await read(instance, metric, labels)).toBe(from);
      await cause(cluster);
      expect(await read(instance, metric, labels)).toEqual(to);
    },
  );
});
