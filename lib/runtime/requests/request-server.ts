import { Capability, type GwyhEngine, type NodeId, Timer, type UnicastEvent } from '../../engine/index.js';
import { isPromise } from '../is-promise.js';
import {
  decodeServiceName,
  encodeSizes,
  KEEP_ALIVE_MS,
  Kind,
  REQUEST_OVERHEAD_BYTES,
  type ServiceName,
} from './messages.js';
import type { Messenger } from './messenger.js';
import type { MemberIdentity, RequestHandler } from './request-types.js';
import type { Scheduler } from './scheduler.js';
import { type ReplySink, ServedRequest } from './served-request.js';
import type { Services } from './services.js';

/** `write()` returns false when this much is queued for the caller. */
const HIGH_WATER_BYTES = 262_144;

/** A request that its caller has not confirmed for this many keep-alive intervals is cancelled. */
const MAX_SILENT_INTERVALS = 24;

/** How long a draining node waits for a caller to confirm that it sends no more requests. */
const DRAIN_NOTICE_MS = 1_000;

/** The same for a member that has not called yet, beyond two round trips. It is less likely to have one in flight. */
const BYSTANDER_NOTICE_MS = 20;

/** A live member that has sent a request, or was told of the drain. */
interface Caller {
  readonly identity: MemberIdentity;
  readonly requests: Map<number, ServedRequest>;
  /** Stream offset of the end of the last reply. */
  repliedUntil: number;
  /** `routing`: it sends requests for advertised names. `notified`: it has yet to acknowledge the drain. */
  state: 'idle' | 'routing' | 'notified';
  /** When the drain stops waiting for its acknowledgement. */
  awaitedUntil: number;
}

/** Runs handlers for incoming requests. */
export class RequestServer implements ReplySink {
  readonly counters = { requestsServed: 0, requestsRefused: 0 };
  /** Number of open requests. */
  size = 0;
  private bytes = 0;
  private readonly callers = new Map<NodeId, Caller>();
  private readonly writers = new Map<ServedRequest, (() => void)[]>();
  private lastName: ServiceName | undefined;
  private isClosed = false;
  private readonly expiryTimer = new Timer(() => this.expire());

  constructor(
    readonly maxMessageBytes: number,
    private readonly engine: GwyhEngine,
    private readonly messenger: Messenger,
    private readonly scheduler: Scheduler,
    private readonly services: Services,
    readonly onListenerError: (error: unknown) => void,
  ) {}

  get hasUnackedReplies(): boolean {
    const { unicast } = this.engine;
    return [...this.callers].some(([id, caller]) => (unicast.progressOf(id)?.acked ?? Infinity) < caller.repliedUntil);
  }

  /** Whether requests may be in flight from a caller that does not know of the drain. */
  get isAwaitingCallers(): boolean {
    const now = this.scheduler.now();
    return [...this.callers.values()].some(({ state, awaitedUntil }) => state === 'notified' && now < awaitedUntil);
  }

  receive(message: UnicastEvent): void {
    const { from, kind, id } = message;
    const caller = this.callers.get(from);
    if (kind === Kind.request) return this.accept(caller ?? this.addCaller(from), message);
    const request = caller?.requests.get(id);
    if (kind === Kind.cancel) request?.cancel();
    else if (kind === Kind.drainingAck) {
      if (caller !== undefined) caller.state = 'idle';
    } else if (request === undefined) this.messenger.send(from, Kind.unknownRequest, id);
    else request.silentIntervals = 0;
  }

  /** Tells connected members that this node drains. The others learn it by gossip, or when they are refused. */
  notifyCallers(): void {
    for (const [id, caller] of this.callers) {
      if (caller.state === 'routing' && this.engine.peer(id) !== undefined) this.notify(caller, DRAIN_NOTICE_MS);
    }
    if (!this.services.advertisesNames) return;
    // A member's first request may be on its way.
    for (const { id } of this.engine.members) {
      const peer = this.engine.peer(id);
      if (!peer?.supports(Capability.unicast)) continue;
      const caller = this.callers.get(id) ?? this.addCaller(id);
      const roundTripMs = peer.roundTrip.smoothedMs ?? peer.current.answeredAfterMs;
      if (caller.state === 'idle')
        this.notify(caller, Math.min(DRAIN_NOTICE_MS, 2 * roundTripMs + BYSTANDER_NOTICE_MS));
    }
  }

  /** Stops all replies to a member whose stream was discarded. Returns its requests, which must be cancelled. */
  detach(id: NodeId): Iterable<ServedRequest> {
    const requests = this.callers.get(id)?.requests.values();
    this.callers.delete(id);
    return requests ?? [];
  }

  close(): void {
    this.isClosed = true;
    for (const request of this.openRequests()) request.cancel(Kind.unknownRequest);
  }

  send({ from, id }: ServedRequest, kind: number, body: Uint8Array): void {
    const caller = this.callers.get(from.id);
    if (caller !== undefined) this.reply(caller, kind, id, body);
  }

  isQueueFull({ from }: ServedRequest): boolean {
    return this.messenger.isFull(from.id);
  }

  isWritable({ from }: ServedRequest): boolean {
    const { messenger } = this;
    return messenger.queuedFor(from.id) < HIGH_WATER_BYTES && !messenger.isCrowded(from.id);
  }

  whenWritable(request: ServedRequest): Promise<void> {
    if (request.isOver || this.isWritable(request)) return Promise.resolve();
    const waiting = this.writers.get(request) ?? [];
    this.writers.set(request, waiting);
    return new Promise(resolve => void waiting.push(resolve));
  }

  resumeWriters(): void {
    if (this.writers.size === 0) return;
    for (const request of this.writers.keys()) if (this.isWritable(request)) this.resume(request);
  }

  remove(request: ServedRequest): void {
    this.callers.get(request.from.id)?.requests.delete(request.id);
    this.size--;
    if (!request.isAwaited) this.release(request);
    if (this.writers.size > 0) this.resume(request);
  }

  private resume(request: ServedRequest): void {
    for (const resolve of this.writers.get(request) ?? []) resolve();
    this.writers.delete(request);
  }

  private addCaller(id: NodeId): Caller {
    const identity = Object.freeze(this.messenger.identify(id));
    const caller: Caller = { identity, requests: new Map(), repliedUntil: 0, state: 'idle', awaitedUntil: 0 };
    this.callers.set(id, caller);
    return caller;
  }

  private accept(caller: Caller, { id, body, length }: UnicastEvent): void {
    if (caller.requests.has(id)) return;
    const name = (this.lastName = body && decodeServiceName(body, this.lastName));
    const bytes = length - (name?.prefix.length ?? 0);
    if (body === undefined || bytes > this.maxMessageBytes) {
      return this.refuse(caller, Kind.tooLarge, id, encodeSizes(bytes, this.maxMessageBytes));
    }
    const service = name && this.services.find(name);
    if (name === undefined || service === undefined) return this.refuse(caller, Kind.noHandler, id);
    if (service.isAdvertised && caller.state === 'idle') caller.state = 'routing';
    const isDraining = service.isAdvertised && this.services.isDraining;
    if (isDraining && caller.state === 'routing') this.notify(caller, DRAIN_NOTICE_MS);
    if (
      isDraining ||
      this.isClosed ||
      this.messenger.isFull(caller.identity.id) ||
      this.bytes >= this.messenger.maxBytes
    ) {
      return this.refuse(caller, Kind.busy, id);
    }
    const request = new ServedRequest(this, id, caller.identity, name.name, body.subarray(name.prefix.length));
    caller.requests.set(id, request);
    this.size++;
    this.bytes += bytes + REQUEST_OVERHEAD_BYTES;
    this.counters.requestsServed++;
    this.scheduler.after(this.expiryTimer, KEEP_ALIVE_MS);
    this.run(service.handler, request);
  }

  private run(handler: RequestHandler, request: ServedRequest): void {
    try {
      const result = handler(request);
      if (!isPromise(result)) return endWith(request, result);
      // A handler may ignore a cancellation. It counts until it ends, or callers that time out would pile handlers up.
      request.isAwaited = !request.isOver;
      result.then(
        reply => {
          this.handlerEnded(request);
          endWith(request, reply);
        },
        (error: unknown) => {
          this.handlerEnded(request);
          request.fail(error);
        },
      );
    } catch (error) {
      request.fail(error);
    }
  }

  private handlerEnded(request: ServedRequest): void {
    if (request.isAwaited && request.isOver) this.release(request);
    request.isAwaited = false;
  }

  private release({ payload }: ServedRequest): void {
    this.bytes -= payload.length + REQUEST_OVERHEAD_BYTES;
  }

  private notify(caller: Caller, waitMs: number): void {
    caller.awaitedUntil = this.scheduler.now() + waitMs;
    caller.state = 'notified';
    this.messenger.send(caller.identity.id, Kind.draining, 0);
  }

  private refuse(caller: Caller, kind: number, id: number, body?: Uint8Array): void {
    this.counters.requestsRefused++;
    this.reply(caller, kind, id, body);
  }

  private reply(caller: Caller, kind: number, id: number, body?: Uint8Array): void {
    this.messenger.send(caller.identity.id, kind, id, body);
    caller.repliedUntil = this.engine.unicast.progressOf(caller.identity.id)?.end ?? 0;
  }

  /** Ends requests that a caller gave up while it took this node for down. */
  private expire(): void {
    for (const request of this.openRequests()) {
      if (++request.silentIntervals > MAX_SILENT_INTERVALS) request.cancel(Kind.unknownRequest);
    }
    if (this.size > 0) this.scheduler.after(this.expiryTimer, KEEP_ALIVE_MS);
  }

  private openRequests(): ServedRequest[] {
    return [...this.callers.values()].flatMap(({ requests }) => [...requests.values()]);
  }
}

function endWith(request: ServedRequest, result: unknown): void {
  if (result !== undefined) request.end(result as Uint8Array);
}
