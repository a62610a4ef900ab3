import type { GwyhNode } from '../../index.js';
import type { Entry } from './packet-index.js';
import { sizeOf } from './packet-log.js';

/** Keeps packets by key, within `maxBytes`, until they have not been used for a while. */
export class RecentPackets {
  /** Least recently used first. */
  protected readonly byKey = new Map<string, { entry: Entry; bytes: number; usedAt: number }>();
  private bytes = 0;

  constructor(
    private readonly node: GwyhNode,
    readonly maxBytes: number,
  ) {}

  expire(maxAgeMs: number): void {
    const now = this.node.clock.now();
    for (const { entry, bytes, usedAt } of this.byKey.values()) {
      if (now - usedAt <= maxAgeMs && this.bytes <= this.maxBytes) break;
      this.byKey.delete(entry.key);
      this.bytes -= bytes;
      this.onExpired?.(entry);
    }
  }

  protected onExpired?(entry: Entry): void;

  /** Makes the entry the most recently used, in place of any other with its key. */
  protected keep(entry: Entry): void {
    const bytes = sizeOf(entry);
    this.bytes += bytes - (this.byKey.get(entry.key)?.bytes ?? 0);
    this.byKey.delete(entry.key);
    this.byKey.set(entry.key, { entry, bytes, usedAt: this.node.clock.now() });
    if (this.bytes > this.maxBytes) this.expire(Infinity);
  }
}
