import { Fifo, type NodeId, put } from '../../engine/index.js';
import { addTrailer, encodePreamble, LENGTH_BYTES, type Stamp } from './preamble-codec.js';

/**
 * Messages are repeated for this many ms, up to so many bytes. Earlier ones have nearly always arrived, and a listener
 * that lacks one is told so. Higher limits make that rarer, and put more ahead of a rare request.
 */
const RECENT_MS = 2_000;
const RECENT_BYTES = 65_536;

/** `latest` suits a listener that awaits the other messages. It saves that wait after a single write. */
const REPEATED_BYTES = { none: 0, latest: 256, all: RECENT_BYTES } as const;

/** Which of the recent messages a preamble repeats. */
export type Repeat = keyof typeof REPEATED_BYTES;

/** With its header, a preamble then fits one notice, and a unicast receiver never skips it. */
const PREAMBLE_PAYLOAD_BYTES = 880;

/** A member that is forgotten gets the recent messages once more. */
const MAX_MEMBERS = 16_384;

interface Sent {
  readonly payload: Uint8Array;
  readonly at: number;
}

/** Numbers this node's messages on one channel, and makes the preambles that repeat them. Times are monotonic ms. */
export class SentMessages {
  private last = 0;
  private lastAt = 0;
  /** The last messages, without a gap. */
  private readonly recent = new Fifo<Sent>();
  private recentBytes = 0;
  /** When the message before those was sent. */
  private forgottenAt = 0;
  /** The last number that went ahead in each member's stream, and in each lane of the send queue. */
  private readonly inStreams = new Map<NodeId, number>();
  private readonly inLanes = new Map<string, number>();
  /** The numbers of the last messages that entered the broadcast stream in a row. No later gossip can pass them. */
  private readonly gossiped = { after: 0, upTo: 0 };

  constructor(private readonly channelId: string) {}

  /** Returns the message to send. */
  add(payload: Uint8Array, now: number): Uint8Array {
    const message = addTrailer(payload, { number: this.last, ageMs: this.last > 0 ? now - this.lastAt : 0 });
    this.last++;
    this.lastAt = now;
    this.recent.push({ payload: message.subarray(0, payload.length), at: now });
    this.recentBytes += sizeOf(payload);
    const isTooLarge = sizeOf(payload) > PREAMBLE_PAYLOAD_BYTES;
    this.forgetOld(now, isTooLarge ? 0 : RECENT_BYTES);
    return message;
  }

  /** The last message has entered the broadcast stream. */
  markGossiped(): void {
    if (this.gossiped.upTo < this.last - 1) this.gossiped.after = this.last - 1;
    this.gossiped.upTo = this.last;
  }

  /** Whether a message has yet to go ahead in the member's stream. */
  hasNewsForMember(id: NodeId): boolean {
    return this.last > 0 && this.inStreams.get(id) !== this.last;
  }

  hasNewsForLane(lane: string): boolean {
    return this.knownInLane(lane) < this.last;
  }

  takeForMember(id: NodeId, repeat: Repeat, now: number): Uint8Array[] {
    const known = this.inStreams.get(id) ?? 0;
    put(this.inStreams, id, this.last, MAX_MEMBERS);
    return this.preamblesAfter(known, repeat, now);
  }

  peekForLane(lane: string, repeat: Repeat, now: number): Uint8Array[] {
    return this.preamblesAfter(this.knownInLane(lane), repeat, now);
  }

  takeForLane(lane: string, repeat: Repeat, now: number): Uint8Array[] {
    const preambles = this.peekForLane(lane, repeat, now);
    this.inLanes.set(lane, this.last);
    return preambles;
  }

  /** The member gets the recent messages once more. */
  forgetMember(id: NodeId): void {
    this.inStreams.delete(id);
  }

  private knownInLane(lane: string): number {
    const known = this.inLanes.get(lane) ?? 0;
    return known >= this.gossiped.after ? Math.max(known, this.gossiped.upTo) : known;
  }

  private forgetOld(now: number, maxBytes: number): void {
    for (let oldest = this.recent.peek(); oldest !== undefined; oldest = this.recent.peek()) {
      if (now - oldest.at < RECENT_MS && this.recentBytes <= maxBytes) return;
      this.recent.shift();
      this.recentBytes -= sizeOf(oldest.payload);
      this.forgottenAt = oldest.at;
    }
  }

  /** At least one, which has no payloads if no message is repeated. */
  private preamblesAfter(known: number, repeat: Repeat, now: number): Uint8Array[] {
    this.forgetOld(now, RECENT_BYTES);
    const preambles: Uint8Array[] = [];
    let number = this.lastUnrepeated(known, REPEATED_BYTES[repeat]);
    do {
      const payloads = this.payloadsAfter(number);
      const previous = this.stampOf(number, now);
      preambles.push(encodePreamble({ channelId: this.channelId, origin: undefined, previous, payloads }));
      number += payloads.length;
    } while (number < this.last);
    return preambles;
  }

  private lastUnrepeated(known: number, maxBytes: number): number {
    const lowest = Math.max(known, this.last - this.recent.length);
    let bytes = 0;
    for (let number = this.last; number > lowest; number--) {
      bytes += sizeOf(this.find(number)!.payload);
      if (bytes > maxBytes) return number;
    }
    return lowest;
  }

  /** As many as fit one preamble. */
  private payloadsAfter(number: number): Uint8Array[] {
    const payloads: Uint8Array[] = [];
    let bytes = 0;
    for (let next = number + 1; next <= this.last; next++) {
      const { payload } = this.find(next)!;
      bytes += sizeOf(payload);
      if (bytes > PREAMBLE_PAYLOAD_BYTES) break;
      payloads.push(payload);
    }
    return payloads;
  }

  private stampOf(number: number, now: number): Stamp {
    return { number, ageMs: now - (this.find(number)?.at ?? this.forgottenAt) };
  }

  private find(number: number): Sent | undefined {
    return this.recent.at(this.recent.length - 1 - (this.last - number));
  }
}

function sizeOf(payload: Uint8Array): number {
  return LENGTH_BYTES + payload.length;
}
