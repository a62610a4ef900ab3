import {
  type Attributes,
  type Context,
  context,
  propagation,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
  type Tracer,
} from '@opentelemetry/api';
import { Observable } from 'rxjs';
import { finalize, takeWhile, tap } from 'rxjs/operators';
import { hideSecrets } from '../shared/index.js';

/** A span that follows OpenTelemetry's messaging conventions. */
export class MessagingSpan {
  readonly context: Context;
  private readonly span: Span;

  constructor(tracer: Tracer, kind: SpanKind, pattern: string, parent: Context, extra?: Attributes) {
    const operation = kind === SpanKind.PRODUCER || kind === SpanKind.CLIENT ? 'send' : 'process';
    const attributes = {
      'messaging.system': 'gwyh',
      'messaging.operation.name': operation,
      'messaging.operation.type': operation,
      'messaging.destination.name': pattern,
      ...extra,
    };
    this.span = tracer.startSpan(`${operation} ${pattern}`, { kind, attributes }, parent);
    this.context = trace.setSpan(parent, this.span);
  }

  /** May be called more than once. */
  readonly end = (): void => {
    if (this.span.isRecording()) this.span.end();
  };

  readonly fail = (error: unknown): void => {
    this.setError(error);
    this.end();
  };

  /** Nest's exception filters produce strings and plain objects as well as errors. */
  setError(error: unknown): void {
    if (!this.span.isRecording()) return;
    const { name, message = error } = Object(error) as { name?: unknown; message?: unknown };
    this.span.setAttribute('error.type', typeof name === 'string' ? name : '_OTHER');
    this.span.setStatus({
      code: SpanStatusCode.ERROR,
      ...(typeof message === 'string' && { message: hideSecrets(message) }),
    });
  }

  /** Adds the headers with which a handler continues this span's trace. */
  inject(headers: Record<string, string>): void {
    context.with(this.context, () => {
      // Sentry injects only the active context, which it derives from the given one. Without a context manager, none is active.
      const active = context.active();
      propagation.inject(trace.getSpan(active) === undefined ? this.context : active, headers);
    });
  }

  /** Subscribes with the span active, and ends the span with the subscription. */
  follow<Value>(source: Observable<Value>): Observable<Value> {
    return new Observable(subscriber => {
      // takeWhile stops a synchronous source, which emits before it can be unsubscribed.
      const observed = source.pipe(
        takeWhile(() => !subscriber.closed),
        tap({ error: this.fail }),
        finalize(this.end),
      );
      // The subscriber's own work is not part of this span.
      const outer = context.active();
      const observer = {
        next: (value: Value) => context.with(outer, () => subscriber.next(value)),
        error: (error: unknown) => context.with(outer, () => subscriber.error(error)),
        complete: () => context.with(outer, () => subscriber.complete()),
      };
      return context.with(this.context, () => observed.subscribe(observer));
    });
  }
}
