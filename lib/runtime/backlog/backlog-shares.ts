import { type HandlerLoad, type NodeId, put, TYPICAL_SEGMENT_BYTES } from '../../engine/index.js';
import type { HandlerQueue, WaitingEvent } from './handler-queue.js';
import { LoopQueue } from './loop-queue.js';

/** An origin is slowed once this many of its events or their segments wait, until none has had to for `RELEASE_MS`. */
const BURST_EVENTS = 128;
const BURST_SEGMENTS = 1_024;
const RELEASE_MS = 2_000;

/** An origin that has added nothing to a queue for this many ms is emitting other patterns. Exceeds two waits. */
const OTHER_PATTERNS_MS = 2_500;

/** Events that may wait in a queue beyond those that its handlers finish in a second. */
const SPARE_EVENTS = 32;

/** A queue whose handlers finish nothing for this many ms no longer slows anyone. That would only hurt other patterns. */
export const STOP_SLOWING_MS = 5_000;

const MAX_ORIGINS = 4_096;

class Share {
  /** Its waiting events, by queue. A queue stays listed while it is empty. */
  readonly events = new Map<HandlerQueue, number>();
  readonly queuedAt = new Map<HandlerQueue, number>();
  waitingEvents = 0;
  waitingSegments = 0;
  /** The size of the event that was queued last. */
  eventBytes = 1;
  waitedAt = 0;
  isSlowed = false;
}

/** Works out how many more events each origin may send without overfilling the backlog. */
export class BacklogShares {
  private readonly shares = new Map<NodeId, Share>();

  constructor(
    private readonly maxBytes: number,
    private readonly self: NodeId,
  ) {}

  get isEmpty(): boolean {
    return this.shares.size === 0;
  }

  /** Returns whether the origin must be told to slow down now. */
  add(queue: HandlerQueue, event: WaitingEvent, backlogBytes: number, now: number): boolean {
    const { id } = event.origin;
    if (this.shares.size >= MAX_ORIGINS && !this.shares.has(id)) return false;
    const share = this.shares.get(id) ?? put(this.shares, id, new Share());
    const wasLimited = share.isSlowed && hasRecentEvents(share, queue, now);
    share.eventBytes = event.bytes;
    share.queuedAt.set(queue, now);
    share.waitedAt = now;
    count(share, queue, event, 1);
    const isBurst = share.waitingEvents >= BURST_EVENTS || share.waitingSegments >= BURST_SEGMENTS;
    // Quick handlers clear a burst in their next slice, so a wait for the event loop counts only if it outlasts one.
    const isMany = (isBurst && (queue.hasMoved || !(queue instanceof LoopQueue))) || backlogBytes >= this.maxBytes / 8;
    if (wasLimited || !isMany || queue.isStuck(now, STOP_SLOWING_MS)) return false;
    share.isSlowed = true;
    return true;
  }

  /** Returns whether it was the last of this node's own events that have slowed it. */
  remove(queue: HandlerQueue, event: WaitingEvent): boolean {
    const share = this.shares.get(event.origin.id);
    if (share?.events.get(queue)) count(share, queue, event, -1);
    return share?.isSlowed === true && share.waitingEvents === 0 && event.origin.id === this.self;
  }

  /** Call periodically while it is not empty. */
  check(now: number): void {
    for (const [origin, share] of this.shares) {
      if (share.waitingEvents > 0) share.waitedAt = now;
      else if (now - share.waitedAt >= RELEASE_MS) this.shares.delete(origin);
      if (this.queuesOf(share, now).length === 0) share.isSlowed = false;
    }
  }

  clear(): void {
    this.shares.clear();
  }

  loadOf(origin: NodeId, backlogBytes: number, now: number): Omit<HandlerLoad, 'utilization'> {
    const share = this.shares.get(origin);
    if (share === undefined) return { waiting: 0, room: Infinity };
    const room = share.isSlowed ? this.roomOf(share, origin === this.self, backlogBytes, now) : Infinity;
    const isFull = room === 'full';
    let waiting = 0;
    for (const [queue, events] of share.events) if (isFull || hasRecentEvents(share, queue, now)) waiting += events;
    return { waiting, room: isFull ? 0 : room, isFull };
  }

  private roomOf(share: Share, isOwn: boolean, backlogBytes: number, now: number): number | 'full' {
    const queues = this.queuesOf(share, now);
    if (queues.length === 0) return Infinity;
    let origins = 0;
    for (const { isSlowed } of this.shares.values()) if (isSlowed) origins++;
    // Own handlers that have finished nothing may be waiting for the emit, or for a test to advance its timers.
    const fed = queues.filter(queue => hasRecentEvents(share, queue, now) && (queue.hasMoved || !isOwn));
    const byTime = Math.min(...fed.map(queue => SPARE_EVENTS + queue.finishedPerSecond - queue.length)) / origins;
    // What stuck queues hold is dropped first when memory runs out.
    let stuckBytes = 0;
    for (const queue of share.events.keys()) if (!queues.includes(queue)) stuckBytes += queue.bytes;
    const byMemory = Math.ceil((this.maxBytes / 2 - backlogBytes + stuckBytes) / share.eventBytes / origins);
    if (byMemory <= 0) return share.waitingEvents === 0 ? 1 : 'full';
    return Math.max(0, Math.min(byMemory, Math.ceil(byTime)));
  }

  private queuesOf({ events }: Share, now: number): HandlerQueue[] {
    return [...events.keys()].filter(queue => !queue.isStuck(now, STOP_SLOWING_MS));
  }
}

function hasRecentEvents({ queuedAt }: Share, queue: HandlerQueue, now: number): boolean {
  return now - (queuedAt.get(queue) ?? -Infinity) < OTHER_PATTERNS_MS;
}

function count(share: Share, queue: HandlerQueue, event: WaitingEvent, sign: 1 | -1): void {
  share.events.set(queue, (share.events.get(queue) ?? 0) + sign);
  share.waitingEvents += sign;
  share.waitingSegments += sign * segmentsOf(event);
}

function segmentsOf({ bytes }: WaitingEvent): number {
  return Math.max(1, Math.floor(bytes / TYPICAL_SEGMENT_BYTES));
}
