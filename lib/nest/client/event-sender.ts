import type { ProducerSerializer } from '@nestjs/microservices';
import { AsyncSubject, type Observable, of } from 'rxjs';
import { GwyhClosedError } from '../../runtime/index.js';
import {
  ACCEPTED,
  type EmitOptions as NodeEmitOptions,
  GwyhDeliveryError,
  type ServiceTarget,
} from '../../runtime/internal.js';
import { cutForLog, describeValue, isPromise, type Log, ThrottledWarning } from '../../shared/index.js';
import { type EventMetadata, isRouted } from '../codec/event-codec.js';
import { isError } from '../codec/event-types.js';
import { isEndingBySigterm } from '../shutdown/unhandled-sigterm.js';
import { GwyhRecord } from './gwyh.record.js';
import { inspect } from 'node:util';
import type { ClientConnection } from './client-connection.js';
import { withOrderingKey } from '../codec/ordering-key-header.js';
import { keyOf, mergeMetadata, type MessageEncoder, type Packet } from './message-encoder.js';

interface EmitOptions extends NodeEmitOptions {
  readonly target?: ServiceTarget;
}

/** Lets the node ask whether anybody has subscribed to an emit. */
export class Caller {
  outcome: { readonly observed: boolean } | undefined;
  readonly isObserved = (): boolean => this.outcome?.observed === true;
}

/** Shared result of every emit that is accepted synchronously. */
const ACCEPTED_EMIT: Observable<void> = of(undefined);

/** Encodes a client's events, passes them to the node in call order, and reports what became of each. */
export class EventSender {
  readonly counters = { emitsAccepted: 0, emitsFailed: 0, emitsLost: 0 };
  readonly lost: ThrottledWarning;
  /** Accepted emits that only pause the sender share one promise, and so can share its Observable. */
  private shared: { readonly sending: Promise<void>; readonly result: Observable<unknown> } | undefined;
  /** Emits that wait for the connection. While there are any, later ones queue up behind them. */
  private waiting = 0;

  constructor(
    private readonly connection: ClientConnection,
    private readonly encoder: MessageEncoder,
    logger: Log,
  ) {
    this.lost = new ThrottledWarning(logger, 'GWYH_EVENT_NOT_SENT', 'error');
  }

  /** Undefined once the node has joined, since its events then no longer depend on their subscribers. */
  createCaller(): Caller | undefined {
    return this.connection.isPastFirstJoin ? undefined : new Caller();
  }

  /** Counts an emit, and returns its Observable. */
  observe<TResult>(pattern: unknown, sending: Promise<void>, caller?: Caller): Observable<TResult> {
    if (sending !== ACCEPTED && sending !== this.shared?.sending) return this.follow<TResult>(pattern, sending, caller);
    this.counters.emitsAccepted++;
    return (sending === ACCEPTED ? ACCEPTED_EMIT : this.shared!.result) as Observable<TResult>;
  }

  /** Encodes and sends synchronously where possible, and returns {@link ACCEPTED} in that case. */
  send(
    pattern: unknown,
    data: unknown,
    hookMetadata: EventMetadata | undefined,
    target?: ServiceTarget,
    caller?: Caller,
  ): Promise<void> {
    const record = data instanceof GwyhRecord ? data : undefined;
    const plainData: unknown = record === undefined ? data : record.data;
    const metadata = mergeMetadata(hookMetadata, record?.headers);
    const zones = record?.zones;
    const key = keyOf(record);
    const options = (target ?? zones ?? caller) && { zones, target, isObserved: caller?.isObserved };
    const { serializer } = this.encoder;
    if (serializer !== undefined) {
      return this.serialize(serializer, { pattern, data: plainData, ...(metadata && { metadata }) }, key, options);
    }
    const route = this.encoder.routeOf(pattern, 'emit');
    return this.transmit(route, this.encoder.encode(route, plainData, withOrderingKey(metadata, key)), options);
  }

  /** Separate from `send`, where the closure would allocate a context for every event. */
  private serialize(
    serializer: ProducerSerializer,
    plain: Packet,
    key: string | undefined,
    options: EmitOptions | undefined,
  ): Promise<void> {
    // As for requests, a serializer does not affect routing to queue groups.
    const route = String(this.encoder.normalizePattern(plain.pattern));
    const serialized = serializer.serialize(plain) as Packet | Promise<Packet>;
    const transmit = ({ pattern, data, metadata }: Packet) =>
      this.transmit(
        route,
        this.encoder.encode(pattern, data, withOrderingKey(metadata, key)),
        options,
        this.encoder.routeOf(pattern, 'emit'),
      );
    if (!isPromise(serialized)) return transmit(serialized);
    const serializing = Promise.resolve(serialized);
    const sending = serializing.then(transmit);
    this.connection.preparing.track(serializing);
    return sending;
  }

  /** Reports the outcome of an emit that was not accepted synchronously. */
  private follow<TResult>(pattern: unknown, sending: Promise<void>, caller: Caller | undefined): Observable<TResult> {
    const outcome = new AsyncSubject<TResult>();
    if (caller !== undefined) caller.outcome = outcome;
    sending.then(
      () => {
        this.counters.emitsAccepted++;
        outcome.next(undefined as TResult);
        outcome.complete();
      },
      error => {
        this.countFailure(pattern, error, outcome.observed);
        // The error would crash a script before its earlier events are handed over. The signal ends its wait.
        if (error instanceof GwyhClosedError && isEndingBySigterm()) return;
        outcome.error(error);
      },
    );
    const result = outcome.asObservable();
    this.shared = { sending, result };
    return result;
  }

  private transmit(
    route: string,
    payload: Uint8Array,
    options: EmitOptions | undefined,
    encodedRoute = route,
  ): Promise<void> {
    const { connection } = this;
    if (!connection.isConnected && connection.node.isRunning) connection.markConnected();
    if (connection.isConnected && this.waiting === 0) return this.emit(route, payload, options, encodedRoute);
    this.waiting++;
    const copy = payload.slice();
    const connecting = connection.connect();
    const stopWaiting = (): void => {
      this.waiting--;
    };
    connecting.then(stopWaiting, stopWaiting);
    connection.preparing.track(connecting);
    return connecting.then(() => this.emit(route, copy, options, encodedRoute));
  }

  private emit(
    route: string,
    payload: Uint8Array,
    options: EmitOptions | undefined,
    encodedRoute: string,
  ): Promise<void> {
    if (options?.target !== undefined)
      return this.connection.internals.emitToService(options.target, route, payload, options);
    return this.connection.internals.emitEvent(route, payload, options, isRouted(payload, 0), encodedRoute);
  }

  /** The node counts only the events that it has taken. */
  private countInStatistics(pattern: unknown, error: unknown): void {
    try {
      const meter = this.connection.meters!.emitted(this.encoder.routeOf(pattern, 'emit'));
      meter.count++;
      meter.errors++;
      if (isError(error)) meter.recordError(error, error instanceof GwyhDeliveryError ? error.eventId : undefined);
    } catch {
      // The pattern itself was invalid, or there is no node.
    }
  }

  private countFailure(pattern: unknown, error: unknown, isObserved: boolean): void {
    this.counters.emitsFailed++;
    this.countInStatistics(pattern, error);
    if (isObserved) return;
    this.counters.emitsLost++;
    const reason = cutForLog(String(isError(error) ? error.message : error));
    const outcome = error instanceof GwyhDeliveryError ? 'failed' : 'was not sent';
    this.lost.warn(
      `Event ${describePattern(pattern)} ${outcome} (subscribe to emit() to handle this error): ${reason}`,
    );
  }
}

function describePattern(pattern: unknown): string {
  return typeof pattern === 'string' ? describeValue(pattern) : inspect(pattern, { customInspect: false });
}
