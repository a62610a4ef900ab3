import { type BroadcastEvent, NODE_ID_BYTES, type NodeId, NOTICE_ZONE, put } from '../../../engine/index.js';
import type { Preambles } from '../../preambles/preambles.js';
import { Kind } from '../../messaging/messages.js';
import type { BroadcastQueue } from '../../messaging/pump/broadcast-queue.js';

/** Addressee (16 bytes), kind (1), id (6), the notice's number (4), its length (4), and the part's offset (4). */
const HEADER_BYTES = NODE_ID_BYTES + 19;

/** With the header, a part fits every member's `maxMessageBytes`. */
const PART_BYTES = 1_024 - HEADER_BYTES;

const MAX_INCOMPLETE = 64;
const EVERYONE = '0'.repeat(2 * NODE_ID_BYTES);
const ZONES = [NOTICE_ZONE];

/** Carries unicast messages by gossip: around a cut path, to all members, or in order with gossiped events. */
export class Notices {
  private sent = 0;
  private readonly incomplete = new Map<string, { parts: Uint8Array[]; bytes: number }>();

  /** @param maxBytes the largest notice that is accepted. */
  constructor(
    private readonly self: NodeId,
    private readonly queue: BroadcastQueue,
    private readonly maxBytes: number,
    private readonly onNotice: (carrier: BroadcastEvent, kind: number, id: number, body: Uint8Array) => void,
  ) {}

  /**
   * Copies the body. A notice that the full send queue refuses is lost like a datagram.
   * @param to undefined for all members.
   * @param lane the lane of the send queue whose order it keeps.
   */
  send(to: NodeId | undefined, kind: number, id: number, body: Uint8Array, lane = NOTICE_ZONE): void {
    const header = Buffer.alloc(HEADER_BYTES);
    header.write(to ?? EVERYONE, 'hex');
    header[16] = kind;
    header.writeUIntBE(id, 17, 6);
    this.sent++;
    header.writeUInt32BE(this.sent >>> 0, 23);
    header.writeUInt32BE(body.length, 27);
    // In the lane of events, a notice is a fence or a preamble.
    const isKept = lane !== NOTICE_ZONE || kind === Kind.preamble;
    for (let offset = 0; offset < body.length; offset += PART_BYTES) {
      header.writeUInt32BE(offset, 31);
      const part = Buffer.concat([header, body.subarray(offset, offset + PART_BYTES)]);
      this.queue.notify(part, ZONES, lane || undefined, isKept);
    }
  }

  /** Call before gossiping an event in a lane of the send queue. */
  sendPreambles(preambles: Preambles, lane = NOTICE_ZONE): void {
    // The queue will refuse the event too. Its preambles are taken only once, so they wait for the next attempt.
    if (this.queue.isFull(lane)) return;
    for (const preamble of preambles.takeForGossip(lane)) this.send(undefined, Kind.preamble, 0, preamble, lane);
  }

  receive(carrier: BroadcastEvent): void {
    const { payload, origin } = carrier;
    if (payload.length <= HEADER_BYTES) return;
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.length);
    const to = bytes.toString('hex', 0, NODE_ID_BYTES);
    const length = bytes.readUInt32BE(27);
    if ((to !== this.self && to !== EVERYONE) || length > this.maxBytes) return;
    const key = `${origin.id} ${bytes.readUInt32BE(23)}`;
    const notice = this.incomplete.get(key) ?? { parts: [], bytes: 0 };
    this.incomplete.delete(key);
    if (bytes.readUInt32BE(31) !== notice.bytes) return;
    notice.parts.push(payload.slice(HEADER_BYTES));
    notice.bytes += payload.length - HEADER_BYTES;
    if (notice.bytes >= length) {
      return this.onNotice(carrier, bytes[16]!, bytes.readUIntBE(17, 6), Buffer.concat(notice.parts));
    }
    put(this.incomplete, key, notice, MAX_INCOMPLETE);
  }
}
