import { context, propagation, ROOT_CONTEXT, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { lastValueFrom, NEVER, of, range, take, tap, throwError } from 'rxjs';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhContext, GwyhRecord, GwyhRequestContext, GwyhServer } from '../../../lib/index.js';
import { MessagingSpan } from '../../../lib/metrics/messaging-span.js';
import { traceGwyh } from '../../../lib/metrics/opentelemetry.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

const exporter = new InMemorySpanExporter();
const provider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] });
const ended = () => exporter.getFinishedSpans();
const createNode = () => new NodeCluster().create();

beforeAll(() => provider.register());
beforeEach(() => exporter.reset());
afterAll(() => {
  for (const api of [trace, context, propagation]) api.disable();
});

const start = () => new MessagingSpan(provider.getTracer('test'), SpanKind.CLIENT, 'a', ROOT_CONTEXT);

describe('a span', () => {
  it.each([
    [new RangeError('Too far.'), 'RangeError', 'Too far.'],
    ['Refused.', '_OTHER', 'Refused.'],
    [{ name: 7, message: ['a'] }, '_OTHER', undefined],
    [undefined, '_OTHER', undefined],
  ])('that fails with %o has the type %s', (error, type, message) => {
    start().fail(error);
    expect([ended()[0].attributes['error.type'], ended()[0].status]).toEqual([
      type,
      { code: SpanStatusCode.ERROR, message },
    ]);
  });

  it('hides a password in its error', () => {
    start().fail(new Error('Cannot reach postgres://app:hunter22@db/shop'));
    expect(ended()[0].status.message).toMatch(/^Cannot reach (?!.*hunter22)/);
  });

  it('is not touched once it has ended, which the SDK would log', () => {
    const span = start();
    span.end();
    const calls = ['end', 'setStatus'].map(name => vi.spyOn(trace.getSpan(span.context), name));
    span.fail(new Error('Late.'));
    expect(calls.flatMap(({ mock }) => mock.calls)).toEqual([]);
  });

  it("stops a synchronous stream with its subscriber, and does not cover the subscriber's work", () => {
    const log = [];
    const note = name => () => log.push(`${name} ${trace.getActiveSpan() ? 'inside' : 'outside'}`);
    const observer = { next: note('next'), error: note('error'), complete: note('complete') };
    start()
      .follow(range(100).pipe(tap(note('source'))))
      .pipe(take(1))
      .subscribe();
    expect(log.splice(0).length).toBeLessThan(3);
    start()
      .follow(of(1).pipe(tap(note('source'))))
      .subscribe(observer);
    start()
      .follow(throwError(() => 'Refused.'))
      .subscribe(observer);
    expect(log).toEqual(['source inside', 'next outside', 'complete outside', 'error outside']);
    expect(ended().map(({ status }) => status.message)).toEqual([undefined, undefined, 'Refused.']);
  });
});

const common = operation => ({
  'messaging.system': 'gwyh',
  'messaging.operation.name': operation,
  'messaging.operation.type': operation,
  'messaging.destination.name': 'a',
  'messaging.gwyh.origin': 'origin',
});
/** The handler that a traced server would run in place of this one. */
function tracedHandler(handler) {
  const server = new GwyhServer(createNode());
  const addHandler = vi.spyOn(server, 'addHandler').mockReturnValue();
  traceGwyh({ server });
  server.addHandler('a', handler);
  return addHandler.mock.calls[0][1];
}

describe("a handler's span", () => {
  const origin = { id: 'origin' };
  const event = () => new GwyhContext('a', { origin, hops: 2, sequence: 1 }, {});
  const request = signal => new GwyhRequestContext({ name: 'a', from: origin, signal }, 1, {});

  it('has no attributes that do not apply', async () => {
    const handler = tracedHandler(async () => 7);
    expect([await handler(1, event()), await handler(1, request(new AbortController().signal))]).toEqual([7, 7]);
    expect(ended().map(({ attributes }) => attributes)).toEqual([
      { ...common('process'), 'messaging.gwyh.hops': 2, 'messaging.message.id': event().getEventId() },
      { ...common('process'), 'messaging.gwyh.hops': 1 },
    ]);
  });

  it('is left out if the application calls the handler itself', async () => {
    expect([await tracedHandler(async data => data)(7, {}), ended()]).toEqual([7, []]);
  });

  it('ends with an error that the handler throws', async () => {
    await expect(tracedHandler(() => Promise.reject(new Error('Refused.')))(1, event())).rejects.toThrow('Refused.');
    expect(ended().map(({ status }) => status.message)).toEqual(['Refused.']);
  });

  it('ends with a cancelled request, although nobody subscribes to its stream', async () => {
    const handler = tracedHandler(async () => NEVER);
    const controller = new AbortController();
    await handler(1, request(controller.signal));
    expect(ended()).toHaveLength(0);
    controller.abort();
    expect(ended()).toHaveLength(1);
    await handler(1, request(controller.signal));
    expect(ended()).toHaveLength(2);
  });
});

function tracedClient(send, options = {}) {
  const client = new GwyhClientProxy(createNode());
  client.interceptEmit(send);
  traceGwyh({ client }, options);
  return client;
}

describe("a client's span", () => {
  it('names no service and no key unless the event has them', async () => {
    const client = tracedClient(async () => {});
    for (const data of [{ orderingKey: 7 }, new GwyhRecord(1)]) await lastValueFrom(client.emit('a', data));
    expect(ended().map(({ attributes }) => Object.keys(attributes).filter(key => key.includes('.gwyh.')))).toEqual([
      [],
      [],
    ]);
  });

  it('ends with the error of an interceptor that throws', async () => {
    const client = tracedClient(() => JSON.parse('{'));
    await expect(async () => lastValueFrom(client.emit('a', 1))).rejects.toThrow(SyntaxError);
    expect(ended().map(({ attributes }) => attributes['error.type'])).toEqual(['SyntaxError']);
  });

  it('leaves the data as it is if there is no trace to pass on', async () => {
    const sent = [];
    const tracer = { startSpan: () => trace.wrapSpanContext({ traceId: '0', spanId: '0', traceFlags: 0 }) };
    await lastValueFrom(
      tracedClient(async (_, data) => sent.push(data), { tracerProvider: { getTracer: () => tracer } }).emit('a', 1),
    );
    expect(sent).toEqual([1]);
  });

  it('of sendAll() has no error if every member replies', async () => {
    const client = Object.assign(new GwyhClientProxy(createNode()), { sendAll: () => of({ value: 1 }) });
    traceGwyh({ client });
    await lastValueFrom(client.sendAll('a', 1, { service: 'bank' }));
    expect(ended()).toMatchObject([
      { status: { code: SpanStatusCode.UNSET }, attributes: { 'messaging.gwyh.service': 'bank' } },
    ]);
  });
});

it.each([
  ['client', GwyhClientProxy],
  ['server', GwyhServer],
])("loads are traced on the node of a %s, and a thrown string's type is _OTHER", async (name, Type) => {
  const node = createNode();
  traceGwyh({ [name]: new Type(node) });
  await expect(new GwyhCache(node).wrap('a', () => Promise.reject('no'))).rejects.toBe('no');
  expect(ended().map(({ attributes }) => attributes['error.type'])).toEqual(['_OTHER']);
});

it('tracing does not make a client create its own node', () => {
  const client = new GwyhClientProxy({ network: new NodeCluster().network });
  const unwrap = vi.spyOn(client, 'unwrap');
  traceGwyh({ client });
  expect(unwrap).not.toHaveBeenCalled();
});
