import type { GwyhNode } from '../../index.js';
import { encodeMessage } from './messages.js';
import type { Entry } from './packet-index.js';
import { type PacketLog, sizeOf } from './packet-log.js';

/** An answer ends after this much data, so that it neither fills the send queue nor takes long to encode. */
const ANSWER_BYTES = 2 ** 19;

/** Finds the packets whose keys this server has sent to others, which ask for those that they lack. */
export class LentPackets {
  /** The packets that only a session holds, and not the log. Least recently lent first. */
  private readonly byKey = new Map<string, { entry: Entry; bytes: number; lentAt: number }>();
  private bytes = 0;

  constructor(
    private readonly node: GwyhNode,
    private readonly log: PacketLog,
    private readonly maxBytes: number,
  ) {}

  add(entries: readonly Entry[]): void {
    const lentAt = this.node.clock.now();
    for (const entry of entries) {
      if (this.log.get(entry.key)?.bytes) continue;
      const bytes = sizeOf(entry);
      this.delete(entry.key);
      this.byKey.set(entry.key, { entry, bytes, lentAt });
      this.bytes += bytes;
    }
    if (this.bytes > this.maxBytes) this.expire(Infinity);
  }

  /** The packets of the first keys, at least one. Null stands for a packet that is gone. */
  encode(keys: readonly string[]): Uint8Array {
    const packets: (Entry | null)[] = [];
    let bytes = 0;
    for (const key of keys) {
      const own = this.log.get(key);
      const entry = own?.bytes ? own : this.byKey.get(key)?.entry;
      packets.push(entry?.bytes ? { ...entry, rooms: [], except: [] } : null);
      bytes += entry?.bytes?.length ?? 0;
      if (bytes >= ANSWER_BYTES) break;
    }
    return encodeMessage('item', packets, Infinity);
  }

  expire(maxAgeMs: number): void {
    const now = this.node.clock.now();
    for (const [key, { lentAt }] of this.byKey) {
      if (now - lentAt <= maxAgeMs && this.bytes <= this.maxBytes) break;
      this.delete(key);
    }
  }

  private delete(key: string): void {
    this.bytes -= this.byKey.get(key)?.bytes ?? 0;
    this.byKey.delete(key);
  }
}
