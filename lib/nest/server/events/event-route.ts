import type { MessageHandler } from '@nestjs/microservices';
import { isObservable, lastValueFrom } from 'rxjs';
import { isPromise } from '../../../runtime/base/is-promise.js';
import type { Meter } from '../../../runtime/statistics/meter.js';
import type { Listing } from '../../../runtime/statistics/meters.js';
import type { GwyhContext } from '../../context/gwyh.context.js';
import { takeThrownError } from '../../internals/exception-filters.js';
import type { HandlerQueue } from './handler-queue.js';
import type { InFlight } from '../../../runtime/lifecycle/in-flight.js';

/** Receives the outcome of handler calls. */
export interface EventRouteHost {
  readonly inFlight: InFlight;
  /** The handler threw or rejected, and Nest has not logged it. */
  handlerRejected(pattern: string, error: unknown): void;
  /** The Observable that the handler returned failed. */
  streamFailed(pattern: string, error: unknown): void;
}

/**
 * Calls one handler, as wrapped by Nest with guards, pipes, interceptors and filters, and counts the calls in flight.
 * Callbacks are allocated once per route, and again only for the few events that are timed.
 */
export class EventRoute {
  private readonly outcomes = this.outcomesWith(undefined);

  constructor(
    private readonly pattern: string,
    private readonly handler: MessageHandler,
    private readonly host: EventRouteHost,
    /** Shared by all handlers of the pattern. */
    readonly queue: HandlerQueue,
    readonly listing: Listing,
  ) {}

  /** Calls the handler synchronously, and occupies a slot of the queue until it has finished. */
  run(data: unknown, context: GwyhContext): void {
    this.queue.begin();
    const stopTimer = this.begin().sample();
    const outcomes = stopTimer === undefined ? this.outcomes : this.outcomesWith(stopTimer);
    let result: unknown;
    try {
      result = this.handler(data, context);
    } catch (error) {
      return outcomes.rejected(error);
    }
    if (isPromise(result)) result.then(outcomes.returned, outcomes.rejected);
    else outcomes.returned(result);
  }

  /**
   * Resolves, when the handler has ended, to any error as it was thrown, before the exception filters. Allocates promises,
   * and leaves the queue to the caller.
   */
  async runToEnd(data: unknown, context: GwyhContext): Promise<{ error: unknown } | undefined> {
    const stopTimer = this.begin().time();
    let how: 'handlerRejected' | 'streamFailed' = 'handlerRejected';
    try {
      const result: unknown = await this.handler(data, context);
      how = 'streamFailed';
      if (isObservable(result)) await lastValueFrom(result, { defaultValue: undefined });
      return undefined;
    } catch (error) {
      this.fail(how, error);
      return { error: takeThrownError(context, error) };
    } finally {
      this.end(stopTimer);
    }
  }

  private begin(): Meter {
    const { meter, isFirst } = this.listing;
    this.host.inFlight.begin();
    if (isFirst) meter.count++;
    meter.open++;
    return meter;
  }

  private end(stopTimer: (() => void) | undefined): void {
    stopTimer?.();
    this.listing.meter.open--;
    this.host.inFlight.end();
  }

  private fail(how: 'handlerRejected' | 'streamFailed', error: unknown): void {
    this.listing.meter.errors++;
    this.host[how](this.pattern, error);
  }

  private outcomesWith(stopTimer: (() => void) | undefined): Record<'returned' | 'rejected', (value: unknown) => void> {
    const ended = (): void => {
      this.end(stopTimer);
      this.queue.end();
    };
    const streamFailed = (error: unknown): void => {
      ended();
      this.fail('streamFailed', error);
    };
    return {
      returned: result => (isObservable(result) ? result.subscribe({ error: streamFailed, complete: ended }) : ended()),
      rejected: error => {
        ended();
        this.fail('handlerRejected', error);
      },
    };
  }
}
