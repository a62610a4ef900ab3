import { put, Timer } from '../../engine/index.js';
import { describeValue, LogThrottle } from '../../shared/index.js';
import type { ReadyQueue } from '../scheduling/handler-scheduler.js';
import type { HandlerName } from '../messaging/messages.js';
import type { Registration } from '../routing/directory/own-handlers.js';
import type { RequestParts } from './call.js';
import { warnOfEventBacklog, warnOfOverload } from './queue-growth.js';
import { RequestQueue, type WaitingRequest } from './request-queue.js';
import { WindowReports } from './request-window.js';
import type { ServedRequest } from './served-request.js';

/** Once a request has waited this long, ms, the handlers get equal shares of the time, whichever request is oldest. */
const FAIR_AFTER_MS = 500;

/** Intervals at which a queue that waits for a slot is checked for stuck handlers, and at which those are reported, ms. */
const STUCK_CHECK_MS = 1_000;
const STUCK_WARNING_MS = 60_000;

export type WaitingParts = Pick<
  RequestParts,
  'diagnostics' | 'handlerScheduler' | 'messenger' | 'scheduler' | 'settings'
>;

/** Holds each request behind its caller's earlier events, and then for a `concurrency` slot and the event loop. */
export class WaitingRequests {
  /** The requests that their callers have given up before they started. */
  shed = 0;
  private readonly all = new Map<ServedRequest, WaitingRequest>();
  private readonly queues = new WeakMap<Registration, RequestQueue>();
  /** The queues that hold requests. */
  private readonly active = new Set<RequestQueue>();
  /** Each queue as the scheduler sees it. */
  private readonly turns = new WeakMap<RequestQueue, ReadyQueue>();
  private readonly stuckWarnings: LogThrottle;
  private readonly stuckTimer = new Timer(now => {
    for (const queue of this.active) this.checkSlots(queue, now);
  });
  private readonly windows: WindowReports;
  private lastNumber = 0;
  /** The queue whose request is being started. */
  private starting: RequestQueue | undefined;

  constructor(
    private readonly parts: WaitingParts,
    private readonly start: (request: ServedRequest) => void,
  ) {
    this.stuckWarnings = new LogThrottle(parts.scheduler, STUCK_WARNING_MS);
    this.windows = new WindowReports(parts.messenger);
  }

  list(): [ServedRequest, WaitingRequest][] {
    return [...this.all];
  }

  queueOf(registration: Registration): RequestQueue {
    const known = this.queues.get(registration);
    if (known !== undefined) return known;
    const queue = new RequestQueue(registration.concurrency);
    this.queues.set(registration, queue);
    if (registration.meter !== undefined && registration.concurrency < Infinity) registration.meter.slots = queue;
    this.turns.set(queue, {
      debtMs: 0,
      get waitingSince() {
        return queue.isLimited ? undefined : queue.oldest?.since;
      },
      startNext: () => this.startNext(queue),
    });
    return queue;
  }

  /** Starts the request now, or when it is its turn. */
  add(request: ServedRequest, name: HandlerName): void {
    const { handlerScheduler, scheduler } = this.parts;
    const queue = this.queueOf(request.registration);
    const sender = request.from.id;
    const isFirst = queue.oldest === undefined && queue.hasFreeSlot;
    if (!handlerScheduler.mustWait(sender) && isFirst) return this.takeSlot(queue, request);
    const waiting = put(this.all, request, { request, name, since: scheduler.now(), number: ++this.lastNumber });
    request.registration.waiting?.begin();
    this.countInWindow(request, name, 1);
    if (handlerScheduler.mustFollow(sender)) this.waitForEvents(sender, queue, waiting);
    else this.enqueue(queue, waiting);
  }

  /** Call before a request is cancelled because its caller has given up. */
  recordGivenUp(request: ServedRequest): void {
    const waiting = this.all.get(request);
    if (waiting === undefined) return;
    const queue = this.queueOf(request.registration);
    const now = this.parts.scheduler.now();
    this.shed++;
    const waitedMs = now - waiting.since;
    this.parts.diagnostics.publish({ subject: 'shed', member: request.from.id, pattern: request.name, waitedMs });
    if (!queue.recordGivenUp(waitedMs, now) || !queue.isLasting) return;
    const { logger } = this.parts.settings;
    const behindEventsMs = (waiting.queuedAt ?? now) - waiting.since;
    if (behindEventsMs > waitedMs / 2) warnOfEventBacklog(logger, patternOf(request));
    else if (!queue.mayBeStuck) warnOfOverload(logger, patternOf(request), 'shedding');
  }

  /** Call when a request is over. */
  remove(request: ServedRequest): void {
    const waiting = this.all.size > 0 ? this.all.get(request) : undefined;
    if (waiting === undefined) return;
    this.stopWaiting(request, waiting);
    request.registration.waiting?.end();
  }

  /** Call when the request's handler has ended, or will never start. */
  releaseSlot(request: ServedRequest): void {
    if (!request.holdsSlot) return;
    request.holdsSlot = false;
    const queue = this.queueOf(request.registration);
    queue.releaseSlot(request, this.parts.scheduler.now());
    if (queue.canStart) this.startAll(queue);
  }

  /** Separate from `add()`, where the closure would keep a cancelled request in memory. */
  private waitForEvents(sender: string, queue: RequestQueue, waiting: WaitingRequest): void {
    const start = (): void => {
      if (waiting.request !== undefined) this.enqueue(queue, waiting);
    };
    this.parts.handlerScheduler.waitInOrder(sender, { start, since: waiting.since });
  }

  private enqueue(queue: RequestQueue, waiting: WaitingRequest): void {
    const now = this.parts.scheduler.now();
    waiting.queuedAt = now;
    queue.push(waiting);
    this.active.add(queue);
    // The request may be given up before the next check.
    if (queue.length === 1) this.checkSlots(queue, now);
    this.startAll(queue);
  }

  /** Requires that a request waits. */
  private checkSlots(queue: RequestQueue, now: number): void {
    if (queue.concurrency === Infinity) return;
    this.parts.scheduler.after(this.stuckTimer, STUCK_CHECK_MS);
    const stuck = queue.countStuck(now);
    const pattern = patternOf(queue.oldest!.request!);
    if (stuck === 0 || !this.stuckWarnings.admit(pattern)) return;
    this.parts.settings.logger.warn(
      'GWYH_HANDLER_STUCK',
      `Handlers of ${describeValue(pattern)} are stuck: all ${stuck} still run although their callers have given up, and ` +
        `${queue.length} requests wait for a free "concurrency" slot. Add a timeout to the calls that the handlers await.`,
    );
  }

  private startAll(queue: RequestQueue): void {
    const { handlerScheduler } = this.parts;
    // A synchronous handler releases its slot inside the loop.
    if (this.starting === queue) return;
    while (queue.canStart && handlerScheduler.isOpen) this.startNext(queue);
    if (queue.canStart) handlerScheduler.wait(this.turns.get(queue)!);
  }

  /** Starts a request in this queue's turn. Returns whether the queue could start a further one. */
  private startNext(turn: RequestQueue): boolean {
    if (!turn.canStart) return false;
    const now = this.parts.scheduler.now();
    const first = this.findFirst(turn);
    const queue = now - first.oldest!.since < FAIR_AFTER_MS ? first : turn;
    const waiting = queue.next(now);
    const request = waiting.request!;
    if (queue.growth.sample(queue.length, now - queue.oldest!.since, now)) {
      warnOfOverload(this.parts.settings.logger, patternOf(request), 'growing');
    }
    this.stopWaiting(request, waiting);
    const outer = this.starting;
    this.starting = queue;
    this.takeSlot(queue, request);
    this.starting = outer;
    request.registration.waiting?.end();
    return turn.canStart;
  }

  /** The queue whose request came first, of those that could start one. */
  private findFirst(queue: RequestQueue): RequestQueue {
    let first = queue;
    for (const other of this.active) if (other.canStart && other.oldest!.number < first.oldest!.number) first = other;
    return first;
  }

  private stopWaiting(request: ServedRequest, waiting: WaitingRequest): void {
    const queue = this.queueOf(request.registration);
    this.all.delete(request);
    this.countInWindow(request, waiting.name, -1);
    waiting.request = undefined;
    queue.remove(waiting);
    if (queue.oldest === undefined) this.active.delete(queue);
  }

  private countInWindow({ from, payload, registration }: ServedRequest, name: HandlerName, change: 1 | -1): void {
    const { messenger, scheduler } = this.parts;
    if (from.id === messenger.self.id) return;
    // In an overload, the newest requests must arrive in order to start first.
    const mayLimit = registration.concurrency === Infinity && !this.queueOf(registration).isOverloaded(scheduler.now());
    this.windows.count(from.id, name, payload.length, change, mayLimit);
  }

  private takeSlot(queue: RequestQueue, request: ServedRequest): void {
    queue.takeSlot(request);
    request.holdsSlot = true;
    this.start(request);
  }
}

/** The handler's pattern, which may have wildcards. */
function patternOf({ registration, name }: ServedRequest): string {
  return registration.meter?.labels.pattern ?? name;
}
