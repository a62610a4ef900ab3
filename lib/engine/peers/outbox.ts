import { Fifo } from '../base/fifo.js';
import { Frame } from '../wire/frame.js';
import { isOfStream, messageOfSegment, segmentOf, type StreamIdentity } from '../wire/segment-frame.js';
import { FairQueue, LANES, type QueuedFrames } from './fair-queue.js';

/** Frame priorities, most urgent first. Control keeps the link alive and is never paced; the others are data. */
export const Priority = { control: 0, event: 1, bulk: 2, repair: 3, ihave: 4, unicast: 5 } as const;
export type Priority = (typeof Priority)[keyof typeof Priority];

/** The lane of relayed unicast frames. They take turns with those of the peer's own stream, in lane 0. */
export const RELAY_LANE = 1;

/** Outbox capacity, bytes, unless `maxMessageBytes` needs more. Bounds the memory that a blocked peer holds. */
export const OUTBOX_BYTES = 4 * 1024 * 1024;

/** Extra room for control frames, bytes. Bounded, since a peer can request member pages faster than they leave. */
export const CONTROL_BYTES = 1024 * 1024;

/**
 * Min fraction of sent data for queued retransmissions, so that messages complete on a saturated, lossy link. A higher
 * ratio crowds out new segments, which causes more retransmissions.
 */
const REPAIR_RATIO = 1 / 2;

/** Min fraction for multi-segment messages against small events. Prevents starvation, but delays small events. */
const BULK_RATIO = 1 / 4;

/** Upper bound of segment bytes / message bytes. If too low, accepted messages overflow an outbox or the cache. */
export const SEGMENTED_RATIO = 1.1;

/** Bytes that may wait for one peer: a message of the largest size, in segments, has to fit twice. */
export function outboxCapacity(maxMessageBytes: number): number {
  return Math.max(OUTBOX_BYTES, Math.ceil(2 * SEGMENTED_RATIO * maxMessageBytes));
}

/** The frames queued for one peer. Frames are encoded once and shared between outboxes. */
export class Outbox {
  bytes = 0;
  frames = 0;
  /** Class of the frame that `shift` returned last. */
  lastPriority: Priority = Priority.control;
  private readonly control = new Fifo<Uint8Array>();
  /** Indexed by priority - 1. */
  private readonly data = [new FairQueue(), new FairQueue(), new FairQueue(), new FairQueue(), new FairQueue()];
  /** What repairs may send before newer segments, bytes. */
  private repairCredit = 0;
  /** What segments of longer messages may send before small events, bytes. */
  private bulkCredit = 0;
  /** Bytes that unicast may send before broadcasts. While both wait, each gets half of the link. */
  private unicastCredit = 0;

  constructor(private readonly capacity: number) {}

  get isEmpty(): boolean {
    return this.frames === 0;
  }

  get unicastBytes(): number {
    return this.queueOf(Priority.unicast).bytes;
  }

  unicastBytesIn(lane: number): number {
    return this.queueOf(Priority.unicast).bytesIn(lane);
  }

  /** The length of the unicast frame whose turn it is. 0 if there is none. */
  get nextUnicastBytes(): number {
    return this.queueOf(Priority.unicast).peek()?.length ?? 0;
  }

  /** Whether a message of this size, cut into segments, can wait here. */
  hasCapacityFor(messageBytes: number): boolean {
    return this.bytes + messageBytes * SEGMENTED_RATIO <= this.capacity;
  }

  /** Whether anything but control waits. */
  get hasData(): boolean {
    return this.frames > this.control.length;
  }

  get hasControl(): boolean {
    return this.control.length > 0;
  }

  get controlFrames(): number {
    return this.control.length;
  }

  /** Whether segments of large messages wait already. */
  get hasBulk(): boolean {
    return this.queueOf(Priority.bulk).frames > 0;
  }

  get isBulkNext(): boolean {
    return this.hasBulk && !this.hasControl && this.queueOf(Priority.event).frames === 0;
  }

  get hasIhaves(): boolean {
    return this.queueOf(Priority.ihave).frames > 0;
  }

  get waitingRepairs(): number {
    return this.queueOf(Priority.repair).frames;
  }

  /** The data frames of one priority and lane, oldest first. Valid until the outbox changes. */
  framesIn(priority: Priority, lane: number): QueuedFrames {
    return this.queueOf(priority).framesIn(lane);
  }

  /** Queues a frame in its origin's lane. Returns false if the outbox is full. */
  push(priority: Priority, frame: Uint8Array, lane = 0): boolean {
    const isControl = priority === Priority.control;
    const limit = isControl ? this.capacity + CONTROL_BYTES : this.capacity;
    if (this.bytes + frame.length > limit) return false;
    if (isControl) this.control.push(frame);
    else this.queueOf(priority).push(lane, frame);
    this.bytes += frame.length;
    this.frames++;
    return true;
  }

  /** Drops the oldest message of the fullest lane, so that the busiest origin pays. Returns the frames dropped. */
  dropOldest(): number {
    const lane = this.busiestLane();
    for (let priority = Priority.repair; priority >= Priority.event; priority--) {
      const queue = this.queueOf(priority as Priority);
      const before = queue.bytes;
      const dropped = queue.dropOldest(lane, messageOfSegment);
      if (dropped === 0) continue;
      this.bytes -= before - queue.bytes;
      this.frames -= dropped;
      return dropped;
    }
    return 0;
  }

  /** How many frames `retract` would look at. */
  retractionCost(lane: number): number {
    return this.framesIn(Priority.event, lane).length + this.framesIn(Priority.bulk, lane).length;
  }

  /** Removes a stream's queued segments, except retransmissions. Returns their count. */
  retract(stream: StreamIdentity, lane: number): number {
    let segments = 0;
    const isIts = (frame: Uint8Array) => {
      const segment = segmentOf(frame)!;
      if (!isOfStream(segment, stream)) return false;
      segments += segment.span;
      return true;
    };
    for (const priority of [Priority.event, Priority.bulk]) {
      const queue = this.queueOf(priority);
      const before = queue.bytes;
      this.frames -= queue.dropWhere(lane, isIts);
      this.bytes -= before - queue.bytes;
    }
    return segments;
  }

  /**
   * Dequeues the next frame if it fits `room` bytes. Data frames require `isDataDue`.
   *
   * @param roomNext capacity of the next datagram. A message that fits there is deferred rather than split.
   */
  shift(room: number, isDataDue: boolean, roomNext = 0): Uint8Array | undefined {
    if (this.hasControl)
      return this.control.peek()!.length > room ? undefined : this.taken(this.control.shift()!, Priority.control);
    if (!isDataDue || this.isEmpty) return undefined;
    const priority = this.nextClass();
    const queue = this.queueOf(priority);
    const frame = queue.peek()!;
    if (frame.length > room || (priority === Priority.bulk && isTorn(frame, room, roomNext))) return undefined;
    queue.shift();
    if (priority === Priority.unicast) {
      this.unicastCredit = this.frames > queue.frames + 1 ? this.unicastCredit - frame.length : 0;
      return this.taken(frame, priority);
    }
    if (this.unicastCredit < 0) this.unicastCredit += frame.length;
    if (priority === Priority.repair) this.repairCredit = Math.max(0, this.repairCredit - frame.length);
    else if (this.waitingRepairs > 0) this.repairCredit += (REPAIR_RATIO / (1 - REPAIR_RATIO)) * frame.length;
    if (priority === Priority.bulk) this.bulkCredit = Math.max(0, this.bulkCredit - frame.length);
    else if (priority === Priority.event && this.hasBulk) {
      this.bulkCredit += (BULK_RATIO / (1 - BULK_RATIO)) * frame.length;
    }
    return this.taken(frame, priority);
  }

  clear(): void {
    this.control.clear();
    for (const queue of this.data) queue.clear();
    this.bytes = 0;
    this.frames = 0;
  }

  private queueOf(priority: Priority): FairQueue {
    return this.data[priority - 1]!;
  }

  /** Requires that data waits, and no control frame. */
  private nextClass(): Priority {
    // Most of the time nothing else waits.
    if (this.queueOf(Priority.event).frames === this.frames) return Priority.event;
    if (this.unicastCredit >= 0 && this.unicastBytes > 0) return Priority.unicast;
    const repair = this.queueOf(Priority.repair).peek();
    if (repair !== undefined && repair.length <= this.repairCredit) return Priority.repair;
    const bulk = this.queueOf(Priority.bulk).peek();
    if (bulk !== undefined && bulk.length <= this.bulkCredit) return Priority.bulk;
    return (this.data.findIndex(hasFrames) + 1) as Priority;
  }

  private taken(frame: Uint8Array, priority: Priority): Uint8Array {
    this.bytes -= frame.length;
    this.frames--;
    this.lastPriority = priority;
    return frame;
  }

  private busiestLane(): number {
    let busiest = 0;
    let max = -1;
    for (let lane = 0; lane < LANES; lane++) {
      let bytes = 0;
      for (let priority = Priority.event; priority <= Priority.repair; priority++) {
        bytes += this.queueOf(priority as Priority).bytesIn(lane);
      }
      if (bytes <= max) continue;
      busiest = lane;
      max = bytes;
    }
    return busiest;
  }
}

const hasFrames = (queue: FairQueue): boolean => queue.frames > 0;

/** Whether the frame starts a message that fits the next datagram but not this one. */
function isTorn(frame: Uint8Array, room: number, roomNext: number): boolean {
  if (room >= roomNext || frame[1] !== Frame.segment) return false;
  const bytes = segmentOf(frame)!.count * frame.length;
  return bytes > room && bytes <= roomNext;
}
