import type { Room } from 'socket.io-adapter';

/** A packet, a gap or a removal. A client that missed a packet without `bytes` cannot recover. */
export interface Entry {
  /** The offset that clients get. For a packet that was sent to all servers, it is the same on each. */
  readonly key: string;
  /** Set unless only this server has the entry. */
  readonly origin?: string;
  readonly id?: number;
  /** A gap has none, and selects every client. */
  readonly namespace?: string;
  readonly rooms?: Room[];
  readonly except?: Room[];
  /** Set on a removal, which ends the stored sessions that it selects if their generation is below this. */
  readonly removesBelow?: number;
  bytes?: Uint8Array;
}

/** A sequence of entries, indexed by room. */
export class PacketIndex {
  /** The position of the first entry. */
  start = 0;
  private readonly entries: Entry[] = [];
  /** Ascending positions, by namespace and room. Undefined stands for all. */
  private readonly lists = new Map<string | undefined, Map<Room | undefined, number[]>>();

  get end(): number {
    return this.start + this.entries.length;
  }

  at(position: number): Entry {
    return this.entries[position - this.start]!;
  }

  push(entry: Entry): void {
    const position = this.end;
    this.entries.push(entry);
    if (entry.removesBelow !== undefined) return;
    const byRoom = this.lists.get(entry.namespace) ?? new Map<Room | undefined, number[]>();
    this.lists.set(entry.namespace, byRoom);
    for (const room of entry.rooms?.length ? entry.rooms : [undefined])
      if (!byRoom.get(room)?.push(position)) byRoom.set(room, [position]);
  }

  /** The positions of the gaps, of the packets for the whole namespace, and of those for each room. */
  listsOf(namespace: string, rooms: Iterable<Room>): number[][] {
    const lists = [undefined, ...rooms].map(room => this.lists.get(namespace)?.get(room));
    return [this.lists.get(undefined)?.get(undefined), ...lists].filter(list => list !== undefined);
  }

  /** The entries in [from, to) for a client with these rooms, newest first. Does not visit those of other rooms. */
  *select(namespace: string, rooms: ReadonlySet<Room>, from: number, to: number): Generator<Entry> {
    const lists = from < to ? this.listsOf(namespace, rooms) : [];
    for (;;) {
      to = lists.reduce((newest, list) => Math.max(newest, list[countBelow(list, to) - 1] ?? -1), -1);
      if (to < from) return;
      if (!this.at(to).except?.some(room => rooms.has(room))) yield this.at(to);
    }
  }

  protected removeBefore(position: number): Entry[] {
    for (const [namespace, byRoom] of this.lists) {
      for (const [room, list] of byRoom) {
        if (list.at(-1)! < position) byRoom.delete(room);
        else if (list[0]! < position) list.splice(0, countBelow(list, position));
      }
      if (byRoom.size === 0) this.lists.delete(namespace);
    }
    const removed = this.entries.splice(0, position - this.start);
    this.start = position;
    return removed;
  }
}

export function countBelow(ascending: readonly number[], limit: number): number {
  let low = 0;
  for (let high = ascending.length; low < high;) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! < limit) low = middle + 1;
    else high = middle;
  }
  return low;
}
