import { Fifo } from '../base/fifo.js';

/**
 * Origins are hashed to a fixed number of lanes (stochastic fair queueing, McKenney, 1990). With fewer lanes, more
 * origins share one with a busy origin; more lanes cost memory.
 */
export const LANES = 32;

/** Bytes per lane and turn. A longer frame saves up over several turns. */
export const LANE_QUANTUM_BYTES = 1_200;

export type QueuedFrames = Pick<Fifo<Uint8Array>, 'length' | 'peek' | 'peekLast' | 'toArray'>;

const NO_FRAMES: QueuedFrames = new Fifo();

/** The frames of the origins that share a lane. */
class OutboxLane {
  readonly frames = new Fifo<Uint8Array>();
  bytes = 0;
  /** What it may send in its present or next turn, bytes. */
  deficit = 0;
  number = 0;
}

/**
 * Frames of one priority, FIFO within a lane and deficit round robin across lanes (Shreedhar and Varghese, 1995), so
 * that a busy origin cannot starve the others.
 */
export class FairQueue {
  frames = 0;
  bytes = 0;
  /** Non-empty lanes in service order. */
  private readonly turns = new Fifo<OutboxLane>();
  private readonly lanes: (OutboxLane | undefined)[] = [];
  /** A closed lane kept for reuse, since a queue usually opens and closes a single lane. */
  private spare: OutboxLane | undefined;

  push(number: number, frame: Uint8Array): void {
    this.append(this.lanes[number] ?? this.open(number), frame);
  }

  /** The frame whose turn it is; undefined when there is none. */
  peek(): Uint8Array | undefined {
    if (this.frames === 0) return undefined;
    let lane = this.turns.peek()!;
    while (lane.frames.peek()!.length > lane.deficit) {
      lane.deficit += LANE_QUANTUM_BYTES;
      this.turns.push(this.turns.shift()!);
      lane = this.turns.peek()!;
    }
    return lane.frames.peek();
  }

  /** Removes the frame that `peek` returned. */
  shift(): void {
    const lane = this.turns.peek()!;
    const { length } = this.take(lane);
    lane.deficit -= length;
    if (lane.frames.length === 0) this.close(lane);
  }

  /** The frames of this lane, oldest first. Valid until the queue changes. */
  framesIn(number: number): QueuedFrames {
    return this.lanes[number]?.frames ?? NO_FRAMES;
  }

  bytesIn(number: number): number {
    return this.lanes[number]?.bytes ?? 0;
  }

  /** Drops a lane's oldest message: the leading frames with equal `identify` results. Returns their count. */
  dropOldest(number: number, identify: (frame: Uint8Array) => unknown): number {
    const lane = this.lanes[number];
    if (lane === undefined) return 0;
    const first = identify(lane.frames.peek()!);
    let dropped = 0;
    while (lane.frames.length > 0 && identify(lane.frames.peek()!) === first) {
      this.take(lane);
      dropped++;
    }
    if (lane.frames.length === 0) this.close(lane);
    return dropped;
  }

  /** Drops a lane's matching frames and returns their count. */
  dropWhere(number: number, isUnwanted: (frame: Uint8Array) => boolean): number {
    const lane = this.lanes[number];
    if (lane === undefined) return 0;
    const before = lane.frames.length;
    for (let i = before; i > 0; i--) {
      const frame = this.take(lane);
      if (!isUnwanted(frame)) this.append(lane, frame);
    }
    const left = lane.frames.length;
    if (left === 0) this.close(lane);
    return before - left;
  }

  clear(): void {
    this.frames = 0;
    this.bytes = 0;
    this.turns.clear();
    this.lanes.length = 0;
  }

  private append(lane: OutboxLane, frame: Uint8Array): void {
    lane.frames.push(frame);
    lane.bytes += frame.length;
    this.bytes += frame.length;
    this.frames++;
  }

  private take(lane: OutboxLane): Uint8Array {
    const frame = lane.frames.shift()!;
    lane.bytes -= frame.length;
    this.bytes -= frame.length;
    this.frames--;
    return frame;
  }

  private open(number: number): OutboxLane {
    const lane = this.spare ?? new OutboxLane();
    this.spare = undefined;
    lane.number = number;
    lane.deficit = LANE_QUANTUM_BYTES;
    this.lanes[number] = lane;
    this.turns.push(lane);
    return lane;
  }

  /** Removes an empty lane from any position in the service order. */
  private close(lane: OutboxLane): void {
    if (this.turns.peek() === lane) this.turns.shift();
    else this.turns.remove(lane);
    this.lanes[lane.number] = undefined;
    this.spare = lane;
  }
}
