import type { Dissemination } from '../../../../lib/engine/broadcast/dissemination.js';
import type { OriginStream } from '../../../../lib/engine/broadcast/stream/origin-stream.js';
import type { Streams } from '../../../../lib/engine/broadcast/stream/streams.js';
import type { EngineOptions } from '../../../../lib/engine/context/engine-options.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { MessagePackReader } from '../../../../lib/engine/wire/message-pack-reader.js';
import { EngineLab, frameReader, framesTo, idOf } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';

export const BOOT = 5;
export const ORIGIN = nodeIdToBytes(idOf(0x77));

/** Fields of a segment that a test cares for. */
export interface SegmentFields {
  readonly origin?: Uint8Array;
  readonly boot?: number;
  readonly index?: number;
  readonly count?: number;
  readonly bytes?: number;
}

/** The broadcasts of one node, fed with frames of its peers. */
export class BroadcastLab extends EngineLab {
  readonly members = new MemberTable();
  readonly dissemination: Dissemination;

  constructor(overrides: Partial<EngineOptions> = {}) {
    super(overrides);
    this.dissemination = this.createDissemination(this.members, BOOT);
    this.dissemination.joined(0);
  }

  /** A link with a measured round trip, ms. */
  link(number: number, roundTripMs = 10): Peer {
    const peer = this.meet(number, { isSubscriber: true });
    peer.roundTrip.sample(roundTripMs, 0);
    return peer;
  }

  /** A link that is our feed, and did not subscribe to us. */
  feed(number: number): Peer {
    const peer = this.meet(number);
    peer.roles.isFeed = true;
    peer.roles.isFeedActive = true;
    this.peers.refreshLink(peer);
    return peer;
  }

  /** Broadcasts without waiting for more messages to share the frame. */
  broadcast(payload: Uint8Array, zones: readonly string[] | undefined, now: number) {
    const result = this.dissemination.broadcast(payload, zones, now);
    this.dissemination.sendPending(now);
    return result;
  }

  /** A segment comes from a peer. */
  segment(from: Peer, sequence: number, now: number, fields: SegmentFields = {}): void {
    const { origin = ORIGIN, boot = BOOT, index = 0, count = 1, bytes = 600 } = fields;
    const frame = pack([Frame.segment, 1, origin, boot, sequence, index, count, new Uint8Array(bytes)]);
    const { reader, length } = readerOf(frame);
    this.dissemination.onSegment(from, frame, 0, reader, length, now);
    this.dissemination.datagramRead(from, now);
  }

  /** A segment but the first of its message comes from a peer. */
  continuation(from: Peer, tag: number, sequence: number, now: number, index = 1, count = 2): void {
    const frame = pack([Frame.continuation, 1, tag, sequence, index, count, new Uint8Array(600)]);
    const { reader, length } = readerOf(frame);
    this.dissemination.onSegment(from, frame, 0, reader, length, now);
    this.dissemination.datagramRead(from, now);
  }

  /** One after the other, the segments of a message from `from` to `to`. */
  segments(peer: Peer, first: number, count: number, now: number, from = first, to = first + count - 1): void {
    for (let sequence = from; sequence <= to; sequence++) {
      this.segment(peer, sequence, now, { index: sequence - first, count });
    }
  }

  ihave(from: Peer, newest: number, now: number, { origin = ORIGIN, boot = BOOT, ageMs = 0 } = {}): void {
    const { reader, length } = frameReader([Frame.ihave, origin, boot, newest, ageMs * 1_000]);
    this.dissemination.onIhave(from, reader, length, now);
  }

  requestMode(
    from: Peer,
    mode: number,
    fromSequence: number,
    now: number,
    { origin = ORIGIN, boot = BOOT } = {},
  ): void {
    this.dissemination.forwarding.onRequest(
      from,
      frameReader([Frame.forwardingMode, origin, boot, mode, fromSequence]).reader,
      now,
    );
  }

  offer(from: Peer, first: number, count: number, now: number, { origin = ORIGIN, boot = BOOT } = {}): void {
    this.dissemination.onOffer(from, frameReader([Frame.offer, origin, boot, first, count]).reader, 5, now);
  }

  stream(origin = ORIGIN): OriginStream | undefined {
    return (this.dissemination as unknown as { streams: Streams }).streams.table.find(origin);
  }

  get delivered(): number {
    return this.context.counters.broadcastsDelivered;
  }
}

/** A reader that has read the type, and the elements of the frame. */
function readerOf(frame: Uint8Array): { reader: MessagePackReader; length: number } {
  const reader = new MessagePackReader();
  reader.reset(frame);
  const length = reader.array();
  reader.uint();
  return { reader, length };
}

/** Drains a peer's outbox, grouped by frame type. */
export function takeFrom(peer: Peer) {
  const frames = framesTo(peer);
  const of = (type: number) => frames.filter(frame => frame[0] === type);
  return {
    /** Sequences. */
    segments: frames
      .filter(([type]) => type === Frame.segment || type === Frame.continuation)
      .map(frame => frame[frame[0] === Frame.segment ? 4 : 3] as number),
    /** Newest sequences and their ages, ms. */
    ihaves: of(Frame.ihave).map(frame => ({ newest: frame[3], ageMs: (frame[4] as number) / 1_000 })),
    /** As pairs of first and length. */
    requests: of(Frame.nack).map(frame => frame.slice(3) as number[]),
    /** As pairs of mode and first sequence. */
    modes: of(Frame.forwardingMode).map(frame => frame.slice(3) as [number, number]),
    /** As pairs of first and count. */
    offers: of(Frame.offer).map(frame => frame.slice(3) as [number, number]),
  };
}
