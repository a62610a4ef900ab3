import { Fifo, type NodeId, put } from '../../engine/index.js';
import { runInCleanContext } from '../../shared/index.js';
import { type HandlerCost, type SliceClock, TimeSlice } from './time-slice.js';

/** What each waiting queue may use in one round, ms. One that takes longer sits out the next rounds. */
const QUANTUM_MS = 1;

/** What a start costs at least, ms. */
const MIN_START_MS = 0.01;

/** A queue whose next handler could start, but for the event loop. */
export interface ReadyQueue {
  /** The time that its handlers have taken beyond their share, ms. Owned by the scheduler. */
  debtMs: number;
  /** When the oldest message arrived that only the event loop holds back, on the node's clock. */
  readonly waitingSince?: number | undefined;
  /** Starts its next handler, if it still can. Returns whether a further one could start. */
  startNext(): boolean;
}

/** A message's place among those of its sender. */
export interface Place {
  readonly start: () => void;
  /** When it arrived, on the node's clock. Undefined for a notification, which a shutdown does not wait for. */
  readonly since?: number;
  readonly bytes?: number;
  /** Says whether `concurrency` may hold it back too, and how long its handlers take. */
  readonly handlers?: { readonly isLimited: boolean; readonly cost: HandlerCost } | undefined;
  /** A reply also waits until the methods of earlier event handlers have been called. */
  readonly isReply?: boolean | undefined;
}

/** How the scheduler and the source of messages take turns. */
export interface MessageSource {
  hasInput(): boolean;
  /** Handlers that have waited are about to start. */
  beforeHandlers(): void;
  /** The scheduler takes messages again. */
  afterHandlers(): void;
}

/** What one sender's messages do when their turn comes, in order of arrival. */
class SenderQueue implements ReadyQueue {
  debtMs = 0;
  readonly places = new Fifo<Place>();

  constructor(
    readonly sender: NodeId,
    readonly lane: string,
    private readonly slice: TimeSlice,
    private readonly onEmpty: () => void,
  ) {}

  get waitingSince(): number | undefined {
    for (let i = 0; i < this.places.length; i++) {
      const { handlers, since } = this.places.at(i)!;
      if (since !== undefined && !handlers?.isLimited) return since;
    }
    return undefined;
  }

  startNext(): boolean {
    const mustPause = this.places.peek()?.isReply && this.slice.awaitEventHandlers();
    if (!mustPause) this.startFirst();
    return this.places.length > 0;
  }

  startFirst(): void {
    const place = this.places.shift();
    if (place === undefined) return;
    runInCleanContext(place.start);
    if (this.places.length === 0) this.onEmpty();
  }
}

/**
 * Decides when the handlers of a node start, so that they share the event loop with the socket, timers and HTTP.
 *
 * - While a batch is measured, further messages stay where they are. Quick handlers never need more than that.
 * - While handlers yield, messages are read into their backlogs, which keep each sender's order through `waitInOrder()`.
 * - The queues that wait get equal shares of the time (deficit round robin).
 */
export class HandlerScheduler {
  readonly slice: TimeSlice;
  /** Calls that wait for the measurement: a function and its two arguments each. */
  private readonly deferred = new Fifo<unknown>();
  private readonly senders = new Map<string, SenderQueue>();
  private readonly ready = new Set<ReadyQueue>();
  private isResuming = false;
  private isCallingDeferred = false;

  /** @param source returns undefined until the node runs. */
  constructor(
    clock: SliceClock,
    private readonly source: () => MessageSource | undefined = () => undefined,
  ) {
    this.slice = new TimeSlice(clock, { hasInput: () => source()?.hasInput() ?? false, resume: () => this.resume() });
  }

  /** Whether a handler may start now. */
  get isOpen(): boolean {
    return this.slice.state === 'open';
  }

  /** Passes on one of several messages that have arrived together, at once unless a batch is being measured. */
  deliver<A, B>(receive: (a: A, b: B) => void, a: A, b: B): void {
    const { deferred } = this;
    if (this.slice.state !== 'measuring' && deferred.length === 0) return receive(a, b);
    deferred.push(receive);
    deferred.push(a);
    deferred.push(b);
  }

  /**
   * Whether a message that has just arrived must go through `waitInOrder()`.
   * @param lane a channel, whose messages keep an order of their own.
   */
  mustWait(sender: NodeId, lane = ''): boolean {
    return this.mustFollow(sender, lane) || !this.isOpen;
  }

  /** Whether earlier messages of the sender wait for the event loop. */
  mustFollow(sender: NodeId, lane = ''): boolean {
    this.placeDeferred();
    return this.senders.size > 0 && this.senders.has(sender + lane);
  }

  /** When the sender's oldest message arrived, of those that only the event loop holds back. */
  waitingSince(sender: NodeId): number | undefined {
    return this.senders.get(sender)?.waitingSince;
  }

  /** Calls the place's `start` when a handler may start, after those of the sender's earlier messages. The caller bounds their number. */
  waitInOrder(sender: NodeId, place: Place, lane = ''): void {
    const { senders } = this;
    const key = sender + lane;
    const queue =
      senders.get(key) ?? put(senders, key, new SenderQueue(sender, lane, this.slice, () => senders.delete(key)));
    queue.places.push(place);
    if (place.since !== undefined) this.slice.noteArrival(place.bytes ?? 0, place.handlers?.cost, place.since);
    this.wait(queue);
  }

  /** Starts the sender's waiting messages without yielding, while the condition holds. */
  startWhile(sender: NodeId, condition: () => boolean): void {
    const queue = this.senders.get(sender)!;
    while (queue.places.length > 0 && condition()) queue.startFirst();
  }

  /** Calls back once for each sender, after its messages that now wait in the lane. */
  afterWaiting(callback: () => void, lane: string): void {
    this.placeDeferred();
    for (const queue of this.senders.values()) if (queue.lane === lane) queue.places.push({ start: callback });
  }

  /** Calls back after the sender's messages that now wait in any lane, or at once if there are none. */
  afterSender(sender: NodeId, callback: () => void): void {
    this.placeDeferred();
    const queues = [...this.senders.values()].filter(queue => queue.sender === sender);
    let remaining = queues.length;
    if (remaining === 0) return callback();
    const start = (): void => {
      remaining--;
      if (remaining === 0) callback();
    };
    for (const queue of queues) queue.places.push({ start });
  }

  /** Whether a message that had arrived by that time waits only for the event loop. */
  hasReadyFrom(time: number): boolean {
    this.placeDeferred();
    return [...this.ready].some(({ waitingSince = Infinity }) => waitingSince <= time);
  }

  /** Has `startNext()` called when it is the queue's turn. Requires that no handler may start now. */
  wait(queue: ReadyQueue): void {
    this.ready.add(queue);
  }

  /** The deferred messages came before whatever the caller has, so they take their places first. */
  private placeDeferred(): void {
    if (this.deferred.length > 0 && !this.isCallingDeferred) this.callDeferred(() => true);
  }

  private resume(): void {
    // On a virtual clock, each handler is measured as soon as it returns.
    if (this.isResuming) return;
    if (this.deferred.length > 0 || (this.ready.size > 0 && this.isOpen)) this.startWaiting();
    if (this.slice.state !== 'measuring') this.source()?.afterHandlers();
  }

  private startWaiting(): void {
    this.isResuming = true;
    try {
      this.source()?.beforeHandlers();
      this.callDeferred(this.isNotMeasuring);
      // A queue that is added again comes up again in this loop.
      for (const queue of this.ready) {
        if (!this.isOpen) break;
        this.giveTurn(queue);
      }
    } finally {
      this.isResuming = false;
    }
  }

  private readonly isNotMeasuring = (): boolean => this.slice.state !== 'measuring';

  private callDeferred(mayGoOn: () => boolean): void {
    const { deferred } = this;
    this.isCallingDeferred = true;
    try {
      while (deferred.length > 0 && mayGoOn()) {
        const receive = deferred.shift() as (a: unknown, b: unknown) => void;
        receive(deferred.shift(), deferred.shift());
      }
    } finally {
      this.isCallingDeferred = false;
    }
  }

  private giveTurn(queue: ReadyQueue): void {
    const { slice } = this;
    let hasMore = true;
    queue.debtMs -= QUANTUM_MS;
    while (hasMore && queue.debtMs < 0 && this.isOpen) {
      const before = slice.expectedMs;
      hasMore = queue.startNext();
      queue.debtMs += Math.max(MIN_START_MS, slice.expectedMs - before);
    }
    queue.debtMs = Math.max(0, queue.debtMs);
    this.ready.delete(queue);
    if (hasMore) this.ready.add(queue);
  }
}
