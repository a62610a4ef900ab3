/** Entry point `nestjs-gwyh/opentelemetry`, which needs `@opentelemetry/api`. */
import { trace, type TracerProvider } from '@opentelemetry/api';
import { type GwyhClientProxy, GwyhArgumentError, type GwyhNode, type GwyhServer } from '../index.js';
import { identityOf } from '../shared/index.js';
import { traceClient } from './client-spans.js';
import { traceLoads } from './load-spans.js';
import { traceServer } from './server-spans.js';

/**
 * Options of `traceGwyh()`.
 *
 * @publicApi
 */
export interface GwyhTracingOptions {
  /** Default: the global provider. */
  tracerProvider?: TracerProvider;
}

const traced = new WeakSet<object>();

/**
 * Creates spans for a client's events and requests and for a server's handlers, and propagates their context in
 * headers. Each load of a `GwyhCache` on the node that they were given gets a span too. Call it in a module's constructor: it
 * throws once the server has handlers. Repeated calls have no effect.
 *
 * @publicApi
 */
export function traceGwyh<Events, Requests = unknown>(
  { client, server }: { client?: GwyhClientProxy<Events, Requests>; server?: GwyhServer },
  { tracerProvider = trace.getTracerProvider() }: GwyhTracingOptions = {},
): void {
  if (client === undefined && server === undefined) {
    throw new GwyhArgumentError('client', client, 'pass a client, a server or both: traceGwyh({ client, server }).');
  }
  const tracer = tracerProvider.getTracer('nestjs-gwyh');
  if (server !== undefined && !traced.has(identityOf(server))) {
    traceServer(server, tracer);
    traced.add(identityOf(server));
  }
  if (client !== undefined && !traced.has(identityOf(client))) {
    traceClient(client as GwyhClientProxy, tracer);
    traced.add(identityOf(client));
  }
  const node = nodeOf(server, client as GwyhClientProxy | undefined);
  if (node) traceLoads(node, tracer);
}

/** A test's mock may lack `unwrap()`. A client with a node of its own must not create it before its first use. */
function nodeOf(server: GwyhServer | undefined, client: GwyhClientProxy | undefined): GwyhNode | undefined {
  if (server !== undefined) return server.unwrap?.();
  return client?.['ownGracePeriodMs'] === undefined ? client?.unwrap?.() : undefined;
}
