import { context, propagation, trace } from '@opentelemetry/api';
import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node';
import { afterEach, expect, it, vi } from 'vitest';
import { GwyhClientProxy } from '../../../lib/index.js';
import { traceGwyh } from '../../../lib/metrics/opentelemetry.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

afterEach(() => {
  vi.restoreAllMocks();
  for (const api of [trace, context, propagation]) api.disable();
});

function headersOfAnEvent() {
  const client = new GwyhClientProxy({ network: new VirtualNetwork() });
  let headers;
  client.interceptEmit(async (_, record) => (headers = record.headers));
  traceGwyh({ client });
  client.emit('order.paid', 1);
  return headers;
}

it('an event carries its trace if the SDK derives the active context and injects no other, as Sentry does', () => {
  new NodeTracerProvider().register();
  const run = context.with.bind(context);
  const inject = propagation.inject.bind(propagation);
  vi.spyOn(context, 'with').mockImplementation((given, call) => run(given.setValue(Symbol('scope'), {}), call));
  vi.spyOn(propagation, 'inject').mockImplementation(
    (given, headers) => given === context.active() && inject(given, headers),
  );
  expect(headersOfAnEvent()).toHaveProperty('traceparent');
});

it('an event carries its trace without a context manager', () => {
  new NodeTracerProvider().register({ contextManager: null });
  expect(headersOfAnEvent()).toHaveProperty('traceparent');
});
