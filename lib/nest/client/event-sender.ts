import { AsyncSubject, type Observable, of } from 'rxjs';
import { GwyhClosedError } from '../../runtime/index.js';
import {
  ACCEPTED,
  type EmitOptions as NodeEmitOptions,
  GwyhDeliveryError,
  type ServiceTarget,
} from '../../runtime/internal.js';
import { cutForLog, describeValue, isPromise, type Log, ThrottledWarning } from '../../shared/index.js';
import { isRouted } from '../codec/event-codec.js';
import { isError } from '../codec/event-types.js';
import { isEndingBySigterm } from '../shutdown/unhandled-sigterm.js';
import { inspect } from 'node:util';
import type { ClientConnection } from './client-connection.js';
import { type Message, type MessageEncoder, openRecord, type Packet } from './message-encoder.js';

interface EmitOptions extends NodeEmitOptions {
  readonly target?: ServiceTarget;
}

/** Lets the node ask whether anybody has subscribed to an emit. */
class Caller {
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
    private readonly applyHook: (packet: Packet) => void,
    logger: Log,
  ) {
    this.lost = new ThrottledWarning(logger, 'GWYH_EVENT_NOT_SENT', 'error');
  }

  /** Never throws. */
  emit(pattern: unknown, data: unknown, target?: ServiceTarget): Observable<unknown> {
    // Once the node has joined, its events no longer depend on their subscribers.
    const caller = this.connection.isPastFirstJoin ? undefined : new Caller();
    try {
      const sending = this.dispatch(pattern, data, target, caller);
      return sending === ACCEPTED ? this.accept(ACCEPTED_EMIT) : this.follow(pattern, sending, caller);
    } catch (error) {
      return this.follow(pattern, Promise.reject(error), caller);
    }
  }

  /** Encodes and sends synchronously where possible, and returns {@link ACCEPTED} in that case. */
  send(packet: Packet, target?: ServiceTarget, caller?: Caller): Promise<void> {
    const { encoder } = this;
    const message = openRecord(packet);
    const { zones } = message;
    const options = (target ?? zones ?? caller) && { zones, target, isObserved: caller?.isObserved };
    if (encoder.serializer !== undefined) return this.serialize(message, options);
    const route = encoder.routeOf(message.pattern, 'emit');
    return this.transmit(route, route, encoder.encode(route, message, 'emit'), options);
  }

  /** An interceptor replaces it, which keeps `emit()` free of a check. */
  dispatch(pattern: unknown, data: unknown, target?: ServiceTarget, caller?: Caller): Promise<void> {
    const packet = { pattern, data };
    this.applyHook(packet);
    return this.send(packet, target, caller);
  }

  /** Separate from `send`, where the closure would allocate a context for every event. */
  private serialize(message: Message, options: EmitOptions | undefined): Promise<void> {
    const { encoder } = this;
    // As for requests, a serializer does not affect routing to queue groups.
    const route = String(encoder.normalizePattern(message.pattern));
    const serialized = encoder.serialize(message);
    const transmit = ({ pattern, data, metadata }: Packet): Promise<void> => {
      const encodedRoute = encoder.routeOf(pattern, 'emit');
      const payload = encoder.encode(encodedRoute, { data, metadata, key: message.key }, 'emit');
      return this.transmit(route, encodedRoute, payload, options);
    };
    if (!isPromise(serialized)) return transmit(serialized);
    const serializing = Promise.resolve(serialized);
    const sending = serializing.then(transmit);
    this.connection.preparing.track(serializing);
    return sending;
  }

  private accept(result: Observable<unknown>): Observable<unknown> {
    this.counters.emitsAccepted++;
    return result;
  }

  /** Reports the outcome of an emit that was not accepted synchronously. */
  private follow(pattern: unknown, sending: Promise<void>, caller: Caller | undefined): Observable<unknown> {
    if (sending === this.shared?.sending) return this.accept(this.shared.result);
    const outcome = new AsyncSubject<void>();
    if (caller !== undefined) caller.outcome = outcome;
    sending.then(
      () => {
        this.counters.emitsAccepted++;
        outcome.next();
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

  private transmit(route: string, encodedRoute: string, payload: Uint8Array, options?: EmitOptions): Promise<void> {
    const { connection } = this;
    if (!connection.isConnected && connection.node.isRunning) connection.markConnected();
    if (connection.isConnected && this.waiting === 0) return this.pass(route, encodedRoute, payload, options);
    this.waiting++;
    const copy = payload.slice();
    const connecting = connection.connect();
    const stopWaiting = (): void => {
      this.waiting--;
    };
    connecting.then(stopWaiting, stopWaiting);
    connection.preparing.track(connecting);
    return connecting.then(() => this.pass(route, encodedRoute, copy, options));
  }

  private pass(route: string, encodedRoute: string, payload: Uint8Array, options?: EmitOptions): Promise<void> {
    const { internals } = this.connection;
    if (options?.target !== undefined) return internals.emitToService(options.target, route, payload, options);
    return internals.emitEvent(route, payload, options, isRouted(payload, 0), encodedRoute);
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
