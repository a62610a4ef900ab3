import { type BroadcastResult, Fifo, type NodeId } from '../../engine/index.js';
import { channelOf } from '../events/channel.js';
import { GwyhMessageTooLargeError, GwyhQueueFullError } from '../base/errors.js';
import { hasRoom } from '../base/memory-share.js';
import type { EmitWait } from './emit-waits.js';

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
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
}

/** The application's broadcasts, or those of one channel. */
class Lane {
  readonly waiting = new Fifo<Waiting>();
  /** Estimated memory of the waiting broadcasts. */
  memory = 0;
  /** Bytes sent, as virtual time: a lane that is behind another is owed its share. */
  sent = 0;
  /** The wait for a listener that is behind, and the promises of sent broadcasts that it delays. */
  wait: EmitWait | undefined;
  readonly delayed: (() => void)[] = [];

  constructor(readonly isEvent: boolean) {}
}

/** Hands a broadcast to the engine, which copies it. See `GwyhEngine.broadcast()`. */
export type Send = (
  payload: Uint8Array,
  zones: readonly string[] | undefined,
  isEvent: boolean,
  isForced: boolean,
) => BroadcastResult;

/** Tells when the promise of a sent broadcast waits for a listener. */
export interface ListenerPacing {
  findDelayingListener(isEvent: boolean): NodeId | undefined;
  beginWait(listener: NodeId, isEvent: boolean, onEnd: () => void): EmitWait;
}

/**
 * Provides backpressure: passes broadcasts to the engine as capacity allows. The application and each channel have a lane,
 * in which broadcasts are sent and their promises resolved in call order. The lanes share the capacity equally.
 */
export class BroadcastQueue {
  /** Number of queued broadcasts, and their payload bytes. */
  length = 0;
  bytes = 0;
  /** Number of broadcasts refused because the queue was full. */
  refused = 0;
  /** Number of broadcasts that were sent or queued. */
  taken = 0;
  private readonly events = new Lane(true);
  private readonly lanes = new Map<string | undefined, Lane>([[undefined, this.events]]);
  /** The highest `sent` of all lanes. */
  private leadingSent = 0;
  private delayedLanes = 0;
  private broadcastsOfTurn = 0;
  private bytesOfTurn = 0;
  /** Shared by all broadcasts that are accepted until it resolves. */
  private turnEnd: Promise<void> | undefined;
  private resolveTurnEnd: () => void = () => undefined;
  /**
   * The last payload copy, reused for the next message of the same size. Every 32 MB of off-heap allocation triggers a
   * long garbage collection pause.
   */
  private spare: Uint8Array = NOTHING;

  /**
   * @param maxBytes the memory limit. One message may always wait.
   * @param endOfTurn calls back when the current turn of the event loop is over.
   * @param maxMessageBytes the limit that the error about a message that is too large names.
   */
  constructor(
    private readonly send: Send,
    private readonly maxBytes: number,
    private readonly endOfTurn: (callback: () => void) => void,
    private readonly maxMessageBytes: number,
    private readonly pacing?: ListenerPacing,
  ) {}

  /**
   * Resolves when the engine has accepted the message and the listeners have room for more, or have had a second to make
   * room. The caller may reuse the payload as soon as this returns.
   */
  broadcast(payload: Uint8Array, zones: readonly string[] | undefined): Promise<void> {
    const lane = zones === undefined ? this.events : this.laneOf(channelOf(zones));
    if (lane.waiting.length === 0) {
      const result = this.trySend(lane, payload, zones);
      if (result === 'too_large') return Promise.reject(this.tooLarge(payload));
      if (result === 'accepted') return this.isDelayed(lane) ? this.delayed(lane) : this.accepted(payload.length);
    }
    if (this.isFullFor(lane, payload)) {
      this.refused++;
      return Promise.reject(new GwyhQueueFullError());
    }
    this.count(lane, payload, 1);
    this.taken++;
    return new Promise((resolve, reject) => {
      lane.waiting.push({ payload: this.copy(payload), zones: zones?.slice(), resolve, reject });
    });
  }

  /** Ends the waits for listeners that have room again, and sends queued messages until the engine is full. */
  readonly retry = (): void => {
    if (this.delayedLanes > 0) {
      for (const { wait, isEvent } of this.lanes.values())
        if (wait !== undefined && this.pacing!.findDelayingListener(isEvent) === undefined) wait.release();
    }
    if (this.length === 0) return;
    const open = [...this.lanes.values()].filter(({ waiting }) => waiting.length > 0);
    while (open.length > 0) {
      const lane = open.length === 1 ? open[0]! : open.reduce((a, b) => (b.sent < a.sent ? b : a));
      if (!this.sendNext(lane) || lane.waiting.length === 0) open.splice(open.indexOf(lane), 1);
    }
  };

  /** Sends a message of the protocol itself, in the order of a lane. A full queue drops it, unless it is a fence for later events. */
  notify(payload: Uint8Array, zones: readonly string[], channel: string | undefined): void {
    const lane = this.laneOf(channel);
    if (lane.waiting.length === 0 && this.trySend(lane, payload, zones) !== 'queue_full') return;
    if (channel === zones[0] && this.isFullFor(lane, payload)) return;
    this.count(lane, payload, 1);
    lane.waiting.push({ payload, zones, resolve: () => undefined, reject: () => undefined });
  }

  /** Whether broadcasts of the channel, or of the application, are queued. */
  isWaiting(channel: string | undefined): boolean {
    return this.length > 0 && this.laneOf(channel).waiting.length > 0;
  }

  /** Rejects all queued broadcasts. */
  close(error: Error): void {
    for (const lane of this.lanes.values()) {
      for (let next = lane.waiting.shift(); next !== undefined; next = lane.waiting.shift()) {
        this.count(lane, next.payload, -1);
        next.reject(error);
      }
    }
    this.spare = NOTHING;
  }

  private laneOf(channel: string | undefined): Lane {
    let lane = this.lanes.get(channel);
    if (lane === undefined) this.lanes.set(channel, (lane = new Lane(false)));
    return lane;
  }

  /** A lane that another has outrun does not wait for room: with one broadcast at a time, it would never get its share. */
  private trySend(lane: Lane, payload: Uint8Array, zones: readonly string[] | undefined): BroadcastResult {
    const sent = Math.max(lane.sent, this.leadingSent - MAX_OWED_BYTES) + payload.length + HEADER_BYTES;
    const result = this.send(payload, zones, lane.isEvent, false);
    const isOwed = result === 'queue_full' && sent <= this.leadingSent;
    if (result !== 'accepted' && (!isOwed || this.send(payload, zones, lane.isEvent, true) !== 'accepted'))
      return result;
    lane.sent = sent;
    if (sent > this.leadingSent) this.leadingSent = sent;
    return 'accepted';
  }

  private sendNext(lane: Lane): boolean {
    const next = lane.waiting.peek()!;
    const result = this.trySend(lane, next.payload, next.zones);
    if (result === 'queue_full') return false;
    lane.waiting.shift();
    this.count(lane, next.payload, -1);
    if (next.payload.length <= MAX_SPARE_BYTES) this.spare = next.payload;
    // Earlier broadcasts resolve first.
    if (this.turnEnd !== undefined) this.endTurn();
    if (result !== 'accepted') next.reject(this.tooLarge(next.payload));
    else if (this.isDelayed(lane)) lane.delayed.push(next.resolve);
    else next.resolve();
    return true;
  }

  /** Begins a wait if a listener is behind. A lane that another has outrun did not cause that, and does not wait. */
  private isDelayed(lane: Lane): boolean {
    if (lane.wait !== undefined) return true;
    const listener = lane.sent < this.leadingSent ? undefined : this.pacing?.findDelayingListener(lane.isEvent);
    if (listener !== undefined) this.beginWait(lane, listener);
    return listener !== undefined;
  }

  private beginWait(lane: Lane, listener: NodeId): void {
    if (this.turnEnd !== undefined) this.endTurn();
    this.delayedLanes++;
    lane.wait = this.pacing!.beginWait(listener, lane.isEvent, () => {
      this.delayedLanes--;
      lane.wait = undefined;
      for (const resolve of lane.delayed.splice(0)) resolve();
    });
  }

  private delayed(lane: Lane): Promise<void> {
    this.taken++;
    return new Promise(resolve => void lane.delayed.push(resolve));
  }

  private count(lane: Lane, { length }: Uint8Array, sign: 1 | -1): void {
    this.length += sign;
    this.bytes += sign * length;
    lane.memory += sign * (length + ENTRY_BYTES);
  }

  private isFullFor(lane: Lane, { length }: Uint8Array): boolean {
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

  private tooLarge(payload: Uint8Array): Error {
    return new GwyhMessageTooLargeError(payload.length, this.maxMessageBytes);
  }

  /** Counts a broadcast that was taken at once, and returns its promise. */
  accepted(bytes: number): Promise<void> {
    this.taken++;
    if (this.turnEnd !== undefined) return this.turnEnd;
    this.broadcastsOfTurn++;
    this.bytesOfTurn += bytes;
    if (this.broadcastsOfTurn < TURN_BROADCASTS && this.bytesOfTurn < TURN_BYTES) return ACCEPTED;
    this.broadcastsOfTurn = 0;
    this.bytesOfTurn = 0;
    return this.awaitTurnEnd();
  }

  /** Separate from `accepted`, where the closure would allocate a context for every broadcast. */
  private awaitTurnEnd(): Promise<void> {
    const turnEnd = new Promise<void>(resolve => (this.resolveTurnEnd = resolve));
    this.turnEnd = turnEnd;
    this.endOfTurn(this.endTurn);
    return turnEnd;
  }

  private readonly endTurn = (): void => {
    this.turnEnd = undefined;
    this.resolveTurnEnd();
  };
}
