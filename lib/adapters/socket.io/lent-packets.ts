import type { GwyhNode } from '../../index.js';
import { encodeMessage } from './messages.js';
import type { Entry } from './packet-index.js';
import type { PacketLog } from './packet-log.js';
import { RecentPackets } from './recent-packets.js';

/** An answer ends after this much data, so that it neither fills the send queue nor takes long to encode. */
const ANSWER_BYTES = 2 ** 19;

/** Finds the packets whose keys this server has sent to others, which ask for those that they lack. */
export class LentPackets extends RecentPackets {
  constructor(
    node: GwyhNode,
    private readonly log: PacketLog,
    maxBytes: number,
  ) {
    super(node, maxBytes);
  }

  /** Keeps the packets that only a session holds, and not the log. */
  add(entries: readonly Entry[]): void {
    for (const entry of entries) if (!this.log.get(entry.key)?.bytes) this.keep(entry);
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
}
