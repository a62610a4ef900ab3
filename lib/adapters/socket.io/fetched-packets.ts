import type { Entry } from './packet-index.js';
import { RecentPackets } from './recent-packets.js';

/** The packets that returning clients missed and this server's log lacks. All those clients share one copy. */
export class FetchedPackets extends RecentPackets {
  holds(entry: Entry): boolean {
    return this.byKey.get(entry.key)?.entry === entry;
  }

  use(key: string): Entry | undefined {
    const entry = this.byKey.get(key)?.entry;
    if (entry !== undefined) this.keep(entry);
    return entry;
  }

  add(entry: Entry): void {
    if (this.use(entry.key) === undefined) this.keep(entry);
  }

  /** Frees the data, because histories keep their entries. */
  protected override onExpired(entry: Entry): void {
    entry.bytes = undefined;
  }
}
