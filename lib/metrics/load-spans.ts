import { type Span, SpanStatusCode, type Tracer } from '@opentelemetry/api';
import { loadInterceptors } from '../cache/loading/load-interceptors.js';

const MAX_KEY_LENGTH = 256;

/** Covers every `GwyhCache` of the node, also those that are created later. */
export function traceLoads(node: object, tracer: Tracer): void {
  if (loadInterceptors.has(node)) return;
  loadInterceptors.set(node, (key, load) => {
    const attributes = { 'gwyh.cache.key': key.slice(0, MAX_KEY_LENGTH) };
    return tracer.startActiveSpan('cache load', { attributes }, span => runInSpan(span, load));
  });
}

async function runInSpan(span: Span, load: () => Promise<unknown>): Promise<unknown> {
  try {
    return await load();
  } catch (error) {
    // Without its message, which may hold a query's parameters.
    span.setAttribute('error.type', error instanceof Error ? error.name : '_OTHER');
    span.setStatus({ code: SpanStatusCode.ERROR });
    throw error;
  } finally {
    span.end();
  }
}
