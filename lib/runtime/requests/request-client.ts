import { type NodeId, Timer, type UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import { describeValue, GwyhClosedError, GwyhMessageTooLargeError, GwyhQueueFullError } from '../errors.js';
import { decodeSizes, KEEP_ALIVE_MS, Kind, REQUEST_OVERHEAD_BYTES } from './messages.js';
import type { Messenger } from './messenger.js';
import type { Query } from './query.js';
import {
  GwyhBusyError,
  GwyhMemberLostError,
  GwyhNoHandlerError,
  GwyhRemoteError,
  GwyhTimeoutError,
  GwyhUnsupportedError,
} from './request-errors.js';
import type { MemberIdentity, ReplyObserver } from './request-types.js';
import type { Router } from './router.js';
import type { Scheduler } from './scheduler.js';

/** Interval at which requests without a target are routed again. */
export const ROUTE_RETRY_MS = 25;

const FAILURES = {
  none: [GwyhNoHandlerError, 'no matching member serves this name. Check the name, and any zones or tags.'],
  absent: [GwyhMemberLostError, 'the node is not a live member of the cluster. The handler did not run.'],
  lost: [GwyhMemberLostError, 'the node died, left or became unreachable. The handler may have run.'],
  busy: [GwyhBusyError, 'the node is draining or has too many open requests. The handler did not run; try again.'],
  unsupported: [GwyhUnsupportedError, 'the node runs a version without requests. Upgrade it.'],
} as const;

type Failure = keyof typeof FAILURES;

/** `first` ends with the first reply. `each` is one member's part of a `requestAll()`. */
export type CallMode = 'first' | 'stream' | 'each';

/** An open request of this node. */
export interface Call {
  readonly query: Query;
  readonly mode: CallMode;
  readonly observer: ReplyObserver;
  readonly timer: Timer;
  /** The current attempt: its target, request id and stream offset. */
  target: MemberIdentity | undefined;
  id: number;
  offset: number;
  /** Members that certainly did not run the handler, and the reason of the last one. */
  refused: NodeId[] | undefined;
  refusal: Failure;
  isOver: boolean;
}

/** Sends this node's requests and matches their replies. A request goes to another member only if it has not run. */
export class RequestClient {
  readonly counters = { requestsSent: 0, requestsFailed: 0, requestsTimedOut: 0, requestsRerouted: 0 };
  private readonly inFlight = new Map<number, Call>();
  private readonly waiting = new Set<Call>();
  private bytes = 0;
  private lastId = 0;
  private readonly routeTimer = new Timer(now => this.routeWaiting(now));
  private readonly keepAliveTimer = new Timer(now => this.keepAlive(now));

  constructor(
    private readonly settings: NodeSettings,
    private readonly messenger: Messenger,
    private readonly scheduler: Scheduler,
    private readonly router: Router,
    private readonly onListenerError: (error: unknown) => void,
  ) {}

  get size(): number {
    return this.inFlight.size + this.waiting.size;
  }

  /** Whether a request was sent and its timeout is still running. */
  get isAwaitingReply(): boolean {
    for (const call of this.inFlight.values()) if (call.timer.isSet) return true;
    return false;
  }

  /** Counts a query against the memory limit until `release`. Throws a GwyhQueueFullError. One query always fits. */
  reserve({ body }: Query, calls = 1): void {
    const bytes = body.length + calls * REQUEST_OVERHEAD_BYTES;
    if (this.bytes > 0 && this.bytes + bytes > this.settings.maxSendQueueBytes) {
      this.counters.requestsFailed++;
      throw new GwyhQueueFullError('request');
    }
    this.bytes += bytes;
  }

  release({ body }: Query, calls = 1): void {
    this.bytes -= body.length + calls * REQUEST_OVERHEAD_BYTES;
  }

  /** Throws a GwyhQueueFullError. Calls of mode `each` share a body, which their owner reserves. */
  start(query: Query, mode: CallMode, observer: ReplyObserver): Call {
    if (mode !== 'each') this.reserve(query);
    const timer = new Timer(now => this.timeOut(call, now));
    const call: Call = {
      query,
      mode,
      observer,
      timer,
      target: undefined,
      id: 0,
      offset: 0,
      refused: undefined,
      refusal: 'none',
      isOver: false,
    };
    this.counters.requestsSent++;
    this.scheduler.at(timer, query.startedAt + query.timeoutMs);
    this.route(call, query.startedAt);
    return call;
  }

  /** Ends the call and its handler. The observer is notified only if there is an error. */
  cancel(call: Call, error?: Error): void {
    if (call.isOver) return;
    if (call.target !== undefined) this.messenger.send(call.target.id, Kind.cancel, call.id);
    this.finish(call, error);
  }

  receive({ from, kind, id, body, length }: UnicastEvent): void {
    const call = this.inFlight.get(id);
    if (call?.target?.id !== from) return;
    const { maxMessageBytes } = this.settings;
    if (body === undefined || length > maxMessageBytes) {
      return this.cancel(call, new GwyhMessageTooLargeError(length, maxMessageBytes));
    }
    switch (kind) {
      case Kind.reply:
        if (call.mode === 'first') this.cancel(call);
        else if (call.mode === 'stream') this.scheduler.cancel(call.timer);
        return this.notify(call, body, call.mode === 'first');
      case Kind.lastReply:
      case Kind.complete:
        this.finish(call);
        return this.notify(call, kind === Kind.lastReply ? body : undefined, true);
      case Kind.failed:
        return this.finish(
          call,
          new GwyhRemoteError(call.query.service.name, from, describeValue(Buffer.from(body).toString())),
        );
      case Kind.tooLarge:
        return this.finish(call, new GwyhMessageTooLargeError(...decodeSizes(body)));
      case Kind.noHandler:
        return this.reroute(call, 'none');
      case Kind.busy:
        return this.reroute(call, 'busy');
      case Kind.unknownRequest:
        return this.fail(call, 'lost');
    }
  }

  /** The stream to a member was discarded. Nothing from offset `sent` on was ever transmitted. */
  abandoned(id: NodeId, sent: number, isUnsupported: boolean): void {
    for (const call of [...this.inFlight.values()].filter(({ target }) => target?.id === id)) {
      if (call.isOver) continue;
      if (call.offset < sent) this.fail(call, 'lost');
      else this.reroute(call, isUnsupported ? 'unsupported' : 'lost');
    }
  }

  close(): void {
    for (const call of [...this.waiting, ...this.inFlight.values()]) {
      this.cancel(call, new GwyhClosedError('The node was closed before the request completed.'));
    }
  }

  private route(call: Call, now: number): void {
    const { messenger } = this;
    const choice = this.router.choose(call.query, call.refused, now);
    if (choice === 'wait' || (typeof choice !== 'string' && messenger.isCrowded(choice.id))) {
      this.waiting.add(call);
      return this.scheduler.after(this.routeTimer, ROUTE_RETRY_MS);
    }
    if (typeof choice === 'string') return this.fail(call, choice === 'none' ? call.refusal : choice);
    if (this.waiting.size > 0) this.waiting.delete(call);
    call.target = choice;
    call.id = ++this.lastId;
    call.offset = messenger.send(choice.id, Kind.request, call.id, call.query.body);
    this.inFlight.set(call.id, call);
    this.scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
  }

  private routeWaiting(now: number): void {
    for (const call of this.waiting) this.route(call, now);
  }

  private reroute(call: Call, refusal: Failure): void {
    if (call.query.member !== undefined) return this.fail(call, refusal);
    this.counters.requestsRerouted++;
    this.inFlight.delete(call.id);
    (call.refused ??= []).push(call.target!.id);
    call.refusal = refusal;
    call.target = undefined;
    this.route(call, this.scheduler.now());
  }

  /** Finds requests that a member gave up while it took this node for down. */
  private keepAlive(now: number): void {
    for (const { target, id, query } of this.inFlight.values()) {
      if (now - query.startedAt >= KEEP_ALIVE_MS) this.messenger.send(target!.id, Kind.keepAlive, id);
    }
    if (this.inFlight.size > 0) this.scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
  }

  private timeOut(call: Call, now: number): void {
    const { query, target } = call;
    this.counters.requestsTimedOut++;
    if (target === undefined && this.router.isJoining(now)) return this.cancel(call, joinTimeout(query));
    if (target === undefined && this.router.choose(query, call.refused, Infinity) === 'none' && call.mode !== 'each') {
      return this.fail(call, call.refusal);
    }
    const problem = `no reply within ${query.timeoutMs} ms. If the handler needs longer, raise "timeoutMs".`;
    this.cancel(call, new GwyhTimeoutError(query.service.name, target?.id ?? query.member, problem));
  }

  private notify(call: Call, payload: Uint8Array | undefined, isLast: boolean): void {
    try {
      if (payload !== undefined) call.observer.next(payload, call.target!);
      if (isLast) call.observer.complete(call.target!);
    } catch (error) {
      this.onListenerError(error);
    }
  }

  private fail(call: Call, failure: Failure): void {
    const [ErrorClass, problem] = FAILURES[failure];
    const { query, target, refused } = call;
    this.finish(call, new ErrorClass(query.service.name, target?.id ?? query.member ?? refused?.at(-1), problem));
  }

  private finish(call: Call, error?: Error): void {
    call.isOver = true;
    if (!this.inFlight.delete(call.id)) this.waiting.delete(call);
    this.scheduler.cancel(call.timer);
    if (call.mode !== 'each') this.release(call.query);
    if (error === undefined) return;
    this.counters.requestsFailed++;
    try {
      call.observer.error(error);
    } catch (thrown) {
      this.onListenerError(thrown);
    }
  }
}

export function joinTimeout({ service, timeoutMs }: Query): Error {
  const problem = `this node has not joined a cluster within ${timeoutMs} ms. Check "peers" and "keys".`;
  return new GwyhTimeoutError(service.name, undefined, problem);
}
