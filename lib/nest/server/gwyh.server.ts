import { Logger, type LoggerService } from '@nestjs/common';
import {
  type ConsumerDeserializer,
  type CustomTransportStrategy,
  type IncomingEvent,
  type MessageHandler,
  Server,
} from '@nestjs/microservices';
import { BroadcastEvent } from '../../engine/index.js';
import type { WithStrings } from '../../runtime/config/gwyh-node-options.js';
import { readOptions } from '../../runtime/config/option-reader.js';
import { SERVER_OPTIONS } from '../../runtime/config/option-table.js';
import { parseQueue } from '../../runtime/config/queue.js';
import { GwyhOptionsError } from '../../runtime/base/errors.js';
import type { BroadcastMeta, GwyhNode } from '../../runtime/gwyh-node.js';
import { isPromise } from '../../runtime/base/is-promise.js';
import type { GwyhLogger } from '../../runtime/logging/logger.js';
import type { GwyhMetrics } from '../../runtime/statistics/node-metrics.js';
import { createNode, nodeScope } from '../../runtime/node-scope.js';
import { hasWildcards } from '../../runtime/messaging/wildcards.js';
import { type Listing, Meters } from '../../runtime/statistics/meters.js';
import {
  type EventMetadata,
  type GossipEvent,
  isRouted,
  readData,
  readMetadata,
  readPattern,
} from '../codec/event-codec.js';
import { EventRoute, type EventRouteHost } from './events/event-route.js';
import { EventRouter } from './events/event-router.js';
import { isError } from '../codec/event-types.js';
import { PayloadEncoder } from '../codec/payload-encoder.js';
import { GWYH_LOG_CONTEXT, GWYH_TRANSPORT } from '../common/gwyh.constants.js';
import { GwyhContext } from '../context/gwyh.context.js';
import { followStatus, type GwyhEvents, type GwyhStatus, listenTo } from '../common/gwyh.events.js';
import type { GwyhServerMetricName } from '../common/gwyh.metrics.js';
import { HandlerBacklog } from './events/handler-backlog.js';
import { describeHandlerError } from './errors/handler-errors.js';
import { DEFAULT_CONCURRENCY, type HandlerQueue } from './events/handler-queue.js';
import { InFlight } from '../common/in-flight.js';
import { nestReportsHandlerErrors } from '../internals/logged-errors.js';
import { RequestHandlers } from './requests/request-handlers.js';
import { OriginTally } from './events/origin-tally.js';
import { GroupHandlers } from './events/group-handlers.js';
import { HandlerRegistration } from './handler-registration.js';
import { type GwyhTransportOptions, isNode, resolveStandalone } from '../options/standalone.js';
import { ThrottledWarning } from '../common/throttled-warning.js';

/** Limits on logging unhandled patterns, which come from other nodes: how many, and how many characters of each. */
const MAX_LOGGED_PATTERNS = 100;
const MAX_LOGGED_LENGTH = 100;

/** How long events may wait for startup before `missed` is raised, ms. Generous, since that flushes a warmed cache. */
const MAX_STARTUP_WAIT_MS = 10_000;

/** Shared by all events without headers. */
const NO_METADATA: EventMetadata = Object.freeze({});

/** Options of a {@link GwyhServer}. `GwyhModule` forwards the options of the same names. */
export interface GwyhServerOptions {
  /**
   * How long shutdown waits for running handlers, in milliseconds, including time spent draining HTTP requests.
   * Default: 10,000.
   */
  gracePeriodMs?: number;
  /**
   * How many events of each pattern are handled at a time, 1 to 1,000,000,000. The others wait in the backlog, in order,
   * where events of other patterns can overtake them.
   * Default: 10,000, exceeded gradually while none of them finishes.
   */
  concurrency?: number;
  /**
   * Memory for events that wait for a handler, 65,536 to 4,294,967,296 bytes. Beyond it, events are dropped and `missed` is
   * raised. Default: 67,108,864.
   */
  maxHandlerBacklogBytes?: number;
  /** Whether `@MessagePattern()` handlers are served. Default: false. */
  requests?: boolean;
  /** `strict` fails a request whose reply cannot arrive intact. `lenient` sends what JSON would. Default: `lenient`. */
  payloads?: 'lenient' | 'strict';
  /** Whether `*` and `>` in handler patterns are wildcards, as in NATS. Default: false. */
  wildcards?: boolean;
  /**
   * The queue group of every event handler that sets no `queue` of its own. One member of a group handles each event.
   * Default: false, so that every instance does.
   */
  queue?: string | false;
  /** Transforms the decoded `{ pattern, data, metadata }` before it is handled. Default: none. */
  deserializer?: ConsumerDeserializer;
  /** Default: Nest's logger, context `Gwyh`. */
  logger?: GwyhLogger;
}

/**
 * Runs `@EventPattern()` handlers for events from other nodes. `GwyhModule` provides and starts it; in an explicit
 * bootstrap, pass it as the `strategy`.
 *
 * Every node receives every event, so events without a handler are ignored. A handler with a `queue` runs on one member
 * of that group. `@MessagePattern()` handlers need the `requests` option.
 *
 * @publicApi
 */
export class GwyhServer extends Server<GwyhEvents, GwyhStatus> implements CustomTransportStrategy {
  override transportId: symbol = GWYH_TRANSPORT;
  /** @internal */
  readonly registration = new HandlerRegistration(addHandlers => this.replaceHandlers(addHandlers));
  protected override readonly logger: LoggerService;

  private readonly deserializerOption: ConsumerDeserializer | undefined;
  private readonly node: GwyhNode;
  private readonly ownsNode: boolean;
  /** All event handlers. They get the broadcasts of older releases, which send nothing to queue groups. */
  private router = new EventRouter();
  /** Those outside queue groups. */
  private plainRouter = new EventRouter();
  private readonly groupHandlers: GroupHandlers;
  private readonly meters: Meters;
  private readonly listings: Listing[] = [];
  private readonly defaultQueue: string | false;
  private readonly wildcards: boolean;
  /** Patterns that look like wildcards while the option is off. */
  private readonly literalPatterns = new Set<string>();
  private accepts: ((extras: object) => boolean) | undefined;
  private readonly requestHandlers: RequestHandlers;
  private readonly servesRequests: boolean;
  private readonly loggedPatterns = new Set<string>();
  private readonly inFlight = new InFlight();
  /** Events in {@link runAll}, whose start hook may not have called a handler yet. */
  private readonly inHooks = new InFlight();
  private readonly routeHost: EventRouteHost = {
    inFlight: this.inFlight,
    handlerRejected: (pattern, error) => this.handlerRejected(pattern, error),
    streamFailed: (pattern, error) => this.streamFailed(pattern, error),
  };
  private readonly plainStartHook = this.onProcessingStartHook;
  private readonly undecodable: ThrottledWarning;
  private readonly counters = { eventsHandled: 0, eventsWithoutHandler: 0, eventsUndecodable: 0, handlerErrors: 0 };
  private readonly tally = new OriginTally();
  private readonly gracePeriodMs: number;
  private readonly concurrency: number | undefined;
  private readonly backlog: HandlerBacklog;
  /** Holds events until the first {@link listen}: the node may start earlier, through `emit()` or `ready()`. */
  private readonly startupQueue: HandlerQueue;
  private readonly deserializerQueue: HandlerQueue;

  private isSealed = false;
  private opening: Promise<void> | undefined;
  private closing: Promise<void> | undefined;
  private ignoreEvents: (() => void) | undefined;
  private endStatus: (() => void) | undefined;
  /** End of the grace period, on the `performance.now()` clock. */
  private graceEndsAt: number | undefined;

  /** Creates its own node, which {@link close} closes. Throws a GwyhOptionsError for invalid options. */
  constructor(options?: GwyhTransportOptions);
  /** Uses a node that the caller closes. */
  constructor(node: GwyhNode, options?: WithStrings<GwyhServerOptions>);
  constructor(source: GwyhNode | GwyhTransportOptions = {}, given?: WithStrings<GwyhServerOptions>) {
    super();
    const [node, options] = isNode(source, given) ? [source, given ?? {}] : createOwnNode(source);
    this.node = node;
    this.ownsNode = node !== source;
    if (this.ownsNode && 'handlers' in options && options.handlers === 'none') this.accepts = () => false;
    this.logger = options.logger ?? new Logger(GWYH_LOG_CONTEXT);
    const settings = readOptions(SERVER_OPTIONS, options, process.env);
    this.gracePeriodMs = settings.gracePeriodMs;
    this.wildcards = settings.wildcards;
    this.concurrency = settings.concurrency;
    this.backlog = new HandlerBacklog(node, settings.maxHandlerBacklogBytes, this.logger);
    this.startupQueue = this.backlog.createQueue('the application to start', 0, MAX_STARTUP_WAIT_MS);
    this.deserializerQueue = this.backlog.createQueue('the deserializer', undefined);
    this.deserializerOption = options.deserializer;
    this.servesRequests = settings.requests;
    this.requestHandlers = new RequestHandlers(node, {
      logger: this.logger,
      encoder: new PayloadEncoder(settings.payloads, this.logger),
      deserializer: options.deserializer,
      withHooks: (context, run) => this.withHooks(context, run),
    });
    this.defaultQueue = settings.queue;
    this.groupHandlers = new GroupHandlers(node, {
      logger: this.logger,
      concurrency: settings.concurrency ?? DEFAULT_CONCURRENCY,
      maxBacklogBytes: settings.maxHandlerBacklogBytes,
      deserializer: options.deserializer,
      counters: this.counters,
      withHooks: (context, run) => this.withHooks(context, run),
      hookFailed: (pattern, error) => this.handlerRejected(pattern, error),
      dropUndecodable: (error, meta) => this.dropUndecodable(error, meta),
    });
    this.undecodable = new ThrottledWarning(this.logger);
    // A test may replace the node with a mock.
    this.ignoreEvents = (node as Partial<GwyhNode>).onBroadcastEvent?.(event => this.receive(event));
    this.meters = node.meters instanceof Meters ? node.meters : new Meters(performance);
    // A deserializer may change the pattern.
    if (options.deserializer !== undefined) this.meters.catchAlls.add(this);
    (node as Partial<GwyhNode>).setHandlerLoad?.(origin => ({
      ...this.backlog.loadOf(origin),
      ...this.tally.of(origin),
    }));
    nodeScope.getStore()?.watch?.(this);
  }

  /** Whether handlers have been registered or {@link listen} has been called. */
  get isAttached(): boolean {
    return this.isSealed || this.router.patterns.length + this.requestHandlers.patterns.length > 0;
  }

  /** @internal */
  get patterns(): string[] {
    return [...this.router.patterns, ...(this.servesRequests ? this.requestHandlers.patterns : [])];
  }

  /** @internal */
  get hasPendingEvents(): boolean {
    return this.isListening && (this.unfinished !== undefined || this.groupHandlers.running.size > 0);
  }

  /** @internal */
  filterHandlers(accepts: (extras: object) => boolean): void {
    this.accepts = accepts;
  }

  /** True from a successful {@link listen} until {@link close}. */
  get isListening(): boolean {
    return this.endStatus !== undefined;
  }

  /** Counters since startup, and gauges of running handlers and waiting events. */
  metrics(): GwyhMetrics<GwyhServerMetricName> {
    const groups = this.groupHandlers.counters;
    return {
      ...this.counters,
      eventsInFlight: this.inFlight.size,
      eventsWaiting: this.backlog.waiting.size + groups.waiting,
      eventsWaitingBytes: this.backlog.bytes + groups.waitingBytes,
      eventsDropped: this.backlog.dropped + groups.dropped,
    };
  }

  /** @internal */
  reportHandlerError(pattern: string, error: unknown, kind: 'event' | 'request' = 'event'): void {
    this.logger.error(`Handler of ${kind} ${JSON.stringify(pattern)} failed: ${describeHandlerError(error)}`);
  }

  /** Called by Nest. Ignored after the first {@link listen}. */
  override addHandler(
    pattern: unknown,
    handler: MessageHandler,
    isEventHandler = false,
    extras: Record<string, unknown> = {},
  ): void {
    if (this.isSealed || this.accepts?.(extras) === false) return;
    const wanted = this.normalizePattern(pattern as string);
    const isWildcard = typeof pattern === 'string' && hasWildcards(pattern);
    if (isWildcard && !this.wildcards && (isEventHandler || this.servesRequests)) this.literalPatterns.add(wanted);
    if (!isEventHandler) {
      if (this.servesRequests) super.addHandler(pattern, handler, false, extras);
      return this.requestHandlers.add(wanted, isWildcard && this.wildcards, handler);
    }
    const group = parseQueue(extras.queue ?? this.defaultQueue, 'queue', wanted);
    const first = this.router.first(wanted);
    const queue = first?.queue ?? this.backlog.createQueue(`the handler of "${wanted}"`, this.concurrency);
    // The base class would chain further handlers, and one failure would stop the rest.
    if (!this.messageHandlers.has(wanted)) super.addHandler(pattern, handler, isEventHandler, extras);
    const wildcards = isWildcard && this.wildcards;
    const info = { pattern: wanted, queue: group || undefined, wildcards: wildcards || undefined };
    const listing = this.meters.addHandler({ kind: 'event', ...info });
    this.listings.push(listing);
    queue.meter ??= listing.meter;
    const route = new EventRoute(wanted, handler, this.routeHost, queue, listing);
    this.router.add(wanted, wildcards, route, extras);
    if (group === false) this.plainRouter.add(wanted, wildcards, route, extras);
    else this.groupHandlers.add(group, wanted, wildcards, route, extras);
  }

  /**
   * Returns one handler that runs all handlers of the pattern and waits for them. Unlike in the base class, the pattern
   * must already be normalised and is never parsed as JSON.
   */
  override getHandlerByPattern(pattern: string): MessageHandler | null {
    const routes = this.router.find(pattern);
    if (routes === undefined) return this.messageHandlers.get(pattern) ?? null;
    return async (data, context) => void (await Promise.all(routes.map(route => route.runToEnd(data, context))));
  }

  /**
   * Starts the node if necessary and begins handling events. If the socket cannot be bound, passes the error to
   * `callback` and may be retried. Concurrent calls share one attempt.
   */
  listen(callback: (error?: unknown) => unknown): void {
    // Let a pending close finish first, or it would undo this call.
    if (this.closing !== undefined) return void this.closing.then(() => this.listen(callback));
    this.isSealed = true;
    try {
      if (this.servesRequests) this.requestHandlers.serve();
      this.groupHandlers.serve();
    } catch (error) {
      return void callback(error);
    }
    this.opening ??= this.open();
    this.opening.then(() => callback(), callback);
  }

  /**
   * Starts the grace period ahead of {@link close}, so that draining requests counts towards it. Events are still
   * handled.
   *
   * @internal
   */
  beginGracePeriod(): void {
    this.graceEndsAt ??= performance.now() + this.gracePeriodMs;
  }

  /**
   * Directs requests and the events of queue groups to other members, and waits for their handlers.
   *
   * @internal
   */
  async drain(): Promise<void> {
    await Promise.all([this.requestHandlers.drain(this.gracePeriodMs), this.groupHandlers.drain(this.gracePeriodMs)]);
  }

  /**
   * Stops accepting requests and events of queue groups, then other events, and each time waits up to `gracePeriodMs`
   * for accepted ones. Then closes the node, if the server created it.
   */
  close(): Promise<void> {
    this.closing ??= this.shutDown().finally(() => {
      this.closing = undefined;
    });
    return this.closing;
  }

  /** Adds a listener for `missed`, membership or readiness events. Returns a function that removes it. */
  on<Event extends keyof GwyhEvents, Callback extends GwyhEvents[Event]>(event: Event, callback: Callback): () => void {
    return listenTo(this.node, event, callback);
  }

  /** The {@link GwyhNode}. */
  unwrap<T = GwyhNode>(): T {
    return this.node as T;
  }

  private replaceHandlers(addHandlers: () => void): void {
    this.isSealed = false;
    this.router = new EventRouter();
    this.plainRouter = new EventRouter();
    this.groupHandlers.clear();
    for (const listing of this.listings.splice(0)) listing.remove();
    this.literalPatterns.clear();
    this.requestHandlers.clear();
    this.messageHandlers.clear();
    addHandlers();
    // The listen() that follows a registration reports any failure.
    if (this.opening !== undefined && this.closing === undefined) this.listen(() => undefined);
  }

  private async open(): Promise<void> {
    if (!this.servesRequests && this.requestHandlers.patterns.length > 0) this.warnOfMessagePatterns();
    if (this.literalPatterns.size > 0) this.warnOfLiteralPatterns();
    try {
      // The node kept running while this server was closed.
      if (this.ignoreEvents === undefined && this.node.isRunning) this.node.reportMissed({ reason: 'lost' });
      this.ignoreEvents ??= this.node.onBroadcastEvent(event => this.receive(event));
      this.startupQueue.release();
      await this.node.start();
      // oxlint-disable-next-line no-underscore-dangle -- the name is Nest's
      this.endStatus = followStatus(this.node, this._status$);
    } catch (error) {
      this.stopIntake();
      this.opening = undefined;
      throw error;
    }
  }

  private stopIntake(): void {
    this.ignoreEvents?.();
    this.ignoreEvents = undefined;
  }

  private async shutDown(): Promise<void> {
    if (this.servesRequests || this.groupHandlers.isServing) await this.drain();
    if (this.opening !== undefined) await this.finishHandlers(this.opening);
    else this.stopIntake();
    this.backlog.clear();
    this.undecodable.flush();
    if (this.ownsNode) await this.node.close();
  }

  /** The first stage that still holds events. */
  private get unfinished(): InFlight | undefined {
    return [this.backlog.waiting, this.inHooks, this.inFlight].find(stage => stage.size > 0);
  }

  private async finishHandlers(opening: Promise<void>): Promise<void> {
    await opening.catch(() => undefined);
    this.stopIntake();
    this.endStatus?.();
    this.endStatus = undefined;
    this.beginGracePeriod();
    // An async deserializer may add to the backlog after it has emptied.
    while (this.unfinished !== undefined) {
      const remainingMs = Math.max(0, this.graceEndsAt! - performance.now());
      if (!(await this.unfinished.settled(remainingMs))) break;
    }
    this.graceEndsAt = undefined;
    const running = Math.max(this.inFlight.size, this.inHooks.size);
    if (running > 0) {
      this.logger.warn(
        `${running} event handlers are still running after ${this.gracePeriodMs} ms. Closing anyway; raise "gracePeriodMs" to wait longer.`,
      );
    }
    this.opening = undefined;
  }

  private receive(broadcast: BroadcastEvent): void {
    if (this.startupQueue.isBusy) this.hold(this.startupQueue, broadcast);
    else this.decode(broadcast, undefined);
  }

  /** Queues a copy of the encoded event, whose size is known, unlike that of the decoded data. */
  private hold(queue: HandlerQueue, { origin, sequence, hops, receivedFrom, payload }: BroadcastEvent): void {
    const copy = new BroadcastEvent(origin, sequence, hops, receivedFrom, payload.slice(), 0, payload.length);
    this.backlog.add(queue, copy, payload.length, () => {
      this.decode(copy, queue);
      copy.release();
    });
  }

  /** @param admittedBy The queue that the event has waited in. */
  private decode(broadcast: BroadcastEvent, admittedBy: HandlerQueue | undefined): void {
    const { deserializerOption } = this;
    const router = isRouted(broadcast.bytes, broadcast.start) ? this.plainRouter : this.router;
    let pattern: string;
    let routes: EventRoute[] | undefined;
    let data: unknown;
    let metadata: EventMetadata | undefined;
    try {
      pattern = readPattern(broadcast.bytes, broadcast.start, broadcast.end);
      routes = router.find(pattern);
      // A deserializer may change the pattern, so it must see every event.
      if (routes === undefined && deserializerOption === undefined) return this.skip(pattern, broadcast);
      const queue = deserializerOption === undefined ? routes![0]!.queue : this.deserializerQueue;
      if (queue.isBusy && queue !== admittedBy) return this.hold(queue, broadcast);
      data = readData();
      metadata = readMetadata();
    } catch (error) {
      return this.dropUndecodable(error, broadcast);
    }
    if (deserializerOption === undefined) return this.dispatch(pattern, routes!, data, metadata, broadcast);
    this.deserialize(
      deserializerOption,
      router,
      metadata === undefined ? { pattern, data } : { pattern, data, metadata },
      broadcast,
    );
  }

  private deserialize(
    deserializer: ConsumerDeserializer,
    router: EventRouter,
    event: GossipEvent,
    meta: BroadcastEvent,
  ): void {
    const bytes = meta.end - meta.start;
    const dispatch = ({ pattern, data, metadata = event.metadata }: IncomingEvent & Pick<GossipEvent, 'metadata'>) => {
      const wanted = this.normalizePattern(pattern);
      const routes = router.find(wanted);
      if (routes === undefined) return this.skip(wanted, meta);
      const { queue } = routes[0]!;
      const run = () => this.dispatch(wanted, routes, data, metadata, meta);
      if (queue.isBusy) this.backlog.add(queue, meta, bytes, run);
      else run();
    };
    try {
      const packet = deserializer.deserialize(event, { channel: event.pattern });
      if (!isPromise(packet)) return dispatch(packet);
      // Counted as in flight already, so that shutdown waits for the handler that follows.
      this.inFlight.begin();
      this.deserializerQueue.begin();
      void Promise.resolve(packet)
        .then(dispatch)
        .catch(error => this.dropUndecodable(error, meta))
        .finally(() => {
          this.inFlight.end();
          this.deserializerQueue.end();
        });
    } catch (error) {
      this.dropUndecodable(error, meta);
    }
  }

  private dispatch(
    pattern: string,
    routes: readonly EventRoute[],
    data: unknown,
    metadata: EventMetadata | undefined,
    meta: BroadcastMeta,
  ): void {
    this.counters.eventsHandled++;
    this.tally.count(meta.origin.id, true);
    const context = new GwyhContext(pattern, meta, metadata ?? NO_METADATA);
    if (routes.length === 1 && !this.hasHooks) routes[0]!.run(data, context);
    else this.runAll(pattern, routes, data, context);
  }

  /** The event occupies one slot of its queue until all handlers and hooks have finished. */
  private runAll(pattern: string, routes: readonly EventRoute[], data: unknown, context: GwyhContext): void {
    const { queue } = routes[0]!;
    queue.begin();
    this.inHooks.begin();
    const running = this.hasHooks
      ? this.handleEvent(pattern, { pattern, data }, context)
      : Promise.all(routes.map(route => route.runToEnd(data, context)));
    void running
      .catch(error => this.handlerRejected(pattern, error))
      .then(() => {
        this.inHooks.end();
        queue.end();
      });
  }

  private withHooks(context: GwyhContext, run: () => Promise<void>): unknown {
    if (!this.hasHooks) return run();
    const end = (): void => this.onProcessingEndHook?.(this.transportId, context);
    return this.onProcessingStartHook(this.transportId, context, () => run().finally(end));
  }

  /** Whether an application set processing hooks; Nest's own way of running them costs several promises an event. */
  private get hasHooks(): boolean {
    return this.onProcessingStartHook !== this.plainStartHook || this.onProcessingEndHook !== undefined;
  }

  private handlerRejected(pattern: string, error: unknown): void {
    this.counters.handlerErrors++;
    this.logger.error(`Event "${pattern}" could not be handled: ${describeHandlerError(error)}`);
  }

  /** Logs the error unless Nest has done so. */
  private streamFailed(pattern: string, error: unknown): void {
    this.counters.handlerErrors++;
    if (!nestReportsHandlerErrors(this, error)) this.reportHandlerError(pattern, error);
  }

  private skip(pattern: string, { origin }: BroadcastMeta): void {
    this.tally.count(origin.id, false);
    // The broadcast of an event that only queue groups handle.
    if (this.router.find(pattern) !== undefined) return;
    this.counters.eventsWithoutHandler++;
    this.requestHandlers.warnIfMeantForRequest(pattern);
    if (this.loggedPatterns.size >= MAX_LOGGED_PATTERNS) return;
    const quoted = JSON.stringify(pattern.slice(0, MAX_LOGGED_LENGTH));
    if (this.loggedPatterns.has(quoted)) return;
    this.loggedPatterns.add(quoted);
    this.logger.debug?.(`No handler for ${quoted} on this node: events with this pattern are ignored`);
  }

  private dropUndecodable(error: unknown, meta: BroadcastMeta): void {
    this.counters.eventsUndecodable++;
    this.node.reportMissed({ reason: 'undecodable', origin: meta.origin, count: 1 });
    const reason = isError(error) ? error.message : String(error);
    const origin = (this.node as Partial<GwyhNode>).labels?.labelOf(meta.origin.id) ?? meta.origin.id;
    this.undecodable.warn(
      `Dropped an event from node ${origin} that cannot be decoded: ${reason}. Check that the sender uses emit(), not a raw broadcast().`,
    );
  }

  private warnOfLiteralPatterns(): void {
    this.logger.warn(
      `These patterns are matched literally: ${[...this.literalPatterns].join(', ')}. Set "wildcards" to true to ` +
        'match "*" and ">" as NATS does.',
    );
  }

  private warnOfMessagePatterns(): void {
    this.logger.warn(
      `Gwyh does not serve @MessagePattern() of ${this.requestHandlers.patterns.join(', ')}: set "requests" to true, use ` +
        '@EventPattern(), or name the transport that serves it: @MessagePattern(pattern, Transport.TCP).',
    );
  }
}

function createOwnNode(options: GwyhTransportOptions): [GwyhNode, GwyhServerOptions] {
  const settings = resolveStandalone(options);
  if (settings.handlers === 'explicit') {
    const fix = 'Nest does not tell a strategy which handlers are bound to it. Import GwyhModule instead.';
    throw new GwyhOptionsError('handlers', settings.handlers, fix);
  }
  return [createNode(settings.node), settings];
}
