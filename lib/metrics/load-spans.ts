import { type Span, SpanStatusCode, type Tracer } from '@opentelemetry/api';
import type { GwyhNode } from '../runtime/index.js';
import { toolInternalsOf } from '../runtime/internal.js';
import { maskKey } from '../shared/index.js';

/** Covers every `GwyhCache` of the node, also those that are created later. */
export function traceLoads(node: GwyhNode, tracer: Tracer): void {
  toolInternalsOf(node).interceptLoad ??= (key, load) => {
    const attributes = { 'gwyh.cache.key': maskKey(key) };
    return tracer.startActiveSpan('cache load', { attributes }, span => runInSpan(span, load));
  };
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
