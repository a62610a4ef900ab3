import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { Registry } from 'prom-client';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhPubSub } from '../../../../lib/adapters/graphql/index.js';
import { GwyhCache, GwyhCached, GwyhCacheModule } from '../../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhServer, OnGwyhUndelivered } from '../../../../lib/index.js';
import { traceGwyh } from '../../../../lib/metrics/opentelemetry.js';
import { registerGwyhMetrics } from '../../../../lib/metrics/prometheus.js';
import { GwyhInspector } from '../../../../lib/runtime/index.js';
import { createTestCluster } from '../../../../lib/testing/index.js';
import { MemoryLogger } from '../memory-logger.js';

// `@nestjs/observe` wraps each method, and runs it on the Proxy within a trace and on the provider otherwise.
describe.each(['Proxy', 'provider'])('behind a Proxy whose methods run on the %s', receiver => {
  const wrap = provider => {
    if (Object.prototype.toString.call(provider) !== '[object Object]') return provider;
    return new Proxy(provider, {
      get(target, key, proxy) {
        const value = target[key];
        if (typeof value !== 'function' || key === 'constructor') return value;
        return Object.setPrototypeOf(value.bind(receiver === 'Proxy' ? proxy : target), value);
      },
    });
  };

  async function start({ imports = [], ...metadata }, options = {}) {
    @Module({ ...metadata, imports: [GwyhModule.forRoot({ requests: true, ...options }), ...imports] })
    class AppModule {}
    const settings = { abortOnError: false, logger: false, instrument: { instanceDecorator: wrap } };
    const cluster = await createTestCluster(2, () => NestFactory.createApplicationContext(AppModule, settings));
    onTestFinished(() => cluster.close());
    return { cluster, a: cluster.apps[0], b: cluster.apps[1] };
  }

  it('handlers run, and a provider with two tokens gets each dead letter once', async () => {
    const calls = [];
    @Controller()
    class Jobs {
      @EventPattern('job', { queue: 'workers' })
      run() {
        throw new Error('no paper');
      }
      @MessagePattern('double')
      double(n) {
        return 2 * n;
      }
    }
    class DeadLetters {
      @OnGwyhUndelivered()
      store({ data }) {
        calls.push(data);
      }
    }
    const providers = [DeadLetters, { provide: 'alias', useExisting: DeadLetters }];
    const { cluster, a } = await start({ controllers: [Jobs], providers });
    expect(await lastValueFrom(a.get(GwyhClientProxy).send('double', 2))).toBe(4);
    await lastValueFrom(a.get(GwyhClientProxy).emit('job', 7));
    await cluster.settle();
    expect(calls).toEqual([7]);
  });

  it('a factory provider is cached, and the status, the metrics and the spans show it', async () => {
    class Prices {
      @GwyhCached({ key: 'price' })
      async find() {
        return 1;
      }
    }
    const providers = [{ provide: Prices, useFactory: () => new Prices() }];
    const { a, b } = await start({ imports: [GwyhCacheModule.forRoot()], providers });
    const spans = new InMemorySpanExporter();
    const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] });
    for (let i = 0; i < 2; i++) traceGwyh({ client: wrap(a.get(GwyhClientProxy)) }, { tracerProvider });
    const registry = new Registry();
    registerGwyhMetrics({ node: a.get(GwyhServer).unwrap() }, { registry: wrap(registry), name: 'a' });
    registerGwyhMetrics({ node: b.get(GwyhNode) }, { registry, name: 'b' });

    for (let i = 0; i < 3; i++) await a.get(Prices).find();
    await lastValueFrom(a.get(GwyhClientProxy).emit('read', 1));

    const { caches } = await new GwyhInspector(b.get(GwyhNode)).status(a.get(GwyhNode).id);
    expect(caches).toMatchObject([{ hits: 2, loads: 1 }]);
    expect(await registry.metrics()).toMatch(/cache_hits_total\{gwyh_cluster="a".*\} 2/);
    expect(spans.getFinishedSpans().map(({ name }) => name)).toEqual(['cache load', expect.stringContaining('read')]);
  });

  it('caches and adapters on different Proxies of one node reach each other', async () => {
    const { cluster, a } = await start({});
    const nodes = [a.get(GwyhNode), wrap(a.get(GwyhNode))];
    const [first, second] = nodes.map(node => wrap(new GwyhCache(node)));
    await first.wrap('key', () => 'old');
    await second.invalidate('key');
    expect(await first.wrap('key', () => 'new')).toBe('new');

    const [publisher, subscriber] = nodes.map(node => wrap(new GwyhPubSub(node)));
    const received = [];
    await subscriber.subscribe('news', value => received.push(value));
    await publisher.publish('news', 1);
    await cluster.settle();
    expect(received).toEqual([1]);
  });

  it('the cache follows the transactions of each manager of a data source', async () => {
    class Manager {
      constructor(readonly dataSource) {}
      getRepository() {}
      transaction(work) {
        return work();
      }
    }
    class DataSource {
      manager = new Manager(this);
      createEntityManager() {
        return new Manager(this);
      }
    }
    const imports = [GwyhCacheModule.forRoot({ transactions: [DataSource] })];
    const { a } = await start({ imports, providers: [DataSource] });
    const [cache, source] = [a.get(GwyhCache), a.get(DataSource)];
    for (const manager of [source.manager, source.createEntityManager()]) {
      const attempt = manager.transaction(async () => {
        await cache.wrap('row', () => 'uncommitted');
        throw new Error('rolled back');
      });
      await expect(attempt).rejects.toThrow('rolled back');
      expect(cache.has('row')).toBe(false);
    }
  });

  it('a second import of the module draws its warning', async () => {
    const logger = new MemoryLogger();
    await start({ imports: [GwyhModule.forRoot({ logger })] }, { logger });
    expect(logger.of('warn').filter(line => line.includes('imported 2 times'))).toHaveLength(2);
  });
});
