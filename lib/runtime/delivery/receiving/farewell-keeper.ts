import { type NodeId, Timer } from '../../../engine/index.js';
import { Kind } from '../../messaging/messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { decodeOrigin, encodeOrigin, encodePart, type KeptPart } from '../messages/farewell-messages.js';

/** Max size of all kept farewells together. Beyond it, the oldest is dropped. */
const MAX_BYTES = 8_388_608;

/** Estimated memory of a part besides its body. */
const PART_OVERHEAD_BYTES = 256;

interface KeptFarewell {
  readonly at: number;
  readonly parts: KeptPart[];
  bytes: number;
  isComplete: boolean;
}

/** Keeps the farewells of closing emitters for as long as gossip would, and sends them to the members that ask. */
export class FarewellKeeper {
  /** By emitter, oldest first. */
  private readonly farewells = new Map<NodeId, KeptFarewell>();
  private bytes = 0;
  private readonly timer = new Timer(now => this.expire(now));

  constructor(private readonly parts: Pick<DeliveryParts, 'engine' | 'messenger' | 'scheduler' | 'settings'>) {
    parts.messenger.on([Kind.farewellRequest], ({ from, body }) => this.send(from, decodeOrigin(body)));
  }

  add(part: KeptPart, now: number): void {
    const { farewells } = this;
    const farewell = farewells.getOrInsert(part.origin, { at: now, parts: [], bytes: 0, isComplete: false });
    const bytes = part.body.length + PART_OVERHEAD_BYTES;
    farewell.parts.push(part);
    farewell.bytes += bytes;
    this.bytes += bytes;
    this.expire(now);
  }

  /** @param count how many parts the emitter has sent. */
  complete(origin: NodeId, count: number): void {
    const farewell = this.farewells.get(origin);
    if (farewell?.parts.length === count) farewell.isComplete = true;
  }

  /** Without the whole farewell it stays silent, and the member asks another keeper. */
  private send(to: NodeId, origin: NodeId | undefined): void {
    const { engine, messenger, scheduler } = this.parts;
    if (origin === undefined) return engine.counters.drop('malformed');
    const farewell = this.farewells.get(origin);
    if (!farewell?.isComplete || messenger.isCrowded(to, farewell.bytes, farewell.bytes)) return;
    const keptMs = scheduler.now() - farewell.at;
    for (const part of farewell.parts)
      messenger.send(to, Kind.farewellPart, part.id, encodePart(origin, part, keptMs), 0);
    messenger.send(to, Kind.farewellEnd, farewell.parts.length, encodeOrigin(origin), 0);
  }

  private expire(now: number): void {
    const { scheduler, settings } = this.parts;
    for (const [origin, { at, bytes }] of this.farewells) {
      const expiresAt = at + settings.repairCache.maxAgeMs;
      if (now < expiresAt && this.bytes <= MAX_BYTES) return scheduler.at(this.timer, expiresAt);
      this.farewells.delete(origin);
      this.bytes -= bytes;
    }
  }
}
