import type { GwyhNode } from '../../index.js';
import type { Entry } from './packet-index.js';
import { sizeOf } from './packet-log.js';

/** The packets that returning clients missed and this server's log lacks. All those clients share one copy. */
export class FetchedPackets {
  /** Least recently used first. */
  private readonly byKey = new Map<string, { readonly entry: Entry; usedAt: number }>();
  private bytes = 0;

  constructor(
    private readonly node: GwyhNode,
    readonly maxBytes: number,
  ) {}

  holds(entry: Entry): boolean {
    return this.byKey.get(entry.key)?.entry === entry;
  }

  use(key: string): Entry | undefined {
    const item = this.byKey.get(key);
    if (item === undefined) return undefined;
    item.usedAt = this.node.clock.now();
    this.byKey.delete(key);
    this.byKey.set(key, item);
    return item.entry;
  }

  add(entry: Entry): void {
    if (this.use(entry.key) !== undefined) return;
    this.byKey.set(entry.key, { entry, usedAt: this.node.clock.now() });
    this.bytes += sizeOf(entry);
    if (this.bytes > this.maxBytes) this.expire(Infinity);
  }

  /** Also frees the data, because histories keep their entries. */
  expire(maxAgeMs: number): void {
    const now = this.node.clock.now();
    for (const { entry, usedAt } of this.byKey.values()) {
      if (now - usedAt <= maxAgeMs && this.bytes <= this.maxBytes) break;
      this.byKey.delete(entry.key);
      this.bytes -= sizeOf(entry);
      entry.bytes = undefined;
    }
  }
}
