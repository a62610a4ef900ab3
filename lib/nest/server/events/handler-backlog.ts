import type { HandlerLoad, NodeId } from '../../../engine/index.js';
import type { IncomingGroupEvent } from '../../../runtime/routing/directory/own-groups.js';
import { maskKey } from '../../../runtime/base/mask-key.js';
import { describeValue } from '../../../runtime/base/errors.js';
import { hasRoom } from '../../../runtime/base/memory-share.js';
import type { BroadcastMeta, GwyhNode } from '../../../runtime/index.js';
import type { Log } from '../../../runtime/base/log.js';
import { HandlerQueue, type WaitingEvent } from './handler-queue.js';
import { InFlight } from '../../../runtime/lifecycle/in-flight.js';
import { BacklogShares, STOP_SLOWING_MS } from './backlog-shares.js';
import { ThrottledWarning } from '../../monitoring/throttled-warning.js';
import { internalsOf } from '../../../runtime/node-internals.js';

/** Memory of a waiting event besides its payload: the entry, its closure, the metadata and the byte array. */
export const ENTRY_BYTES = 512;

const CHECK_MS = 100;

/** The events that wait in all handler queues. Bounds their memory, slows senders and raises `missed`. */
export class HandlerBacklog {
  readonly waiting = new InFlight();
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
    private readonly node: GwyhNode,
    private readonly maxBytes: number,
    logger: Log,
    private readonly isForGroups = false,
  ) {
    this.shares = new BacklogShares(maxBytes);
    this.overflow = new ThrottledWarning(logger, 'GWYH_HANDLER_BACKLOG_FULL');
    this.overdue = new ThrottledWarning(logger, 'GWYH_HANDLER_BACKLOG_OVERDUE');
  }

  /** @param name What its events wait for, as shown in the log. */
  createQueue(name: string, concurrency: number | undefined, maxWaitMs?: number): HandlerQueue {
    const queue: HandlerQueue = new HandlerQueue(name, event => this.start(queue, event), concurrency, maxWaitMs);
    this.queues.add(queue);
    return queue;
  }

  /** For the events of one key. It is no part of the utilization, since it says nothing about other keys. */
  createKeyQueue(key: string, maxWaitMs: number | undefined): HandlerQueue {
    const queue: HandlerQueue = new HandlerQueue(
      `an earlier event of the key ${describeValue(maskKey(key))}`,
      event => this.start(queue, event),
      1,
      maxWaitMs,
    );
    return queue;
  }

  loadOf(origin: NodeId): Omit<HandlerLoad, 'handled'> {
    const now = this.node.clock.now();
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
  ): void {
    const now = this.node.clock.now();
    const event = { origin, bytes: payloadBytes + ENTRY_BYTES, since: this.startingSince ?? now, run, onDrop };
    this.push(queue, event, now);
    if (this.shares.add(queue, event, this.bytes, now)) internalsOf(this.node).handlersBehind(origin.id);
    while (this.bytes > this.maxBytes && this.waiting.size > 1) this.evict();
  }

  /** The same for an event of a queue group, whose owner keeps it if there is no room. Returns whether there is. */
  offer(queue: HandlerQueue, group: IncomingGroupEvent, payloadBytes: number, run: () => void): boolean {
    const now = this.node.clock.now();
    const bytes = payloadBytes + ENTRY_BYTES;
    if (!hasRoom(this.maxBytes, this.bytes, queue.bytes, bytes)) return false;
    const event: WaitingEvent = { origin: group.from, bytes, since: now, run, group };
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
    this.active.add(queue);
    this.waiting.begin();
    this.bytes += event.bytes;
    this.cancelCheck ??= this.node.clock.schedule(now + CHECK_MS, this.check);
  }

  private release(queue: HandlerQueue, event: WaitingEvent): void {
    if (event.group === undefined) this.shares.remove(queue, event);
    this.bytes -= event.bytes;
    this.waiting.end();
  }

  private start(queue: HandlerQueue, event: WaitingEvent): void {
    // Dropping an event frees its key for the next one.
    if (this.isClearing) return this.drop(queue, event);
    this.release(queue, event);
    this.startingSince = event.since;
    const { run } = event;
    event.run = undefined;
    run!();
    this.startingSince = undefined;
  }

  private readonly check = (): void => {
    if (this.node.isClosed) return this.isForGroups ? undefined : this.clear();
    const now = this.node.clock.now();
    for (const queue of this.active) {
      queue.check(now);
      if (queue.length === 0) this.active.delete(queue);
      if (!queue.takeOverdue(now)) continue;
      this.overdue.warn(`Events are overdue: ${queue.length} waiting for ${queue.name}.`);
      internalsOf(this.node).reportMissed({ reason: 'delayed', count: queue.length });
    }
    this.shares.check(now);
    this.cancelCheck =
      this.active.size > 0 || !this.shares.isEmpty ? this.node.clock.schedule(now + CHECK_MS, this.check) : undefined;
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
    event.onDrop?.();
    if (event.group !== undefined) event.group.drop();
    else internalsOf(this.node).reportMissed({ reason: 'overload', origin: event.origin, count: 1 });
  }
}
