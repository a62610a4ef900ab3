import { Controller, Module } from '@nestjs/common';
import { Ctx, EventPattern, MessagePattern, Payload, RpcException } from '@nestjs/microservices';
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { concat, defer, firstValueFrom, lastValueFrom, NEVER, of } from 'rxjs';
import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhRecord, GwyhServer } from '../../../lib/index.js';
import { traceGwyh } from '../../../lib/metrics/opentelemetry.js';
import { createTestCluster } from '../../../lib/testing/index.js';

const exporter = new InMemorySpanExporter();
const idOf = span => span?.spanContext().spanId;
let cluster, client, seen;

@Controller()
class Handlers {
  @EventPattern('user.*')
  async user(@Payload() data, @Ctx() received) {
    await undefined;
    seen.push({ data, tenant: received.getHeaders().tenant, span: idOf(trace.getActiveSpan()) });
    if (data === 'fail') throw new RpcException('refused');
  }

  @EventPattern('mail', { queue: 'mailers' })
  mail() {}

  @EventPattern('bill', { queue: 'billers', attempts: 2 })
  bill(@Payload() _, @Ctx() received) {
    seen.push(received.getEventId());
    throw new RpcException('refused');
  }

  @MessagePattern({ cmd: 'watch' })
  watch() {
    return concat(
      defer(() => of(idOf(trace.getActiveSpan()))),
      NEVER,
    );
  }

  @MessagePattern('fail')
  fail() {
    throw new RpcException('refused');
  }
}

const logger = { log() {}, warn() {}, error() {} };

@Module({
  imports: [GwyhModule.forRoot({ service: 'shop', requests: true, deliverToSelf: false, wildcards: true, logger })],
  controllers: [Handlers],
})
class AppModule {
  constructor(proxy: GwyhClientProxy, server: GwyhServer) {
    traceGwyh({ client: proxy, server });
    traceGwyh({ client: proxy, server });
  }
}

async function spansOf(...kinds) {
  await cluster.settle();
  const spans = exporter.getFinishedSpans().toSorted((a, b) => a.kind - b.kind);
  expect(spans.map(span => SpanKind[span.kind])).toEqual(kinds);
  return spans;
}

beforeAll(async () => {
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  cluster = await createTestCluster(2, AppModule);
  client = cluster.apps[0].get(GwyhClientProxy);
});
beforeEach(() => {
  seen = [];
  exporter.reset();
});
afterAll(async () => {
  for (const api of [trace, context, propagation]) api.disable();
  await cluster.close();
});

it('runs a handler in a child of the producer span, with the headers of the record', async () => {
  client.emit('user.42', new GwyhRecord(1, { tenant: 'a' }));
  const [producer, consumer] = await spansOf('PRODUCER', 'CONSUMER');
  expect([producer.name, consumer.name]).toEqual(['send user.42', 'process user.*']);
  expect(consumer.parentSpanContext.spanId).toBe(idOf(producer));
  expect(consumer.attributes).toMatchObject({ 'messaging.destination.name': 'user.42', 'messaging.gwyh.hops': 1 });
  expect(seen).toEqual([{ data: 1, tenant: 'a', span: idOf(consumer) }]);
});

it('keeps the zones of a record', async () => {
  client.emit('user.42', new GwyhRecord(1, undefined, ['elsewhere']));
  await spansOf('PRODUCER');
  expect(seen).toEqual([]);
});

it('records a handler error, which is still counted', async () => {
  client.emit('user.42', 'fail');
  const [, consumer] = await spansOf('PRODUCER', 'CONSUMER');
  expect(consumer.status).toEqual({ code: SpanStatusCode.ERROR, message: 'refused' });
  expect(cluster.apps[1].get(GwyhServer).metrics().handlerErrors).toBe(1);
});

it('records a failed emit, which still counts as unhandled', async () => {
  client.emit('user.42', new Uint8Array(2 ** 21));
  const [producer] = await spansOf('PRODUCER');
  expect(producer.attributes['error.type']).toBe('GwyhMessageTooLargeError');
  expect(client.metrics().emitsLost).toBe(1);
});

it.each([null, undefined])('leaves the error for the pattern %s unchanged', async pattern => {
  await expect(lastValueFrom(client.emit(pattern))).rejects.toThrow('the pattern must be');
});

it('ends both spans of a cancelled stream', async () => {
  const active = await firstValueFrom(client.send({ cmd: 'watch' }));
  const [served, sent] = await spansOf('SERVER', 'CLIENT');
  expect([sent.name, served.name]).toEqual(['send {"cmd":"watch"}', 'process {"cmd":"watch"}']);
  expect([active, served.parentSpanContext.spanId]).toEqual([idOf(served), idOf(sent)]);
  expect(sent.status.code).toBe(SpanStatusCode.UNSET);
});

it('records the errors of sendAll()', async () => {
  await lastValueFrom(client.sendAll('fail'));
  for (const span of await spansOf('SERVER', 'SERVER', 'CLIENT')) expect(span.status.message).toBe('refused');
});

it('refuses calls that would trace nothing', () => {
  const server = new GwyhServer({ logger });
  expect(() => traceGwyh(server)).toThrow('{ client, server }');
  server.addHandler('a', async () => {}, true);
  expect(() => traceGwyh({ server })).toThrow('constructor of a module');
});

it('traces an event of a queue group, once', async () => {
  client.emit('mail', 1);
  const [producer, consumer] = await spansOf('PRODUCER', 'CONSUMER');
  expect(consumer.parentSpanContext.spanId).toBe(idOf(producer));
});

it('traces a confirmed event until its last attempt', async () => {
  const { service } = client.unwrap().instance;
  client.forService(service, { confirm: true }).emit('bill');
  const spans = await spansOf('PRODUCER', 'CONSUMER', 'CONSUMER');
  expect(spans[0].attributes).toMatchObject({ 'messaging.gwyh.service': service, 'error.type': 'GwyhDeliveryError' });
  expect(spans[2].attributes).toMatchObject({
    'messaging.gwyh.attempt': 2,
    'messaging.consumer.group.name': 'billers',
  });
  expect(spans.slice(1).map(({ attributes }) => attributes['messaging.message.id'])).toEqual(seen);
  expect(spans[0].status.message).toContain(seen[0]);
  expect(spans[2].parentSpanContext.spanId).toBe(idOf(spans[0]));
});

it('names the key of an event at both ends', async () => {
  client.emit('user.created', new GwyhRecord('a', undefined, undefined, 7));
  const spans = await spansOf('PRODUCER', 'CONSUMER');
  expect(spans.map(({ attributes }) => attributes['messaging.gwyh.key'])).toEqual(['7', '7']);
});

it('masks a token in the key of an event or a load', async () => {
  const key = `session:${'7e1d'.repeat(8)}`;
  client.emit('user.created', new GwyhRecord('a', undefined, undefined, key));
  await new GwyhCache(client.unwrap()).wrap(key, () => 1);
  const spans = await spansOf('INTERNAL', 'PRODUCER', 'CONSUMER');
  const keys = spans.map(({ attributes }) => attributes['messaging.gwyh.key'] ?? attributes['gwyh.cache.key']);
  expect(keys).toEqual(Array(3).fill(expect.stringMatching(/^session:…\w{6}$/)));
});

it("a load has a span between its reader's and its query's, and a hit has none", async () => {
  const cache = new GwyhCache(client.unwrap());
  // Like a query of an ORM, which starts only when it is awaited.
  // oxlint-disable-next-line unicorn/no-thenable
  const query = { then: resolve => resolve(idOf(trace.getActiveSpan())) };
  const reader = trace.getTracer('test').startSpan('reader');
  const read = () => context.with(trace.setSpan(context.active(), reader), () => cache.wrap('price:7', () => query));
  const active = await read();
  await read();
  const [load] = await spansOf('INTERNAL');
  expect([load.name, load.attributes]).toEqual(['cache load', { 'gwyh.cache.key': 'price:7' }]);
  expect([load.parentSpanContext.spanId, idOf(load)]).toEqual([idOf(reader), active]);
});

it('a fetch has no load span', async () => {
  const caches = cluster.apps.map(
    app => new GwyhCache(app.get(GwyhClientProxy).unwrap(), { distribute: true, namespace: 'reports' }),
  );
  await cluster.settle();
  for (const cache of caches) await cache.wrap('report', () => 1);
  expect(caches.map(cache => cache.stats().fetches)).toEqual([0, 1]);
  expect(await spansOf('INTERNAL')).toHaveLength(1);
});

it("the span of a failed load has the error's type, and not its message", async () => {
  const failing = new GwyhCache(client.unwrap()).wrap('a', () => JSON.parse('secret'));
  await expect(failing).rejects.toThrow(SyntaxError);
  const [load] = await spansOf('INTERNAL');
  expect([load.status, load.attributes['error.type']]).toEqual([{ code: SpanStatusCode.ERROR }, 'SyntaxError']);
});
