import { DATA_OVERHEAD, MAX_FRAME_BYTES, NETWORK_DATAGRAM_BYTES } from '../base/limits.js';
import type { EngineContext } from '../context/engine-context.js';
import { REPORT_REQUEST, writePaddedChallenge } from '../wire/link-frames.js';
import { writePadding } from '../wire/padding-frame.js';
import type { DatagramContent } from './datagram-size.js';
import { Priority } from './outbox.js';
import type { Peer } from './peer.js';
import type { Probe } from './size-trial.js';

/**
 * Datagrams are cut from slabs of this size: one allocation for dozens of them, and no copy, since frames are gathered
 * and sealed where they will be sent from.
 */
const SLAB_BYTES = 65_536;

/** From this rate on, bytes per ms, a full datagram adds under 0.1 ms to the delay that a report request measures. */
const PIGGYBACK_RATE = 16_000;

/** Max padding in a datagram of a run. More would save system calls at the cost of bandwidth. */
const MAX_PADDING_RATIO = 1 / 5;

/** So many equal datagrams in a row set the run length. Otherwise one longer datagram would pad all later ones. */
const EQUAL_DATAGRAMS = 16;

/** So much padding stays, bytes. It is the room of a report request or an ack, which would otherwise end the run. */
const KEPT_PADDING_BYTES = 24;

/** A datagram's place in a run. Undefined if it goes alone. */
export type RunPlace = 'first' | 'next' | undefined;

/** Gathers the frames that wait for a peer into one sealed datagram. */
export class Packer {
  private slab = new Uint8Array(SLAB_BYTES);
  /** Cached because reading `slab.buffer` costs more than creating a view. */
  private memory = this.slab.buffer;
  private used = 0;

  constructor(private readonly context: EngineContext) {}

  /**
   * The next datagram for the peer; undefined when nothing waits or the token bucket holds it back.
   * @param run in a run, it is padded to the size of the peer's recent datagrams if more data waits.
   */
  pack(peer: Peer, now: number, run?: RunPlace): Uint8Array | undefined {
    const { outbox, flow, datagramSize } = peer;
    if (datagramSize.hasProbe) return this.probe(peer, datagramSize.nextProbe()!, now);
    if (!outbox.hasData) return outbox.isEmpty ? undefined : this.gather(peer, false, now, run, now);
    const dueAt = flow.readyAt(now, run === 'next');
    const isRequesting = this.requestReportIfDue(peer, now, false);
    const datagram = this.gather(peer, isRequesting, dueAt, run, now);
    if (!outbox.hasData) this.requestReportIfDue(peer, now, true);
    return datagram;
  }

  /** Queues a report request ahead of data if one is due. Returns whether it did. */
  private requestReportIfDue({ outbox, flow }: Peer, now: number, isLast: boolean): boolean {
    return flow.shouldRequestReport(now, isLast) && outbox.push(Priority.control, REPORT_REQUEST);
  }

  /** @param dueAt when data may go. */
  private gather(peer: Peer, isRequesting: boolean, dueAt: number, run: RunPlace, now: number): Uint8Array | undefined {
    const { outbox, flow, datagramSize } = peer;
    // On a slow link the request goes first and alone, so that its delay measures the queue rather than the data's
    // size, and a burst cannot crowd it out of a full buffer.
    const isDataDue = dueAt <= now && !(isRequesting && flow.hasRate && flow.rate < PIGGYBACK_RATE);
    const longest = Math.max(NETWORK_DATAGRAM_BYTES, flow.longestDatagram);
    const room = Math.min(maxBytesOf(peer, isRequesting), longest) - DATA_OVERHEAD;
    // The first frame is taken whatever the limit, or it would block those behind it.
    const firstRoom = Math.max(room, MAX_FRAME_BYTES, outbox.nextUnicastBytes);
    this.reserve(DATA_OVERHEAD + Math.min(firstRoom, outbox.bytes));
    const { slab } = this;
    const start = this.used + DATA_OVERHEAD;
    const roomNext = Math.min(datagramSize.bulkBytes, longest) - DATA_OVERHEAD;
    let length = 0;
    let frames = 0;
    let content: DatagramContent = 'control';
    let frame = this.take(peer, firstRoom, isDataDue, 0, now);
    while (frame !== undefined) {
      if (outbox.lastPriority === Priority.repair) content = 'repair';
      else if (outbox.lastPriority !== Priority.control && content === 'control') content = 'data';
      slab.set(frame, start + length);
      length += frame.length;
      frames++;
      // The next frame may be a retransmission.
      if (frame.length > MAX_FRAME_BYTES) break;
      frame = this.take(peer, room - length, isDataDue, roomNext, now);
    }
    if (frames === 0) {
      if (!outbox.isEmpty) this.context.timers.setEarlier(peer.paced, dueAt);
      return undefined;
    }
    const isData = content !== 'control';
    const isFull = isData && !outbox.isEmpty;
    if (isFull && run !== undefined) length = this.pad(peer, start, length, room);
    datagramSize.sent(DATA_OVERHEAD + length, content, now);
    if (isFull) datagramSize.wantLarger(now);
    return this.finish(peer, length, frames, isData, now);
  }

  /** Like `Outbox.shift()`, but drops the frames that are known to be too long for the path. */
  private take(peer: Peer, room: number, isDataDue: boolean, roomNext: number, now: number): Uint8Array | undefined {
    let frame = peer.outbox.shift(room, isDataDue, roomNext);
    while (frame !== undefined && peer.datagramSize.isKnownToFail(DATA_OVERHEAD + frame.length)) {
      // Its certain loss would look like congestion, and slow down the frames that do fit.
      this.context.counters.drop('too_long');
      peer.datagramSize.wantLarger(now);
      frame = peer.outbox.shift(room, isDataDue, roomNext);
    }
    return frame;
  }

  /** Pads `length` bytes of frames to the peer's run length, or makes them the new one. Returns the length. */
  private pad(peer: Peer, start: number, length: number, room: number): number {
    peer.equalDatagrams = length === peer.unpaddedLength ? peer.equalDatagrams + 1 : 1;
    peer.unpaddedLength = length;
    const isWasteful = peer.equalDatagrams >= EQUAL_DATAGRAMS && peer.runLength - length > KEPT_PADDING_BYTES;
    const runLength = isWasteful ? length : peer.runLength;
    const isPadded = length < runLength && runLength <= room && runLength - length <= MAX_PADDING_RATIO * runLength;
    if (!isPadded || start + runLength > SLAB_BYTES) {
      peer.runLength = length;
      return length;
    }
    writePadding(this.slab, start + length, start + runLength);
    return runLength;
  }

  /** Whether the next datagram of at most `bytes` will directly follow the last one in memory. */
  hasRoomFor(bytes: number): boolean {
    return this.used + bytes <= SLAB_BYTES;
  }

  /** Builds a size probe of exactly `bytes`. */
  private probe(peer: Peer, { bytes, token }: Probe, now: number): Uint8Array | undefined {
    this.reserve(bytes);
    writePaddedChallenge(this.slab.subarray(this.used + DATA_OVERHEAD, this.used + bytes), token);
    const datagram = this.finish(peer, bytes - DATA_OVERHEAD, 1, false, now);
    if (datagram !== undefined && bytes > NETWORK_DATAGRAM_BYTES) peer.flow.path.sentProbe();
    return datagram;
  }

  /** One frame as a datagram of its own. */
  seal(peer: Peer, frame: Uint8Array, now: number): Uint8Array | undefined {
    this.reserve(DATA_OVERHEAD + frame.length);
    this.slab.set(frame, this.used + DATA_OVERHEAD);
    return this.finish(peer, frame.length, 1, false, now);
  }

  /** Recycles the slab. No datagram returned so far may still be in use. */
  reuse(): void {
    this.used = 0;
  }

  /** Starts a new slab unless `bytes` fit the current one. */
  private reserve(bytes: number): void {
    if (this.used + bytes <= SLAB_BYTES) return;
    this.slab = new Uint8Array(SLAB_BYTES);
    this.memory = this.slab.buffer;
    this.used = 0;
  }

  /** Seals `length` bytes of frames in place. Drops them and returns undefined if the session has ended. */
  private finish(peer: Peer, length: number, frames: number, isData: boolean, now: number): Uint8Array | undefined {
    const { current } = peer;
    const counter = current.sentCount;
    const datagram = new Uint8Array(this.memory, this.used, DATA_OVERHEAD + length);
    const bytes = current.seal(datagram, length, now);
    if (bytes === 0) {
      this.context.counters.drop('session_over', frames);
      return undefined;
    }
    peer.flow.sent(current.remoteIndex, counter, bytes, isData, now);
    this.used += bytes;
    return datagram;
  }
}

/**
 * The size limit of the peer's next datagram. Control frames and retransmissions use the base size, because they must
 * arrive after the path MTU shrinks.
 * @param isRequesting whether a report request waits. It is repeated if it is lost, and so may join a run of any size.
 */
function maxBytesOf({ outbox, datagramSize }: Peer, isRequesting: boolean): number {
  // A single frame needs no limit, because the first is always taken.
  if (outbox.frames === 1) return DATA_OVERHEAD + outbox.bytes;
  if (outbox.waitingRepairs > 0) return datagramSize.base;
  const hasOtherControl = outbox.controlFrames > (isRequesting ? 1 : 0);
  if (outbox.nextUnicastBytes > MAX_FRAME_BYTES && !hasOtherControl) return datagramSize.bytes;
  // A unicast frame that fits the base size may be a retransmission.
  if (outbox.hasControl || outbox.unicastBytes === outbox.bytes) return datagramSize.base;
  return outbox.isBulkNext ? datagramSize.bulkBytes : datagramSize.bytes;
}
