// Uses each entry point of the built package once, between two Nest applications on loopback.
import { execFile } from 'node:child_process';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { Registry } from 'prom-client';
import { firstValueFrom } from 'rxjs';
import { Server } from 'socket.io';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';

// Unlike import, require() bypasses Vitest's transformation.
const require = createRequire(import.meta.url);
const { bin, exports } = require('nestjs-gwyh/package.json');
const { GwyhClientProxy, GwyhModule, GwyhNode } = require('nestjs-gwyh');
const KEY = `hex:${'e7'.repeat(32)}`;
const WAIT = { timeout: 20_000, interval: 10 };

const handled = [];
const apps = [];
let a, b, client;

@Controller()
class Handlers {
  @EventPattern('changed')
  changed(key) {
    handled.push(key);
  }

  @MessagePattern('double')
  double(value) {
    return value * 2;
  }
}

const addressOf = node => `127.0.0.1:${node.address.port}`;

async function startApplication(peers) {
  const gwyh = GwyhModule.forRoot({ bind: '127.0.0.1:0', keys: [KEY], peers, requests: true });
  @Module({ imports: [gwyh], controllers: [Handlers] })
  class AppModule {}
  const app = await NestFactory.createApplicationContext(AppModule, { logger: false, abortOnError: false });
  apps.push(app);
  return app.get(GwyhNode);
}

beforeAll(async () => {
  a = await startApplication([]);
  b = await startApplication([addressOf(a)]);
  client = apps[0].get(GwyhClientProxy);
  await Promise.all([a.ready(), b.ready()]);
});
afterAll(() => Promise.all(apps.map(app => app.close())));

const CHECKS = {
  async '.'() {
    client.emit('changed', 'user:42');
    await expect.poll(() => handled, WAIT).toEqual(['user:42', 'user:42']);
    expect(await firstValueFrom(client.send('double', 21))).toBe(42);
  },
  async './node'(entry) {
    expect(entry.GwyhNode).toBe(GwyhNode);
    b.serve('echo', ({ payload }) => payload);
    const { payload } = await a.request('echo', Buffer.from('hello'));
    expect(Buffer.from(payload).toString()).toBe('hello');
  },
  async './cache'({ GwyhCache }) {
    const [here, there] = [new GwyhCache(a), new GwyhCache(b)];
    onTestFinished(() => [here, there].forEach(cache => cache.close()));
    await there.wrap('price', () => 1);
    expect(await there.wrap('price', () => 2)).toBe(1);
    await here.invalidate('price');
    await expect.poll(() => there.wrap('price', () => 2), WAIT).toBe(2);
  },
  async './dashboard'({ startDashboard }) {
    const dashboard = await startDashboard(a);
    onTestFinished(() => dashboard.close());
    const get = async path => (await fetch(new URL(path, dashboard.url))).text();
    expect(await get('')).toContain('<html');
    await expect.poll(() => get('snapshot'), WAIT).toContain(b.id);
  },
  // The only entry point that opens no socket.
  async './testing'({ createTestCluster }) {
    @Module({ imports: [GwyhModule.forRoot({ requests: true })], controllers: [Handlers] })
    class AppModule {}
    const cluster = await createTestCluster(2, AppModule);
    onTestFinished(() => cluster.close());
    cluster.apps[0].get(GwyhClientProxy).emit('changed', 'virtual');
    await cluster.settle();
    expect(handled).toContain('virtual');
  },
  async './prometheus'({ registerGwyhMetrics }) {
    const registry = new Registry();
    onTestFinished(registerGwyhMetrics({ node: a }, { registry }));
    expect(await registry.metrics()).toMatch(/^gwyh_members\{.*\} 1$/m);
  },
  async './opentelemetry'({ traceGwyh }) {
    const exporter = new InMemorySpanExporter();
    const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
    traceGwyh({ client }, { tracerProvider });
    await firstValueFrom(client.send('double', 1));
    await expect.poll(() => exporter.getFinishedSpans().map(span => span.name), WAIT).toEqual(['send double']);
  },
  async './socket.io'({ createAdapter }) {
    const [here, there] = [a, b].map(node => new Server({ adapter: createAdapter(node) }));
    onTestFinished(() => [here, there].forEach(server => server.of('/').adapter.close()));
    const received = new Promise(resolve => there.on('greet', resolve));
    here.serverSideEmit('greet', 'hello');
    expect(await received).toBe('hello');
  },
  async './graphql'({ GwyhPubSub }) {
    const [here, there] = [new GwyhPubSub(a), new GwyhPubSub(b)];
    const received = [];
    await there.subscribe('commentAdded', comment => received.push(comment));
    await here.publish('commentAdded', { id: 1 });
    await expect.poll(() => received, WAIT).toEqual([{ id: 1 }]);
  },
  async './throttler'({ GwyhThrottlerStorage }) {
    const [here, there] = [new GwyhThrottlerStorage(a), new GwyhThrottlerStorage(b)];
    await here.increment('ann', 60_000, 0, 60_000, 'default');
    await expect
      .poll(() => there.increment('ann', 60_000, 1e6, 60_000, 'default'), WAIT)
      .toMatchObject({ isBlocked: true });
  },
};

it.each(Object.keys(exports).filter(path => !path.endsWith('.json')))('the entry point %s works', async path => {
  expect(Object.keys(CHECKS)).toContain(path);
  await CHECKS[path](require(path.replace('.', 'nestjs-gwyh')));
});

it('the command line lists the members', async () => {
  const main = fileURLToPath(new URL(`../../../${bin['nestjs-gwyh']}`, import.meta.url));
  const env = { GWYH_KEYS: KEY, GWYH_PEERS: addressOf(a) };
  const { stdout } = await promisify(execFile)(process.execPath, [main, 'members', '--json'], { env });
  expect(JSON.parse(stdout).map(({ id }) => id)).toEqual(expect.arrayContaining([a.id, b.id]));
});
