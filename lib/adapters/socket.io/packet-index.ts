import type { Room } from 'socket.io-adapter';
import { PositionSet } from './position-set.js';
import { RoomIndex, roomsOrAll } from './room-index.js';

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

/** A sequence of entries, indexed by key, by room and by excepted room. */
export class PacketIndex {
  /** The position of the first entry. */
  start = 0;
  private readonly entries: Entry[] = [];
  private readonly byKey = new Map<string, Entry>();
  /** Includes the gaps. */
  private readonly packets = new RoomIndex<PositionSet>();
  private readonly removals = new RoomIndex<PositionSet>();
  private readonly exceptions = new RoomIndex<PositionSet>();

  get end(): number {
    return this.start + this.entries.length;
  }

  at(position: number): Entry {
    return this.entries[position - this.start]!;
  }

  get(key: string): Entry | undefined {
    return this.byKey.get(key);
  }

  push(entry: Entry): void {
    const position = this.end;
    this.entries.push(entry);
    this.byKey.set(entry.key, entry);
    const { namespace, rooms, except = [] } = entry;
    const create = (): PositionSet => new PositionSet(position);
    for (const room of roomsOrAll(rooms))
      this.indexFor(entry).getOrInsertComputed(namespace, room, create).add(position);
    for (const room of except) this.exceptions.getOrInsertComputed(namespace, room, create).add(position);
  }

  /** The positions of the gaps, of the packets for the whole namespace, and of those for each room. */
  setsOf(namespace: string, rooms: Iterable<Room>): PositionSet[] {
    const sets = this.packets.getAll(namespace, rooms);
    for (const set of [this.packets.get(namespace, undefined), this.packets.get(undefined, undefined)])
      if (set !== undefined) sets.push(set);
    return sets;
  }

  /** The positions of the packets and removals that except each room. */
  exceptionsOf(namespace: string, rooms: Iterable<Room>): PositionSet[] {
    return this.exceptions.getAll(namespace, rooms);
  }

  /** The positions of the packets and gaps in [from, to) for a client with these rooms, newest first. */
  select(namespace: string, rooms: ReadonlySet<Room>, from: number, to: number): Iterable<number> {
    if (from >= to) return [];
    return PositionSet.select(this.setsOf(namespace, rooms), this.exceptions.getAll(namespace, rooms), from, to);
  }

  /** Like `select()`, for removals, up to the end. */
  selectRemovals(namespace: string, rooms: ReadonlySet<Room>, from: number): Iterable<number> {
    if (from >= this.end) return [];
    const included = this.removals.getAll(namespace, [undefined, ...rooms]);
    return PositionSet.select(included, this.exceptions.getAll(namespace, rooms), from, this.end);
  }

  protected removeBefore(position: number): void {
    const remove = (set: PositionSet): void => set.removeBefore(position);
    for (const entry of this.entries.splice(0, position - this.start)) {
      if (this.byKey.get(entry.key) === entry) this.byKey.delete(entry.key);
      for (const room of roomsOrAll(entry.rooms)) this.indexFor(entry).shrink(entry.namespace, room, remove);
      for (const room of entry.except ?? []) this.exceptions.shrink(entry.namespace, room, remove);
    }
    this.start = position;
  }

  private indexFor(entry: Entry): RoomIndex<PositionSet> {
    return entry.removesBelow === undefined ? this.packets : this.removals;
  }
}
