import { type BroadcastResult, Fifo, put } from '../../../engine/index.js';
import { GwyhQueueFullError, hasRoom } from '../../../shared/index.js';
import { channelOf } from '../channels/channel.js';

/** Memory of a queued message besides its payload: the entry, its byte array, promises and the Observable of an emit. */
export const ENTRY_BYTES = 1_024;

/**
 * After this many broadcasts or bytes, one promise resolves at the end of the event loop turn, so that a send loop
 * cannot starve the process. Lower values leave datagrams unfilled; higher values block for over 0.5 ms.
 */
export const TURN_BROADCASTS = 256;
export const TURN_BYTES = 65_536;

/** Shared result for messages accepted immediately, to avoid an allocation. */
export const ACCEPTED: Promise<void> = Promise.resolve();

/** Maximum size of the reusable buffer, which stays allocated while the queue is idle. */
const MAX_SPARE_BYTES = 1_048_576;

/** A lane may catch up on this much that other lanes have sent, bytes. More would overfill a slow link. */
const MAX_OWED_BYTES = 262_144;

/** What a message costs on the wire besides its payload, about. */
const HEADER_BYTES = 32;

const NOTHING = new Uint8Array(0);

interface Waiting {
  readonly payload: Uint8Array;
  readonly zones: readonly string[] | undefined;
  readonly onSent?: () => void;
  readonly reject?: (error: Error) => void;
}

/** The application's broadcasts, or those of one channel. */
class QueueLane {
  readonly waiting = new Fifo<Waiting>();
  /** Estimated memory of the waiting broadcasts. */
  memory = 0;
  /** Bytes sent, as virtual time: a lane that is behind another is entitled to its share. */
  sent = 0;
}

/** Hands a broadcast to the engine, which copies it. See `GwyhEngine.broadcast()`. */
export type Send = (payload: Uint8Array, zones: readonly string[] | undefined, isForced: boolean) => BroadcastResult;

/**
 * Passes broadcasts to the engine as capacity allows. The application and each channel have a lane,
 * in which broadcasts are sent in call order. The lanes share the capacity equally.
 */
export class BroadcastQueue {
  /** Number of queued broadcasts, and their payload bytes. */
  length = 0;
  bytes = 0;
  /** Number of broadcasts refused because the queue was full. */
  refused = 0;
  private readonly lanes = new Map<string, QueueLane>([['', new QueueLane()]]);
  /** The highest `sent` of all lanes. */
  private leadingSent = 0;
  private broadcastsOfTurn = 0;
  private bytesOfTurn = 0;
  /** Shared by all broadcasts that are accepted until it resolves. */
  private turnEnd: PromiseWithResolvers<void> | undefined;
  /**
   * The last payload copy, reused for the next message of the same size. Every 32 MB of off-heap allocation triggers a
   * long garbage collection pause.
   */
  private spare: Uint8Array = NOTHING;

  /**
   * @param maxBytes the memory limit. One message may always wait.
   * @param endOfTurn calls back when the current turn of the event loop is over.
   */
  constructor(
    private readonly send: Send,
    readonly maxBytes: number,
    private readonly endOfTurn: (callback: () => void) => void,
  ) {}

  /** Returns false if the message has to wait. Requires that it is within `maxMessageBytes`. */
  trySend(payload: Uint8Array, zones: readonly string[] | undefined): boolean {
    const lane = this.laneOf(channelOf(zones));
    return lane.waiting.length === 0 && this.sendIn(lane, payload, zones);
  }

  throwIfFull(lane: string, payload: Uint8Array): void {
    if (this.length === 0 || !this.isFullFor(this.laneOf(lane), payload)) return;
    this.refused++;
    throw new GwyhQueueFullError();
  }

  /** Copies the payload. Calls back and resolves when the engine has taken it. */
  enqueue(payload: Uint8Array, zones: readonly string[] | undefined, onSent: () => void): Promise<void> {
    const lane = this.laneOf(channelOf(zones));
    this.count(lane, payload, 1);
    return new Promise((resolve, reject) => {
      lane.waiting.push({
        payload: this.copy(payload),
        zones: zones?.slice(),
        onSent: () => resolve(onSent()),
        reject,
      });
    });
  }

  /** Sends queued messages until the engine is full. */
  readonly retry = (): void => {
    if (this.length === 0) return;
    const open = [...this.lanes.values()].filter(({ waiting }) => waiting.length > 0);
    while (open.length > 0) {
      const lane = open.reduce((a, b) => (b.sent < a.sent ? b : a));
      if (!this.sendNext(lane) || lane.waiting.length === 0) open.splice(open.indexOf(lane), 1);
    }
  };

  /** Whether the lane has no room even for an empty message. */
  isFull(lane: string): boolean {
    return this.isFullFor(this.laneOf(lane), NOTHING);
  }

  /**
   * Sends a message of the protocol itself, in the order of a lane.
   * @param isKept whether later events depend on it. A full queue drops any other.
   */
  notify(payload: Uint8Array, zones: readonly string[], channel: string | undefined, isKept = false): void {
    const lane = this.laneOf(channel);
    if (lane.waiting.length === 0 && this.sendIn(lane, payload, zones)) return;
    if (!isKept && this.isFullFor(lane, payload)) return;
    this.count(lane, payload, 1);
    lane.waiting.push({ payload, zones });
  }

  /** The queued messages that are not the protocol's own. */
  countBroadcasts(): number {
    return [...this.lanes.values()].flatMap(({ waiting }) => waiting.toArray()).filter(({ onSent }) => onSent).length;
  }

  /** Memory of the queued broadcasts of a channel, or of the application for `''`. */
  memoryOf(lane: string): number {
    return this.length > 0 ? this.laneOf(lane).memory : 0;
  }

  /** Rejects all queued broadcasts. */
  close(error: Error): void {
    for (const lane of this.lanes.values()) {
      for (let next = lane.waiting.shift(); next !== undefined; next = lane.waiting.shift()) {
        this.count(lane, next.payload, -1);
        next.reject?.(error);
      }
    }
    this.spare = NOTHING;
  }

  private laneOf(channel = ''): QueueLane {
    return this.lanes.get(channel) ?? put(this.lanes, channel, new QueueLane());
  }

  /**
   * A lane that has sent less than another does not wait for room: with one broadcast at a time, it would never get
   * its share.
   */
  private sendIn(lane: QueueLane, payload: Uint8Array, zones: readonly string[] | undefined): boolean {
    const sent = Math.max(lane.sent, this.leadingSent - MAX_OWED_BYTES) + payload.length + HEADER_BYTES;
    if (this.send(payload, zones, sent <= this.leadingSent) === 'queue_full') return false;
    lane.sent = sent;
    if (sent > this.leadingSent) this.leadingSent = sent;
    return true;
  }

  private sendNext(lane: QueueLane): boolean {
    const next = lane.waiting.peek()!;
    if (!this.sendIn(lane, next.payload, next.zones)) return false;
    lane.waiting.shift();
    this.count(lane, next.payload, -1);
    if (next.payload.length <= MAX_SPARE_BYTES) this.spare = next.payload;
    // Earlier broadcasts resolve first.
    this.endTurn();
    next.onSent?.();
    return true;
  }

  private count(lane: QueueLane, { length }: Uint8Array, sign: 1 | -1): void {
    this.length += sign;
    this.bytes += sign * length;
    lane.memory += sign * (length + ENTRY_BYTES);
  }

  private isFullFor(lane: QueueLane, { length }: Uint8Array): boolean {
    const total = this.bytes + this.length * ENTRY_BYTES;
    return lane.waiting.length > 0 && !hasRoom(this.maxBytes, total, lane.memory, length + ENTRY_BYTES);
  }

  private copy(payload: Uint8Array): Uint8Array {
    const { spare } = this;
    if (spare.length !== payload.length) return new Uint8Array(payload);
    this.spare = NOTHING;
    spare.set(payload);
    return spare;
  }

  /** Counts a broadcast that was taken at once, and returns its promise. */
  accepted(bytes: number): Promise<void> {
    if (this.turnEnd !== undefined) return this.turnEnd.promise;
    this.broadcastsOfTurn++;
    this.bytesOfTurn += bytes;
    if (this.broadcastsOfTurn < TURN_BROADCASTS && this.bytesOfTurn < TURN_BYTES) return ACCEPTED;
    this.broadcastsOfTurn = 0;
    this.bytesOfTurn = 0;
    const turnEnd = Promise.withResolvers<void>();
    this.turnEnd = turnEnd;
    this.endOfTurn(this.endTurn);
    return turnEnd.promise;
  }

  private readonly endTurn = (): void => {
    this.turnEnd?.resolve();
    this.turnEnd = undefined;
  };
}
