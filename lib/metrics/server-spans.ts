import type { MessageHandler } from '@nestjs/microservices';
import { context, propagation, ROOT_CONTEXT, SpanKind, type Tracer } from '@opentelemetry/api';
import { isObservable } from 'rxjs';
import { GwyhContext, GwyhRequestContext, type GwyhServer } from '../index.js';
import { parseQueue } from '../runtime/internal.js';
import { maskKey } from '../shared/index.js';
import { MessagingSpan } from './messaging-span.js';

interface Route {
  readonly pattern: string;
  findGroup(): string | false;
}

/** Wraps the handlers, because Nest's processing hooks see no errors and can have only one owner. */
export function traceServer(server: GwyhServer, tracer: Tracer): void {
  if (server.isAttached) {
    throw new Error(
      'Cannot trace a GwyhServer that already has handlers. Call traceGwyh() in the constructor of a module.',
    );
  }
  const addHandler = server.addHandler.bind(server);
  server.addHandler = (pattern, handler, isEventHandler, extras) => {
    const route = {
      pattern: String(server['normalizePattern'](pattern as string)),
      // Not before the first event, because the server may ignore the handler, and reports an invalid name itself.
      findGroup: () => parseQueue(extras?.queue ?? server['defaultQueue'], 'queue'),
    };
    addHandler(pattern, withSpan(handler, route, tracer), isEventHandler, extras);
  };
}

function withSpan(handler: MessageHandler, route: Route, tracer: Tracer): MessageHandler {
  return async (data, received) => {
    if (!(received instanceof GwyhContext)) return handler(data, received);
    const signal = received instanceof GwyhRequestContext ? received.getSignal() : undefined;
    const span = startSpan(tracer, route, received);
    try {
      const result: unknown = await context.with(span.context, () => handler(data, received));
      if (!isObservable(result) || signal?.aborted) {
        span.end();
        return result;
      }
      // The stream of a cancelled request may never be subscribed to.
      signal?.addEventListener('abort', span.end);
      return span.follow(result);
    } catch (error) {
      span.fail(error);
      throw error;
    }
  };
}

function startSpan(tracer: Tracer, { pattern, findGroup }: Route, received: GwyhContext): MessagingSpan {
  const isRequest = received instanceof GwyhRequestContext;
  const group = !isRequest && findGroup();
  const key = received.getKey();
  const origin = received.getOrigin().id;
  // The active context may be that of an earlier event, which this one was queued behind.
  const parent = propagation.extract(ROOT_CONTEXT, received.getHeaders());
  return new MessagingSpan(tracer, isRequest ? SpanKind.SERVER : SpanKind.CONSUMER, pattern, parent, {
    'messaging.destination.name': received.getPattern(),
    ...(pattern !== received.getPattern() && { 'messaging.destination.template': pattern }),
    ...(!isRequest && { 'messaging.message.id': received.getEventId() }),
    ...(group !== false && { 'messaging.consumer.group.name': group }),
    ...(received.getAttempt() > 1 && { 'messaging.gwyh.attempt': received.getAttempt() }),
    ...(key !== undefined && { 'messaging.gwyh.key': maskKey(key) }),
    'messaging.gwyh.origin': origin,
    'messaging.gwyh.hops': received.getHops(),
  });
}
