import { RpcException } from '@nestjs/microservices';
import { EMPTY, isObservable, Observable, type Observer, Subject, type Subscriber, throwError } from 'rxjs';
import { catchError, finalize, takeUntil, tap } from 'rxjs/operators';
import type { GwyhNode } from '../../../runtime/index.js';
import type { HandlerObserver } from '../../internals/handler-calls.js';
import type { CallHandler } from '../../internals/enclosed-call.js';

/** Until its first value, an Observable may stand for one operation, such as `from(promise)`. It gets this long, ms. */
const FIRST_VALUE_MS = 10_000;

/**
 * One request's way through interceptors and handler. Once nobody waits for the reply, it ends streams and lets everything
 * else finish. Interceptors always see a completion or an error, so that they commit or roll back.
 */
export class HandlerPipeline implements HandlerObserver {
  /** `unknown` until the guards have passed, and for a handler that Nest has not wrapped. */
  private shape: 'unknown' | 'bare' | 'intercepted' = 'unknown';
  /** Set on subscription. Unsubscribes from the whole pipeline. */
  private stop: Subject<void> | undefined;
  private isFinalized = false;
  /** Values of the whole pipeline since the handler's last stream ended. */
  private values = 0;
  /** Promises of the handler that are pending. An interceptor may call it several times. */
  private calls = 0;
  /** The open subscriptions to Observables that the handler returned, and the values of the latest. */
  private streams: Set<Subscriber<unknown>> | undefined;
  private streamValues = 0;
  /** Set once nobody waits for the reply. */
  private firstValueMs: number | undefined;
  private cancellation: RpcException | undefined;
  private cancelTimer: (() => void) | undefined;
  private onEnd: (() => void) | undefined;

  constructor(private readonly clock: GwyhNode['clock']) {}

  /** Whether nothing is left half done if {@link run} is not called. Interceptors begin on subscription. */
  get isSkippable(): boolean {
    return this.shape !== 'unknown';
  }

  get isAbandoned(): boolean {
    return this.firstValueMs !== undefined;
  }

  enter(hasInterceptors: boolean, call: CallHandler, intercept: (call: CallHandler) => Promise<unknown>) {
    // Nest's pre-request hooks put the guards inside the Observable, and wrap the handler like interceptors.
    const hasHooks = this.stop !== undefined;
    this.shape = hasInterceptors || hasHooks ? 'intercepted' : 'bare';
    if (this.shape === 'bare') return intercept(call);
    this.review();
    const result = intercept(() => this.call(call));
    if (hasHooks) return result;
    // Exception filters would report every cancelled stream as a failure.
    const hideCancellation = catchError(error => (error === this.cancellation ? EMPTY : throwError(() => error)));
    return result.then(values => (values as Observable<unknown>).pipe(hideCancellation));
  }

  /** Subscribes to what Nest returned. Resolves when it has ended, and after {@link abandon} also the handler. */
  run(values: Observable<unknown>, observer: Observer<unknown>): Promise<void> {
    this.stop = new Subject();
    const { stop } = this;
    return new Promise(resolve => {
      this.onEnd = resolve;
      const finalized = (): void => {
        this.isFinalized = true;
        this.review();
      };
      values.pipe(takeUntil(stop), finalize(finalized)).subscribe({
        ...observer,
        next: value => {
          observer.next(value);
          this.values++;
          this.review();
        },
      });
    });
  }

  /** Nobody waits for the reply any more. */
  abandon(firstValueMs = FIRST_VALUE_MS): void {
    this.firstValueMs = Math.min(firstValueMs, this.firstValueMs ?? Infinity);
    this.review();
  }

  private async call(call: CallHandler): Promise<unknown> {
    if (this.cancellation !== undefined) {
      // An interceptor retries the stream that was just ended.
      this.unsubscribe();
      throw this.cancellation;
    }
    this.calls++;
    this.review();
    try {
      const result = await call();
      return isObservable(result) ? this.watch(result) : result;
    } finally {
      this.calls--;
      this.review();
    }
  }

  private watch(stream: Observable<unknown>): Observable<unknown> {
    return new Observable(subscriber => {
      this.streams ??= new Set();
      const { streams } = this;
      streams.add(subscriber);
      this.streamValues = 0;
      subscriber.add(() => {
        streams.delete(subscriber);
        this.values = 0;
        this.review();
      });
      this.review();
      const count = (): void => {
        this.streamValues++;
        this.review();
      };
      stream.pipe(tap(count)).subscribe(subscriber);
    });
  }

  /** Called after every change. A second value shows that an Observable is a stream. */
  private review(): void {
    const { firstValueMs, values, streamValues } = this;
    this.cancelTimer?.();
    this.cancelTimer = undefined;
    if (firstValueMs === undefined) return this.isFinalized ? this.onEnd!() : undefined;
    if (this.calls > 0) return;
    if (this.streams?.size) {
      if (streamValues > 1 || values > 1) this.failStreams();
      // A single value is followed by its completion at once.
      else this.after(streamValues === 1 ? 0 : firstValueMs, () => this.failStreams());
    } else if (this.isFinalized) this.onEnd!();
    else if (this.shape === 'bare' || values > (this.shape === 'unknown' ? 0 : 1)) this.unsubscribe();
    else if (this.shape === 'unknown') this.after(firstValueMs, () => this.unsubscribe());
  }

  private after(ms: number, action: () => void): void {
    this.cancelTimer = this.clock.schedule(this.clock.now() + ms, action);
  }

  /** A completion would make an interceptor commit or cache half a result. */
  private failStreams(): void {
    this.cancellation ??= new RpcException('The request was cancelled.');
    for (const stream of this.streams!) stream.error(this.cancellation);
  }

  private unsubscribe(): void {
    this.stop?.next();
  }
}
