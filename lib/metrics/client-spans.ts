import { context, SpanKind, type Tracer } from '@opentelemetry/api';
import { defer, type Observable } from 'rxjs';
import { tap } from 'rxjs/operators';
import { type GwyhClientProxy, GwyhRecord, type GwyhSendAllOptions, type GwyhSendOptions } from '../index.js';
import { maskKey } from '../shared/index.js';
import { MessagingSpan } from './messaging-span.js';

export function traceClient(client: GwyhClientProxy, tracer: Tracer): void {
  const start = (kind: SpanKind, pattern: unknown, data: unknown, service: string | undefined): MessagingSpan =>
    new MessagingSpan(tracer, kind, String(client['normalizePattern'](pattern as string)), context.active(), {
      ...(service !== undefined && { 'messaging.gwyh.service': service }),
      ...(data instanceof GwyhRecord &&
        data.orderingKey !== undefined && { 'messaging.gwyh.key': maskKey(String(data.orderingKey)) }),
    });

  client.interceptEmit((pattern, data, next, service) => {
    const span = start(SpanKind.PRODUCER, pattern, data, service);
    try {
      const sending = next(withContext(data, span));
      sending.then(span.end, span.fail);
      return sending;
    } catch (error) {
      span.fail(error);
      throw error;
    }
  });

  // Each subscription is a request of its own.
  const request = <Value>(
    pattern: unknown,
    data: unknown,
    options: GwyhSendOptions | undefined,
    call: (span: MessagingSpan) => Observable<Value>,
  ): Observable<Value> =>
    defer(() => {
      const span = start(SpanKind.CLIENT, pattern, data, options?.service);
      return span.follow(call(span));
    });

  const send = client.send.bind(client);
  client.send = <Value>(pattern: unknown, data?: unknown, options?: GwyhSendOptions) =>
    request(pattern, data, options, span => send<Value>(pattern, withContext(data, span), options));

  const sendAll = client.sendAll.bind(client);
  client.sendAll = <Value>(pattern: unknown, data?: unknown, options?: GwyhSendAllOptions) =>
    request(pattern, data, options, span =>
      sendAll<Value>(pattern, withContext(data, span), options).pipe(
        tap(result => {
          if ('error' in result) span.setError(result.error);
        }),
      ),
    );
}

function withContext(data: unknown, span: MessagingSpan): unknown {
  const headers: Record<string, string> = {};
  span.inject(headers);
  if (Object.keys(headers).length === 0) return data;
  return data instanceof GwyhRecord
    ? new GwyhRecord(data.data, { ...data.headers, ...headers }, data.zones, data.orderingKey)
    : new GwyhRecord(data, headers);
}
