import { Logger } from '@nestjs/common';
import { ClientProxy, type ProducerSerializer, type ReadPacket, type WritePacket } from '@nestjs/microservices';
import { AsyncSubject, Observable, of, type ReplaySubject } from 'rxjs';
import { map } from 'rxjs/operators';
import { ACCEPTED } from '../../runtime/pump/broadcast-queue.js';
import { checkNames, readOptions } from '../../runtime/config/option-reader.js';
import { CLIENT_OPTIONS } from '../../runtime/config/option-table.js';
import { GwyhArgumentError } from '../../runtime/base/errors.js';
import type { BroadcastOptions, GwyhNode } from '../../runtime/gwyh-node.js';
import { isPromise } from '../../runtime/base/is-promise.js';
import type { GwyhLogger } from '../../runtime/logging/logger.js';
import type { GwyhMetrics } from '../../runtime/statistics/node-metrics.js';
import type { EventMetadata } from '../codec/event-codec.js';
import { isError } from '../codec/event-types.js';
import { PayloadEncoder } from '../codec/payload-encoder.js';
import { GWYH_LOG_CONTEXT } from '../common/gwyh.constants.js';
import { GwyhEncodeError, GwyhEventsOnlyError } from '../common/gwyh.errors.js';
import { followStatus, type GwyhEvents, type GwyhStatus, listenTo } from '../common/gwyh.events.js';
import type { GwyhClientMetricName } from '../common/gwyh.metrics.js';
import { GwyhRecord } from './gwyh.record.js';
import { InFlight } from '../common/in-flight.js';
import {
  callAll,
  callOne,
  type EncodedRequest,
  type GwyhMemberResult,
  type GwyhSendAllOptions,
  type GwyhSendOptions,
  SEND_ALL_OPTIONS,
  SEND_OPTIONS,
} from './request-calls.js';
import { isErrorReply, NAMESPACE } from '../codec/request-codec.js';
import { deferNode, type GwyhTransportOptions, isNode, resolveStandalone } from '../options/standalone.js';
import { ThrottledWarning } from '../common/throttled-warning.js';
import { inspect } from 'node:util';

/** Options of a {@link GwyhClientProxy}. `GwyhModule` forwards the options of the same names. */
export interface GwyhClientOptions {
  /** Enables `send()` and `sendAll()`. Default: false. */
  requests?: boolean;
  /**
   * What happens to a value that cannot arrive intact, such as a function or `URLSearchParams`. `lenient` sends what JSON
   * would, and warns once per pattern. `strict` fails with a `GwyhEncodeError`. Default: `lenient`.
   */
  payloads?: 'lenient' | 'strict';
  /** Transforms the packet `{ pattern, data, metadata }` before it is encoded. Default: none. */
  serializer?: ProducerSerializer;
  /** Default: Nest's logger, context `Gwyh`. */
  logger?: GwyhLogger;
}

/** Estimated memory of the subscription that waits for a reply, with an operator or two. */
const CALL_OVERHEAD_BYTES = 2_048;

/** Shared result of every emit that is accepted synchronously. */
const ACCEPTED_EMIT: Observable<void> = of(undefined);

/** Nest 12's packet; on Nest 11 metadata comes from records alone. */
type Packet = ReadPacket & { metadata?: EventMetadata };

type RequestPacket = Packet & { options?: GwyhSendOptions };

/**
 * The data argument of `emit()` with an event map: a value or a `GwyhRecord`, optional if the value may be `undefined`.
 *
 * @publicApi
 */
export type DataArgument<Data> = undefined extends Data
  ? [data?: Data | GwyhRecord<Data>]
  : [data: Data | GwyhRecord<Data | undefined>];

/**
 * Emits events to all other nodes, and sends requests. Inject it by class wherever `GwyhModule` is imported.
 *
 * @typeParam Events Optional payload types by pattern, which `emit()` is checked against at compile time.
 * @publicApi
 */
export class GwyhClientProxy<Events = unknown> extends ClientProxy<GwyhEvents, GwyhStatus> {
  // oxlint-disable-next-line typescript/no-explicit-any, no-underscore-dangle -- keeps the class assignable to a plain ClientProxy
  declare protected _status$: ReplaySubject<any>;
  private readonly serializerOption: ProducerSerializer | undefined;
  private readonly sendsRequests: boolean;
  private readonly encoder: PayloadEncoder;
  private readonly lost: ThrottledWarning;
  private readonly counters = { emitsAccepted: 0, emitsFailed: 0, emitsLost: 0 };

  /** Accepted emits that only pause the sender share one promise, and so can share its Observable. */
  private followed: { readonly sending: Promise<void>; readonly result: Observable<unknown> } | undefined;
  private isConnected = false;
  /** Emits that wait for the connection. While there are any, later ones queue up behind them. */
  private waiting = 0;
  /** Emits that have not reached the node yet: they wait for the connection or for an async serializer. */
  private readonly preparing = new InFlight();
  private endStatus: (() => void) | undefined;
  private current: GwyhNode | undefined;
  /** Set if the client creates its own node. */
  private readonly own: { createNode: () => GwyhNode; gracePeriodMs: number } | undefined;
  private closing: Promise<void> | undefined;

  /** Creates its own node on first use, which {@link close} closes. Throws a GwyhOptionsError for invalid options. */
  constructor(options?: GwyhTransportOptions);
  /** Uses a node that the caller closes. */
  constructor(node: GwyhNode, options?: GwyhClientOptions);
  constructor(source: GwyhNode | GwyhTransportOptions = {}, given?: GwyhClientOptions) {
    super();
    let options = given ?? {};
    if (isNode(source, given)) this.current = source;
    else {
      const settings = resolveStandalone(source);
      this.own = { createNode: deferNode(settings), gracePeriodMs: settings.gracePeriodMs };
      options = settings;
    }
    const { requests, payloads } = readOptions(CLIENT_OPTIONS, options, process.env);
    const logger = options.logger ?? new Logger(GWYH_LOG_CONTEXT);
    this.sendsRequests = requests;
    this.encoder = new PayloadEncoder(payloads, logger);
    this.serializerOption = options.serializer;
    this.lost = new ThrottledWarning(logger);
  }

  private get node(): GwyhNode {
    return (this.current ??= this.own!.createNode());
  }

  /** Sends an event of the event map. The Observable completes when the event is accepted for sending. */
  override emit<Pattern extends keyof Events>(
    pattern: Pattern,
    ...data: DataArgument<Events[Pattern]>
  ): Observable<void>;
  /**
   * Sends an event immediately, with or without a subscriber. The data is encoded before the call returns and may be
   * changed afterwards. Events are sent in call order. Starts the node if necessary.
   *
   * @param pattern A string, number or object, matched against `@EventPattern()`.
   * @param data A supported value (see docs/reference/payloads.md) or a {@link GwyhRecord}. If omitted, handlers get
   *   `undefined`.
   * @returns An Observable that completes when the event is accepted for sending, which does not confirm delivery. Use
   * `await lastValueFrom(client.emit(...))` for backpressure. It fails with `GwyhEncodeError`,
   * `GwyhMessageTooLargeError`, `GwyhQueueFullError`, `GwyhClosedError` or `GwyhBindError`. A failure without a
   * subscriber is logged.
   */
  override emit<TResult = void, TInput = unknown>(
    pattern: unknown extends Events ? unknown : never,
    data?: TInput,
  ): Observable<TResult>;
  override emit<TResult>(pattern: unknown, data?: unknown): Observable<TResult> {
    let sending: Promise<void>;
    try {
      sending = this.sendPacket(pattern, data);
    } catch (error) {
      sending = Promise.reject(error);
    }
    if (sending !== ACCEPTED && sending !== this.followed?.sending) return this.follow<TResult>(pattern, sending);
    this.counters.emitsAccepted++;
    return (sending === ACCEPTED ? ACCEPTED_EMIT : this.followed!.result) as Observable<TResult>;
  }

  /**
   * Asks one instance that serves the `@MessagePattern()`, possibly this one. Each subscription sends a request, and
   * unsubscribing cancels it. Starts the node if necessary.
   *
   * @returns The handler's values, in order. Fails with the handler's error, a `GwyhRequestError` or an error of
   * {@link emit}; without the `requests` option, with a {@link GwyhEventsOnlyError}.
   */
  override send<TResult = unknown, TInput = unknown>(
    pattern: unknown,
    data?: TInput,
    options?: GwyhSendOptions,
  ): Observable<TResult> {
    return new Observable(subscriber =>
      this.publish(this.requestPacket(pattern, data, options, SEND_OPTIONS), this.createObserver(subscriber)),
    );
  }

  /**
   * Like {@link send}, but asks every instance that serves the pattern.
   *
   * @returns One result per member: its last value or its error, which is a `GwyhTimeoutError` if it has not finished
   * within `timeoutMs`. Completes after the last one, and without results if no member serves the pattern.
   */
  sendAll<TResult = unknown, TInput = unknown>(
    pattern: unknown,
    data?: TInput,
    options?: GwyhSendAllOptions,
  ): Observable<GwyhMemberResult<TResult>> {
    return callAll(() => this.encodeRequest(this.requestPacket(pattern, data, options, SEND_ALL_OPTIONS))).pipe(
      map(result =>
        'error' in result
          ? { ...result, error: this.serializeError(result.error) }
          : { ...result, value: this.serializeResponse(result.value) },
      ),
    );
  }

  /** Starts the node if necessary. Rejects with a `GwyhBindError` if the socket cannot be bound; may be retried. */
  async connect(): Promise<void> {
    await this.node.start();
    this.markConnected();
  }

  private markConnected(): void {
    this.isConnected = true;
    // oxlint-disable-next-line no-underscore-dangle -- the name is Nest's
    this.endStatus ??= followStatus(this.node, this._status$);
  }

  /**
   * Sets `status` to closed, until the next {@link connect} or {@link emit}. A node that the client created hands
   * over its last events and closes, and the next use creates a new one. Any other node stays in the cluster.
   *
   * @returns A promise if the client created its node, and otherwise nothing.
   */
  // oxlint-disable-next-line typescript/no-explicit-any -- as in Nest; fits both `void` of 0.1.0 and the promise of 0.2.0
  close(): any {
    if (this.own === undefined) return this.disconnect();
    return (this.closing ??= this.closeOwnNode(this.own.gracePeriodMs));
  }

  private async closeOwnNode(gracePeriodMs: number): Promise<void> {
    await this.settled(gracePeriodMs);
    await this.current?.close();
    this.current = undefined;
    this.closing = undefined;
    this.disconnect();
  }

  private disconnect(): void {
    this.isConnected = false;
    this.endStatus?.();
    this.endStatus = undefined;
    this.flushWarnings();
  }

  /**
   * Waits up to `timeoutMs` until all emits have reached the node.
   *
   * @internal
   */
  async settled(timeoutMs: number): Promise<void> {
    await this.preparing.settled(timeoutMs);
  }

  /** @internal */
  flushWarnings(): void {
    this.lost.flush();
  }

  /** Adds a listener for `missed`, membership or readiness events. Returns a function that removes it. */
  override on<Event extends keyof GwyhEvents, Callback extends GwyhEvents[Event]>(
    event: Event,
    callback: Callback,
  ): () => void {
    return listenTo(this.node, event, callback);
  }

  /**
   * Wraps every later {@link emit}, for instrumentation. The interceptor calls `next` with the data to send and returns
   * its promise. `next` throws or rejects if the emit fails. Unlike a subscriber, it does not mark a failure as handled.
   */
  interceptEmit(
    interceptor: (pattern: unknown, data: unknown, next: (data: unknown) => Promise<void>) => Promise<void>,
  ): void {
    // Replacing the method keeps emit() free of a check.
    const send = this.sendPacket.bind(this);
    this.sendPacket = (pattern, data) => interceptor(pattern, data, changed => send(pattern, changed));
  }

  /** The {@link GwyhNode}. */
  unwrap<T = GwyhNode>(): T {
    return this.node as T;
  }

  /** Counters since startup. `emitsLost` counts the failed emits that had no subscriber. */
  metrics(): GwyhMetrics<GwyhClientMetricName> {
    return { ...this.counters };
  }

  protected override dispatchEvent<T = void>(packet: Packet): Promise<T> {
    return this.dispatch(packet.pattern, packet.data, packet.metadata) as Promise<T>;
  }

  protected override publish(packet: RequestPacket, callback: (packet: WritePacket) => void): () => void {
    try {
      return callOne(this.encodeRequest(packet), callback);
    } catch (err) {
      callback({ err });
      return () => undefined;
    }
  }

  /** Part of ClientProxy from Nest 12 on. */
  private get dispatchHook(): ((packet: Packet) => void) | undefined {
    return (this as unknown as { onDispatchHook?: (packet: Packet) => void }).onDispatchHook;
  }

  private requestPacket(
    pattern: unknown,
    data: unknown,
    options: GwyhSendOptions | undefined,
    names: string[],
  ): RequestPacket {
    if (options !== undefined) {
      if (typeof options !== 'object' || options === null)
        throw new GwyhArgumentError('options', options, `use { ${names.join(', ')} }.`);
      checkNames(options, names);
    }
    const packet = { pattern, data, options };
    this.dispatchHook?.(packet);
    return packet;
  }

  /** Synchronous on a connected client without a serializer. A serializer does not affect routing. */
  private encodeRequest(packet: RequestPacket): EncodedRequest | Promise<EncodedRequest> {
    if (!this.sendsRequests) throw new GwyhEventsOnlyError();
    const { node, serializerOption } = this;
    const name = this.routeOf(packet.pattern, 'send');
    const record = packet.data instanceof GwyhRecord ? packet.data : undefined;
    const data: unknown = record === undefined ? packet.data : record.data;
    const metadata = mergeMetadata(packet.metadata, record?.headers);
    const options = {
      ...packet.options,
      namespace: NAMESPACE,
      zones: packet.options?.zones ?? record?.zones,
      isFailure: isErrorReply,
      overheadBytes: CALL_OVERHEAD_BYTES,
    };
    if (this.isConnected && serializerOption === undefined) {
      return { node, name, options, payload: this.encode(name, data, metadata, 'send') };
    }
    const plain = { pattern: packet.pattern, data, ...(metadata && { metadata }) };
    return this.serializeAndConnect(plain).then(payload => ({ node, name, options, payload }));
  }

  private async serializeAndConnect(plain: Packet): Promise<Uint8Array> {
    this.preparing.begin();
    try {
      const serialized = (this.serializerOption?.serialize(plain) ?? plain) as Packet | Promise<Packet>;
      const { pattern, data, metadata } = isPromise(serialized) ? await serialized : serialized;
      const payload = this.encode(pattern, data, metadata, 'send').slice();
      if (!this.isConnected) await this.connect();
      return payload;
    } finally {
      this.preparing.end();
    }
  }

  /** Encodes and sends synchronously where possible, and returns {@link ACCEPTED} in that case. */
  private sendPacket(pattern: unknown, data: unknown): Promise<void> {
    const { dispatchHook } = this;
    if (dispatchHook === undefined) return this.dispatch(pattern, data, undefined);
    const packet: Packet = { pattern, data };
    dispatchHook(packet);
    return this.dispatch(packet.pattern, packet.data, packet.metadata);
  }

  private dispatch(pattern: unknown, data: unknown, hookMetadata: EventMetadata | undefined): Promise<void> {
    const record = data instanceof GwyhRecord ? data : undefined;
    const plainData: unknown = record === undefined ? data : record.data;
    const metadata = mergeMetadata(hookMetadata, record?.headers);
    const options = record?.zones === undefined ? undefined : { zones: record.zones };
    if (this.serializerOption !== undefined) {
      return this.serialize(
        this.serializerOption,
        { pattern, data: plainData, ...(metadata && { metadata }) },
        options,
      );
    }
    const route = this.routeOf(pattern, 'emit');
    return this.transmit(route, this.encode(route, plainData, metadata), options);
  }

  /** Separate from `dispatch`, where the closure would allocate a context for every event. */
  private serialize(
    serializer: ProducerSerializer,
    plain: Packet,
    options: BroadcastOptions | undefined,
  ): Promise<void> {
    // As for requests, a serializer does not affect routing to queue groups.
    const route = String(this.normalizePattern(plain.pattern));
    const serialized = serializer.serialize(plain) as Packet | Promise<Packet>;
    const transmit = (packet: Packet) =>
      this.transmit(route, this.encode(packet.pattern, packet.data, packet.metadata), options);
    if (!isPromise(serialized)) return transmit(serialized);
    const serializing = Promise.resolve(serialized);
    const sending = serializing.then(transmit);
    const end = () => this.preparing.end();
    this.preparing.begin();
    serializing.then(end, end);
    return sending;
  }

  private encode(
    pattern: unknown,
    data: unknown,
    metadata: EventMetadata | undefined,
    action: 'emit' | 'send' = 'emit',
  ): Uint8Array {
    return this.encoder.encodeMessage(this.routeOf(pattern, action), data, metadata, this.node.maxMessageBytes, action);
  }

  private routeOf(pattern: unknown, action: 'emit' | 'send'): string {
    const route: unknown =
      pattern === null || pattern === undefined ? pattern : this.normalizePattern(pattern as string);
    if (typeof route !== 'string')
      throw new GwyhEncodeError(
        String(route),
        'the pattern must be a string, a number or an object',
        undefined,
        action,
      );
    return route;
  }

  /** Reports the outcome of an emit that was not accepted synchronously. */
  private follow<TResult>(pattern: unknown, sending: Promise<void>): Observable<TResult> {
    const outcome = new AsyncSubject<TResult>();
    sending.then(
      () => {
        this.counters.emitsAccepted++;
        outcome.next(undefined as TResult);
        outcome.complete();
      },
      error => {
        this.countFailure(pattern, error, outcome.observed);
        outcome.error(error);
      },
    );
    const result = outcome.asObservable();
    this.followed = { sending, result };
    return result;
  }

  private transmit(route: string, payload: Uint8Array, options: BroadcastOptions | undefined): Promise<void> {
    if (!this.isConnected && this.node.isRunning) this.markConnected();
    if (this.isConnected && this.waiting === 0) return this.passToNode(route, payload, options);
    this.waiting++;
    this.preparing.begin();
    const copy = payload.slice();
    return this.connect().then(
      () => {
        this.waiting--;
        this.preparing.end();
        return this.passToNode(route, copy, options);
      },
      (error: unknown) => {
        this.waiting--;
        this.preparing.end();
        throw error;
      },
    );
  }

  private passToNode(route: string, payload: Uint8Array, options: BroadcastOptions | undefined): Promise<void> {
    const { node } = this;
    // A test may replace the node with a mock.
    return (node as Partial<GwyhNode>).emitEvent?.(route, payload, options) ?? node.broadcast(payload, options);
  }

  /** The node counts only the events that it has taken. */
  private countInStatistics(pattern: unknown): void {
    try {
      const meter = this.current!.meters.emitted(this.routeOf(pattern, 'emit'));
      meter.count++;
      meter.errors++;
    } catch {
      // The pattern itself was invalid, or there is no node.
    }
  }

  private countFailure(pattern: unknown, error: unknown, isObserved: boolean): void {
    this.counters.emitsFailed++;
    this.countInStatistics(pattern);
    if (isObserved) return;
    this.counters.emitsLost++;
    const reason = isError(error) ? error.message : String(error);
    this.lost.warn(
      `Event ${describePattern(pattern)} was not sent (subscribe to emit() to handle this error): ${reason}`,
    );
  }
}

function mergeMetadata(
  hookMetadata: EventMetadata | undefined,
  headers: EventMetadata | undefined,
): EventMetadata | undefined {
  if (hookMetadata === undefined || headers === undefined) return headers ?? hookMetadata;
  return { ...hookMetadata, ...headers };
}

function describePattern(pattern: unknown): string {
  return typeof pattern === 'string' ? JSON.stringify(pattern) : inspect(pattern, { customInspect: false });
}
