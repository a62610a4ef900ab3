import { AsyncLocalStorage } from 'node:async_hooks';
import type { BroadcastMeta, HandlerLoad, MissedInfo, NodeId } from '../../engine/index.js';
import { type Clock, describeValue, hasRoom, type Log, maskKey, ThrottledWarning } from '../../shared/index.js';
import type { IncomingGroupEvent } from '../routing/directory/own-groups.js';
import type { HandlerScheduler } from '../scheduling/handler-scheduler.js';
import { BacklogShares, STOP_SLOWING_MS } from './backlog-shares.js';
import { HandlerQueue, type WaitingEvent } from './handler-queue.js';
import { InFlight } from './in-flight.js';
import { LoopQueue } from './loop-queue.js';

/** Memory of a waiting event besides its payload: the entry, its closure, the metadata and the byte array. */
export const ENTRY_BYTES = 512;

const CHECK_MS = 100;

/** The queue that a running handler has waited in. One that starts at once has none, and does not pay for a context. */
const callersQueue = new AsyncLocalStorage<HandlerQueue>();

/** The number of events that wait for the calling handler to end, if it has had to wait itself. */
export function countWaitingForCaller(): number {
  return callersQueue.getStore()?.length ?? 0;
}

/** What a backlog needs from its node. */
export interface BacklogHost {
  readonly id: NodeId;
  readonly clock: Clock;
  readonly scheduler: HandlerScheduler;
  isClosed(): boolean;
  handlersBehind(origin: NodeId, lane: string): void;
  reportMissed(info: MissedInfo, lane: string): void;
}

/** The events that wait in all handler queues. Bounds their memory, slows senders and raises `missed`. */
export class HandlerBacklog {
  readonly waiting = new InFlight();
  /** The first step of each event that arrives while the scheduler's `mustWait()` holds. */
  readonly loop: LoopQueue;
  bytes = 0;
  dropped = 0;
  /** The queues that have held events since the last check. */
  private readonly active = new Set<HandlerQueue>();
  private readonly queues = new Set<HandlerQueue>();
  private readonly shares: BacklogShares;
  private readonly overflow: ThrottledWarning;
  private readonly overdue: ThrottledWarning;
  private isClearing = false;
  private cancelCheck: (() => void) | undefined;
  /** Arrival time of the event being started, which it keeps if it moves on to another queue. */
  private startingSince: number | undefined;

  /** @param isForGroups keeps the events of a closing node, which waits for their handlers. */
  constructor(
    private readonly host: BacklogHost,
    readonly lane: string,
    private readonly maxBytes: number,
    private readonly logger: Log,
    private readonly isForGroups = false,
  ) {
    // `missed` is about broadcasts, so the events of groups are never overdue.
    this.loop = new LoopQueue(isForGroups ? Infinity : undefined);
    this.shares = new BacklogShares(maxBytes, host.id);
    this.overflow = new ThrottledWarning(logger, 'GWYH_EVENT_MISSED');
    this.overdue = new ThrottledWarning(logger, 'GWYH_EVENT_MISSED');
  }

  /** @param name What its events wait for, as shown in the log. */
  createQueue(name: string, concurrency: number | undefined, maxWaitMs?: number): HandlerQueue {
    // What a queue without slots releases goes on to `loop`.
    const scheduler = concurrency === 0 ? undefined : this.host.scheduler;
    const queue = new HandlerQueue(name, this.start, concurrency, maxWaitMs, scheduler);
    this.queues.add(queue);
    return queue;
  }

  /** For the events of one key. It is no part of the utilization, since it says nothing about other keys. */
  createKeyQueue(key: string, maxWaitMs: number | undefined): HandlerQueue {
    const name = `an earlier event of the key ${describeValue(maskKey(key))}`;
    return new HandlerQueue(name, this.start, 1, maxWaitMs, this.host.scheduler);
  }

  /** The queue that an event which has just arrived has to wait in first, if any. */
  loopFor(sender: NodeId): HandlerQueue | undefined {
    return this.host.scheduler.mustWait(sender) ? this.loop : undefined;
  }

  loadOf(origin: NodeId): HandlerLoad {
    const now = this.host.clock.now();
    let utilization = 0;
    for (const queue of this.queues)
      if (!queue.isStuck(now, STOP_SLOWING_MS)) utilization = Math.max(utilization, queue.utilization);
    return { utilization, ...this.shares.loadOf(origin, this.bytes, now) };
  }

  /** Calls `run` when the queue has capacity, unless the event is dropped first. */
  add(
    queue: HandlerQueue,
    { origin }: Pick<BroadcastMeta, 'origin'>,
    payloadBytes: number,
    run: () => void,
    onDrop?: () => void,
    target?: HandlerQueue,
  ): void {
    const now = this.host.clock.now();
    const event = { origin, bytes: payloadBytes + ENTRY_BYTES, since: this.startingSince ?? now, run, onDrop, target };
    this.push(queue, event, now);
    if (this.shares.add(queue, event, this.bytes, now)) this.host.handlersBehind(origin.id, this.lane);
    while (this.bytes > this.maxBytes && this.waiting.size > 1) this.evict();
  }

  /** Queues an event of a queue group, or returns false if there is no room. Its owner then keeps it. */
  offer(
    queue: HandlerQueue,
    group: IncomingGroupEvent,
    payloadBytes: number,
    run: () => void,
    target?: HandlerQueue,
  ): boolean {
    const now = this.host.clock.now();
    const bytes = payloadBytes + ENTRY_BYTES;
    if (!hasRoom(this.maxBytes, this.bytes, queue.bytes, bytes)) return false;
    const event: WaitingEvent = { origin: group.from, bytes, since: now, run, group, target };
    this.push(queue, event, now);
    group.wait(queue.line, () => {
      // It may have moved on to another queue.
      if (event.run === undefined) return;
      this.release(queue, event);
      queue.remove(event);
    });
    return true;
  }

  /** Returns the waiting events of queue groups to their owners. See `IncomingGroupEvent.handBack()`. */
  handBack(mayStay: boolean): void {
    for (const queue of this.active) for (const { group } of queue.list()) group?.handBack(mayStay);
  }

  /** Returns to their owners the waiting events that another member can run at once. */
  handBackMovable(): void {
    for (const queue of this.active) for (const { group } of queue.list()) if (group?.hasOtherMember) group.handBack();
  }

  /** Like `clear()`, for a shutdown that has run out of time. */
  abandon(): void {
    if (this.waiting.size > 0) warnOfAbandoned(this.logger, `${this.waiting.size} events`);
    this.clear();
  }

  /** Drops all waiting events and logs the final counts. */
  clear(): void {
    this.isClearing = true;
    for (const queue of this.active) while (queue.length > 0) this.drop(queue);
    this.isClearing = false;
    this.active.clear();
    this.shares.clear();
    this.cancelCheck?.();
    this.cancelCheck = undefined;
    this.overflow.reportPending();
    this.overdue.reportPending();
  }

  private push(queue: HandlerQueue, event: WaitingEvent, now: number): void {
    queue.push(event, now);
    if (queue === this.loop) this.takePlace(event);
    this.active.add(queue);
    this.waiting.begin();
    this.bytes += event.bytes;
    this.cancelCheck ??= this.host.clock.schedule(now + CHECK_MS, this.check);
  }

  private release(queue: HandlerQueue, event: WaitingEvent): void {
    // An emit that waits for own handlers must not depend on a timer, because a test's clock may stand still.
    if (event.group === undefined && this.shares.remove(queue, event))
      this.host.handlersBehind(this.host.id, this.lane);
    this.bytes -= event.bytes;
    this.waiting.end();
  }

  private takePlace(event: WaitingEvent): void {
    const bytes = event.bytes - ENTRY_BYTES;
    const place = { start: () => this.leaveLoop(event), since: event.since, bytes, handlers: event.target };
    this.host.scheduler.waitInOrder(event.origin.id, place, this.lane);
  }

  private leaveLoop(event: WaitingEvent): void {
    const { run } = event;
    // It may have been dropped, or its owner may have taken it back.
    if (run === undefined) return;
    this.release(this.loop, event);
    this.loop.take(event, this.host.clock.now());
    this.proceed(event, run);
  }

  private readonly start = (event: WaitingEvent, queue: HandlerQueue): void => {
    // Dropping an event frees its key for the next one.
    if (this.isClearing) return this.drop(queue, event);
    this.release(queue, event);
    // An event that has waited for the application to start keeps that allowance in its next queues.
    const since = Math.min(this.host.clock.now(), event.since + queue.extraWaitMs);
    callersQueue.run(queue, () => this.proceed(event, event.run!, since));
  };

  private proceed(event: WaitingEvent, run: () => void, since = event.since): void {
    this.startingSince = since;
    event.run = undefined;
    run();
    this.startingSince = undefined;
  }

  private readonly check = (): void => {
    const { clock, scheduler } = this.host;
    const isClosed = this.host.isClosed();
    if (isClosed && this.isForGroups) return;
    const now = clock.now();
    // A closing node still starts the events that wait only for the event loop.
    if (isClosed && !scheduler.hasReadyFrom(now)) return this.clear();
    for (const queue of this.active) {
      queue.check(now);
      if (queue.length === 0) this.active.delete(queue);
      if (!queue.takeOverdue(now)) continue;
      this.overdue.warn(`Events are overdue: ${queue.length} waiting for ${queue.name}.`);
      this.host.reportMissed({ reason: 'delayed', count: queue.length }, this.lane);
    }
    this.shares.check(now);
    this.cancelCheck =
      this.active.size > 0 || !this.shares.isEmpty ? this.host.clock.schedule(now + CHECK_MS, this.check) : undefined;
  };

  /** Takes from the largest queue, so that one pattern cannot crowd out the others. */
  private evict(): void {
    const largest = [...this.active].reduce((a, b) => (b.bytes > a.bytes ? b : a));
    this.drop(largest);
    this.overflow.warn(
      `Dropped an event that waited for ${largest.name}: the backlog is full. ` +
        'Check for stuck handlers, or raise "concurrency" or "maxHandlerBacklogBytes".',
    );
  }

  private drop(queue: HandlerQueue, event = queue.shift()): void {
    this.release(queue, event);
    this.dropped++;
    event.run = undefined;
    event.onDrop?.();
    if (event.group !== undefined) event.group.drop();
    else this.host.reportMissed({ reason: 'overload', origin: event.origin, count: 1 }, this.lane);
  }
}

export function warnOfAbandoned(logger: Log, messages: string): void {
  logger.warn(
    'GWYH_SHUTDOWN_BACKLOG_DROPPED',
    `Dropped ${messages} whose handlers had not started, so that the shutdown ends in time. To finish a longer ` +
      'backlog, raise or remove "gracePeriodMs", and give the process enough time to stop.',
  );
}
