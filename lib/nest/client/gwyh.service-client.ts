import { ClientProxy } from '@nestjs/microservices';
import { defer, lastValueFrom, type Observable, type ReplaySubject } from 'rxjs';
import { boolean, parseOptions, parseService, type ServiceTarget, timeout } from '../../runtime/internal.js';
import type { GwyhNode } from '../../runtime/index.js';
import { isSequence } from '../../shared/index.js';
import type { GwyhEvents, GwyhStatus } from '../monitoring/gwyh.events.js';
import { GwyhRecord } from './gwyh.record.js';
import { applyDispatchHook, mergeMetadata, type Packet } from './message-encoder.js';
import type { DataArgument, RequestArguments, ResponseOf } from './message-maps.js';
import type { GwyhMemberResult, GwyhSendAllOptions, GwyhSendOptions } from './request-calls.js';

/**
 * Options of a client for one service.
 *
 * @publicApi
 */
export interface GwyhServiceOptions {
  /**
   * Whether `emit()` waits until one member of each of the service's queue groups, and every replica with another handler,
   * has handled the event. It fails with a `GwyhDeliveryError` if they do not. Default: false.
   */
  confirm?: boolean;
  /**
   * Milliseconds to wait for an absent service, a confirmation or a first reply. Default: `requestTimeoutMs`. Without
   * `confirm` and `@OnGwyhUndelivered()`, an event waits up to 10 minutes for a service that has stopped.
   */
  timeoutMs?: number;
}

export function parseTarget(service: unknown, options: unknown): ServiceTarget {
  return {
    ...parseOptions(options, { confirm: boolean, timeoutMs: timeout }),
    service: parseService(service, 'service'),
  };
}

type SharedClient = Pick<GwyhServiceClient, 'status' | 'connect' | 'on' | 'unwrap' | 'send' | 'sendAll'>;

/**
 * A client for one service, from `GwyhModule.registerClients()` or `GwyhClientProxy.forService()`.
 *
 * @typeParam Events Optional payload types by pattern, for `emit()`.
 * @typeParam Requests Optional `{ request, response }` types by pattern, for `send()`.
 * @publicApi
 */
export class GwyhServiceClient<Events = unknown, Requests = unknown> extends ClientProxy<GwyhEvents, GwyhStatus> {
  // oxlint-disable-next-line typescript/no-explicit-any, no-underscore-dangle -- keeps the class assignable to a plain ClientProxy
  declare protected _status$: ReplaySubject<any>;

  /** @internal */
  constructor(
    private readonly client: SharedClient,
    private readonly target: ServiceTarget,
    private readonly emitToTarget: (pattern: unknown, data: unknown) => Observable<unknown>,
  ) {
    super();
  }

  /** The status of the shared node, which says nothing about the service. */
  override get status(): Observable<GwyhStatus> {
    return this.client.status;
  }

  /** Sends an event of the event map. */
  override emit<Pattern extends keyof Events>(
    pattern: Pattern,
    ...data: DataArgument<Events[Pattern]>
  ): Observable<void>;
  /** Like `GwyhClientProxy.emit()`. With `confirm`, completes when the handlers have finished, or fails with a `GwyhDeliveryError`. */
  override emit<TResult = void, TInput = unknown>(
    pattern: unknown extends Events ? unknown : never,
    data?: TInput,
  ): Observable<TResult>;
  override emit(pattern: unknown, data?: unknown): Observable<unknown> {
    return this.emitToTarget(...this.applyHook(pattern, data));
  }

  /** Sends a request of the request map. */
  override send<Pattern extends keyof Requests>(
    pattern: Pattern,
    ...rest: RequestArguments<Requests[Pattern]>
  ): Observable<ResponseOf<Requests[Pattern]>>;
  /** Asks one member of the service, like `GwyhClientProxy.send()`. */
  override send<TResult = unknown, TInput = unknown>(
    this: unknown extends Requests ? unknown : never,
    pattern: unknown,
    data?: TInput,
    options?: GwyhSendOptions,
  ): Observable<TResult>;
  override send(pattern: unknown, ...[data, options]: unknown[]): Observable<unknown> {
    return defer(() => this.client.send(...this.applyHook(pattern, data), this.restrict(options as GwyhSendOptions)));
  }

  /** Asks every member of the service, like `GwyhClientProxy.sendAll()`. */
  sendAll<TResult = unknown, TInput = unknown>(
    pattern: unknown,
    data?: TInput,
    options?: GwyhSendAllOptions,
  ): Observable<GwyhMemberResult<TResult>> {
    return defer(() => this.client.sendAll<TResult>(...this.applyHook(pattern, data), this.restrict(options)));
  }

  /** Starts the shared node if necessary. Does not wait for the service. */
  connect(): Promise<void> {
    return this.client.connect();
  }

  /** Does nothing, because other clients share the node. */
  close(): void {}

  /** Adds a listener for events of the shared node. Returns a function that removes it. */
  override on<Event extends keyof GwyhEvents, Callback extends GwyhEvents[Event]>(
    event: Event,
    callback: Callback,
  ): () => void {
    return this.client.on(event, callback);
  }

  /** The shared {@link GwyhNode}. */
  unwrap<T = GwyhNode>(): T {
    return this.client.unwrap();
  }

  protected override dispatchEvent<T = void>({ pattern, data }: Packet): Promise<T> {
    return lastValueFrom(this.emitToTarget(pattern, data)) as Promise<T>;
  }

  /** Required by the base class, whose `send()` is replaced. */
  protected override publish(): () => void {
    throw new TypeError('GwyhServiceClient has no publish(). Use send().');
  }

  private restrict(options: GwyhSendOptions | undefined): GwyhSendOptions {
    // The client refuses a sequence.
    if (isSequence(options)) return options!;
    return { ...options, timeoutMs: options?.timeoutMs ?? this.target.timeoutMs, service: this.target.service };
  }

  /** Runs this client's own dispatch hook. */
  private applyHook(pattern: unknown, data: unknown): [pattern: unknown, data: unknown] {
    const packet: Packet = { pattern, data };
    applyDispatchHook(this, packet);
    if (packet.metadata === undefined) return [packet.pattern, packet.data];
    const record = packet.data instanceof GwyhRecord ? packet.data : new GwyhRecord(packet.data);
    const headers = mergeMetadata(packet.metadata, record.headers);
    return [packet.pattern, new GwyhRecord(record.data, headers, record.zones, record.orderingKey)];
  }
}
