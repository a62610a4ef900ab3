import { Injectable } from '@nestjs/common';
import { MessagePattern } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { beforeEach, describe, expect, it } from 'vitest';
import { GwyhModule, GwyhNode, GwyhServer } from '../../../lib/index.js';
import { handler, moduleOf } from '../../unit/nest/applications.js';
import { KEYS } from '../../support/nodes/node-cluster.js';
import { createAppCluster, on, outcomeOf, settle, startApp } from './applications.js';

let cluster, shop;

const answer = pattern => handler(MessagePattern(pattern), () => pattern);
const listen = (pattern, queue = false) => on(pattern, { queue }, () => {});

async function join(...args) {
  const instance = await startApp(cluster, ...args);
  await cluster.pass(1_000);
  return instance;
}

async function reasonOf(pattern, options = { service: 'billing' }) {
  const error = await settle(cluster, outcomeOf(shop.client.send(pattern, {}, options)));
  expect(error.name).toBe('GwyhNoHandlerError');
  return error.reason;
}

const start = client => join('gateway', [], { imports: [GwyhModule.registerClientsAsync([{ name: 'C', ...client }])] });

beforeEach(async () => {
  cluster = createAppCluster();
  shop = await startApp(cluster, 'shop');
});

describe('a request without a handler', () => {
  it.each([
    ['other requests', [answer('a')], {}],
    ['only events', [listen('a')], {}],
    ['only a queue group', [listen('a', 'workers')], {}],
    ['no handlers', [], {}],
    ['a deserializer', [listen('a')], { deserializer: { deserialize: packet => packet } }],
    ['requests turned off', [answer('b')], { requests: false }],
  ])('has an unknown pattern while a service with %s runs, and no member afterwards', async (_, handlers, options) => {
    const billing = await join('billing', handlers, options);
    expect(await reasonOf('b')).toBe('unknownPattern');
    expect(await reasonOf('b', { member: billing.node.id })).toBe('unknownPattern');
    await settle(cluster, billing.app.close());
    expect(await reasonOf('b')).toBe('noMember');
  });

  it('has no member without a service, or outside its zones', async () => {
    await join('billing', [answer('a')]);
    expect(await reasonOf('b', {})).toBe('noMember');
    expect(await reasonOf('a', { service: 'billing', zones: ['mars'] })).toBe('noMember');
  });

  it('has no member while the last one shuts down, even for a caller that joins meanwhile', async () => {
    const billing = await join('billing', [answer('a'), listen('b')]);
    await settle(cluster, billing.node.drain());
    expect(await reasonOf('a')).toBe('noMember');
    shop = await join('shop');
    expect(await reasonOf('a')).toBe('noMember');
  });

  it('has no member while the only one has joined, but not registered its handlers', async () => {
    const logger = { log() {}, warn() {}, error() {} };
    const node = new GwyhNode({ network: cluster.network, service: 'billing', peers: [shop.host], keys: KEYS, logger });
    const server = new GwyhServer(node, { requests: true, logger });
    await settle(cluster, node.ready());
    await cluster.pass(1_000);
    expect(await reasonOf('a')).toBe('noMember');
    await settle(cluster, new Promise(resolve => server.listen(resolve)));
    expect(await reasonOf('a')).toBe('unknownPattern');
  });
});

describe('an event for a service', () => {
  it.each([false, true])('that has only a request handler fails at once (confirm: %s)', async confirm => {
    await join('billing', [answer('paid')]);
    const error = await outcomeOf(shop.client.forService('billing', { confirm }).emit('paid', 1));
    expect(error.message).toMatch(/"paid".*@MessagePattern/);
  });

  it('that starts later with only a request handler still reaches a replica that handles it', async () => {
    const seen = [];
    shop.client.forService('billing').emit('paid', 1);
    await join('billing', [answer('paid')]);
    await join('billing', [on('paid', {}, data => void seen.push(data))]);
    expect(seen).toEqual([1]);
  });

  it('draws no warning if another replica, or another service, has the request handler', async () => {
    await join('billing', [answer('paid')]);
    await join('billing', [listen('paid', 'workers')]);
    for (const service of ['billing', 'mail']) shop.client.forService(service).emit('paid', 1);
    await cluster.pass(1_000);
    expect(cluster.warnings).toEqual([]);
  });
});

describe('a service name', () => {
  const WARNING = expect.stringMatching(/^Different applications seem to share the service name.*GWYH_SERVICE/);

  it.each([
    ['requests', [answer('users.find')], [answer('books.find')]],
    ['events and a common health check', [answer('health'), listen('a')], [answer('health'), listen('b')]],
    ['groups', [answer('x'), answer('y'), listen('a', 'one')], [answer('x'), answer('y'), listen('b', 'two')]],
  ])('from one package.json is reported once by each application, if they have their own %s', async (_, one, other) => {
    await join(undefined, one);
    await join(undefined, other);
    expect(cluster.warnings).toEqual([WARNING, WARNING]);
    await join(undefined, other);
    expect(cluster.warnings).toHaveLength(3);
  });

  it.each([
    ['adds handlers', [answer('a')], [answer('a'), answer('b'), listen('c')]],
    ['renames one of several', ['a', 'b', 'c'].map(answer), ['a', 'b', 'd'].map(answer)],
    ['replaces the handlers of its group', [listen('a', 'one')], [listen('b', 'one')]],
    ['renames its group', [listen('a', 'one')], [listen('a', 'two')]],
  ])('is not reported in a deploy that %s', async (_, before, after) => {
    const old = await join(undefined, before);
    await join(undefined, after);
    await settle(cluster, old.app.close());
    expect(cluster.warnings).toEqual([]);
  });

  it('that was set by hand is reported only when a request could reach either application', async () => {
    for (const own of ['a', 'b']) await join('backend', [answer('health'), answer(own)]);
    const ask = pattern => settle(cluster, lastValueFrom(shop.client.forService('backend').send(pattern, {})));
    await ask('a');
    expect(cluster.warnings).toEqual([]);
    for (let i = 0; i < 2; i++) await ask('health');
    expect(cluster.warnings).toEqual([WARNING]);
  });
});

describe('registerClientsAsync()', () => {
  class Target {
    service = 'billing';
  }
  @Injectable()
  class Settings {
    constructor(private readonly target: Target) {}

    async createClientOptions() {
      return { service: this.target.service };
    }
  }
  const exporting = provider => [moduleOf({ providers: [Target, Settings], exports: [provider] })];

  it.each([
    ['useClass with imports', { useClass: Settings, imports: exporting(Target) }],
    ['useClass with extraProviders', { useClass: Settings, extraProviders: [Target] }],
    ['useExisting', { useExisting: Settings, imports: exporting(Settings) }],
    [
      'useFactory with extraProviders',
      { useFactory: target => ({ ...target }), inject: [Target], extraProviders: [Target] },
    ],
  ])('takes %s', async (_, client) => {
    for (const service of ['billing', 'mail']) await join(service, [handler(MessagePattern('who'), () => service)]);
    const { app } = await start(client);
    for (let i = 0; i < 4; i++)
      expect(await settle(cluster, lastValueFrom(app.get('C').send('who', {})))).toBe('billing');
  });

  it('names the method that a class lacks', async () => {
    await expect(start({ useClass: Target })).rejects.toThrow(/Target.*createClientOptions\(\)/);
  });
});
