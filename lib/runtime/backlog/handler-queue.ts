import { type BroadcastMeta, Fifo } from '../../engine/index.js';
import { runInCleanContext } from '../../shared/index.js';
import type { IncomingGroupEvent } from '../routing/directory/own-groups.js';
import { WaitingLine } from '../messaging/waiting-line.js';
import type { Meter } from '../monitoring/statistics/meter.js';
import type { HandlerScheduler, ReadyQueue } from '../scheduling/handler-scheduler.js';
import { HandlerCost } from '../scheduling/time-slice.js';

/** The limit if `concurrency` is not set. About 25 MB of suspended Nest handlers. */
export const DEFAULT_CONCURRENCY = 10_000;

/** A queue whose handlers finish nothing for this many ms is stuck. */
const QUEUE_STUCK_MS = 1_000;

/** Events that a stuck queue starts beyond the default limit per check: its handlers may be waiting for them. */
const STUCK_STARTS = 10;

const PERIOD_MS = 1_000;

/** The wait that raises `missed`, ms. Of the promised 15 s, the network may take 10 and the notification 1. */
const MAX_WAIT_MS = 4_000;

export interface WaitingEvent {
  readonly origin: BroadcastMeta['origin'];
  /** Estimated memory. */
  readonly bytes: number;
  /** Arrival time on the node's clock, ms. */
  readonly since: number;
  /** Undefined once the event has left its queue. */
  run: (() => void) | undefined;
  readonly onDrop?: (() => void) | undefined;
  /** Set for an event of a queue group. */
  group?: IncomingGroupEvent | undefined;
  /** The queue of its pattern, while it waits in one for several patterns. */
  readonly target?: HandlerQueue | undefined;
}

/** Limits how many events of one pattern are handled at a time, and starts the others in order of arrival. */
export class HandlerQueue implements ReadyQueue {
  readonly cost = new HandlerCost(true);
  debtMs = 0;
  bytes = 0;
  /** The number of waiting events. */
  length = 0;
  /** Whether an event has left it since it last began to fill. */
  hasMoved = false;
  readonly line = new WaitingLine();
  /** Shows the waiting events in the statistics of their pattern. */
  meter: Meter | undefined;
  /** May hold removed events, but not as its first. */
  private readonly waiting = new Fifo<WaitingEvent>();
  private limit: number;
  private hasOwnLimit = false;
  private running = 0;
  /** Its events that wait, here or in a queue for several patterns. */
  private unstarted = 0;
  private isDraining = false;
  private finished = 0;
  private finishedInLastPeriod = 0;
  private periodStart = 0;
  protected hasProgressed = false;
  private progressAt = 0;
  /** Arrival time of the first event that no `missed` covers. */
  private unreportedSince = Infinity;

  /**
   * @param concurrency 0 holds all events until {@link release}.
   * @param scheduler undefined if the events go on to another queue, and not to their handlers.
   */
  constructor(
    readonly name: string,
    private readonly start: (event: WaitingEvent, queue: HandlerQueue) => void,
    private concurrency: number | undefined,
    private readonly maxWaitMs = MAX_WAIT_MS,
    private readonly scheduler?: HandlerScheduler,
  ) {
    this.limit = concurrency ?? DEFAULT_CONCURRENCY;
  }

  /** Whether a new event has to wait. */
  get isBusy(): boolean {
    // With a free slot, earlier events may still wait for the event loop.
    return this.running >= this.limit || (this.length > 0 && !this.isDraining);
  }

  /** Whether a limit may hold its events back too. Handlers that only compute have ended whenever the event loop turns. */
  get isLimited(): boolean {
    return this.running > 0 && this.running + this.unstarted > (this.concurrency ?? Infinity);
  }

  get waitingSince(): number | undefined {
    return this.isLimited ? undefined : this.waiting.peek()?.since;
  }

  /** How much longer than in other queues its events may wait before `missed` is raised, ms. */
  get extraWaitMs(): number {
    return this.maxWaitMs < Infinity ? this.maxWaitMs - MAX_WAIT_MS : 0;
  }

  /** How much of its limit is in use, 0 to 1. */
  get utilization(): number {
    return Math.min(1, this.running / Math.max(1, this.limit));
  }

  /** How many events its handlers finish in a second while others wait, at least. */
  get finishedPerSecond(): number {
    return Math.max(this.finished, this.finishedInLastPeriod);
  }

  isStuck(now: number, afterMs = QUEUE_STUCK_MS): boolean {
    return this.limit === 0 || (this.length > 0 && now - this.progressAt >= afterMs);
  }

  begin(): void {
    this.running++;
  }

  readonly end = (): void => {
    this.running--;
    if (this.length === 0) return this.reportRoom();
    this.finished++;
    this.hasProgressed = true;
    this.drain();
  };

  /** Sets a handler's own limit. Handlers that share the queue run together, so the lowest one counts. */
  limitTo(concurrency: number): void {
    this.limit = this.hasOwnLimit ? Math.min(this.limit, concurrency) : concurrency;
    this.concurrency = this.limit;
    this.hasOwnLimit = true;
  }

  /** Removes the limit. */
  release(): void {
    this.limit = Infinity;
    this.drain();
  }

  push(event: WaitingEvent, now: number): void {
    if (this.length === 0) this.progressAt = now;
    this.hasMoved &&= this.length > 0;
    this.waiting.push(event);
    this.length++;
    this.bytes += event.bytes;
    this.countWaiting(event, 1);
    this.unreportedSince = Math.min(this.unreportedSince, event.since);
  }

  shift(): WaitingEvent {
    const event = this.waiting.shift()!;
    this.uncount(event);
    return event;
  }

  /** Frees the event's payload at once, and its place when its turn comes. */
  remove(event: WaitingEvent): void {
    event.run = undefined;
    event.group = undefined;
    this.uncount(event);
  }

  list(): WaitingEvent[] {
    return this.waiting.toArray().filter(({ run }) => run !== undefined);
  }

  /** Updates the progress estimate. Called periodically while events wait. */
  check(now: number): void {
    if (this.hasProgressed) this.progressAt = now;
    this.hasProgressed = false;
    if (now - this.periodStart >= PERIOD_MS) {
      this.finishedInLastPeriod = (this.finished * PERIOD_MS) / (now - this.periodStart);
      this.finished = 0;
      this.periodStart = now;
    }
    if (this.concurrency === undefined && this.isStuck(now)) this.drain(this.running + STUCK_STARTS);
  }

  /** Whether an unreported event has waited too long. If so, all waiting events count as reported. */
  takeOverdue(now: number): boolean {
    const since = Math.max(this.waiting.peek()?.since ?? Infinity, this.unreportedSince);
    if (now - since < this.maxWaitMs) return false;
    this.unreportedSince = Infinity;
    return true;
  }

  startNext(): boolean {
    this.drain(this.limit, 1);
    return this.length > 0 && this.running < this.limit;
  }

  private drain(limit = this.limit, maxStarts = Infinity): void {
    const { scheduler } = this;
    // A synchronous handler ends inside the loop.
    if (this.isDraining) return;
    this.isDraining = true;
    try {
      for (let starts = 0; starts < maxStarts && this.length > 0 && this.running < limit; starts++) {
        if (scheduler?.isOpen === false) return scheduler.wait(this);
        runInCleanContext(this.start, this.shift(), this);
      }
    } finally {
      this.isDraining = false;
    }
    this.reportRoom();
  }

  private reportRoom(): void {
    if (this.length === 0 && !this.isBusy) this.line.reportRoom();
  }

  private countWaiting({ target }: WaitingEvent, change: 1 | -1): void {
    const owner = target ?? this;
    owner.unstarted += change;
    if (owner.meter !== undefined) owner.meter.backlog += change;
  }

  private uncount(event: WaitingEvent): void {
    const { waiting } = this;
    this.length--;
    this.hasMoved = true;
    this.bytes -= event.bytes;
    this.countWaiting(event, -1);
    while (waiting.length > 0 && waiting.peek()!.run === undefined) waiting.shift();
  }
}
