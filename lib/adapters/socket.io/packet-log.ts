import type { GwyhNode } from '../../index.js';
import type { MemberId } from './messages.js';
import { type Entry, PacketIndex } from './packet-index.js';

/** No packet is expected to reach one server more than this many ms after another. */
const MAX_LAG_MS = 60_000;

/** Above this number of origins, the silent ones are forgotten. */
const MAX_ORIGINS = 100;

/** Estimated memory of an entry or a session, without its data. */
export const RECORD_BYTES = 500;

/** A full log shrinks to this share of its limit, because each eviction visits every session. */
const KEPT_SHARE = 7 / 8;

/** A version vector: the id of the last operation of each origin. */
export type Vector = Map<string, number>;

interface Slot {
  readonly entry: Entry;
  readonly at: number;
  /** The position of the origin's previous entry, or -1. */
  readonly previous: number;
}

interface Origin {
  lastId: number;
  /** The log lacks the packets up to this id. */
  floor: number;
  position: number;
  at: number;
}

export function covers(vector: Vector, key: string): boolean {
  if (vector.size === 0) return false;
  const [origin, id] = key.split('.');
  return Number(id) <= (vector.get(origin!) ?? 0);
}

/** The recent packets of all namespaces, in the order in which this server delivered them. Other servers have other orders. */
export class PacketLog extends PacketIndex {
  firstUnexpired = 0;
  private readonly slots = new Map<number, Slot>();
  private readonly byKey = new Map<string, Entry>();
  private readonly origins = new Map<string, Origin>();
  private bytes = 0;
  /** Since when `origins` is complete. */
  private startedAt = Infinity;

  constructor(
    private readonly node: GwyhNode,
    private readonly maxBytes: number,
    private readonly beforeEviction: (newStart: number) => void,
  ) {
    super();
  }

  /** For how many ms an origin that is missing from `vector()` has been silent, at least. */
  get silenceMs(): number {
    return Math.max(0, this.node.clock.now() - this.startedAt);
  }

  get(key: string): Entry | undefined {
    return this.byKey.get(key);
  }

  /** The estimated memory for a list of entries, beyond what the log spends on them. */
  costOfKeeping(entries: readonly Entry[]): number {
    return entries.reduce(
      (sum, entry) => sum + (this.get(entry.key) === entry ? 32 : sizeOf(entry) - RECORD_BYTES / 2),
      0,
    );
  }

  isActive(member: MemberId): boolean {
    const origin = this.origins.get(shorten(member));
    return origin !== undefined && !this.isSilent(origin);
  }

  vector(): Vector {
    return new Map(Array.from(this.origins, ([name, { lastId }]) => [name, lastId]));
  }

  /** Call it for every operation, so that a skipped id shows a loss. */
  countOperation(from: MemberId, id: number, idleMs = Infinity): void {
    const [name, at] = [shorten(from), this.node.clock.now()];
    const known = this.origins.get(name);
    const origin = known ?? { lastId: id - 1, floor: id - 1, position: -1, at };
    this.origins.set(name, origin);
    // An unknown origin's previous operation is lost only if it falls into this log's time.
    if (known ? id > known.lastId + 1 : id > 1 && at - idleMs > this.startedAt) this.add({}, from, id - 1);
    this.startedAt = Math.min(this.startedAt, at);
    origin.lastId = Math.max(origin.lastId, id);
    origin.at = at;
  }

  /** Without an id, the entry is local. */
  add(packet: Omit<Entry, 'key'>, from = this.node.id, id?: number): Entry {
    const name = shorten(from);
    const origin = id === undefined ? undefined : this.origins.get(name);
    const entry = { key: `${name}.${id ?? `L${this.end}`}`, origin: origin && name, id, ...packet };
    this.slots.set(this.end, { entry, at: this.node.clock.now(), previous: origin?.position ?? -1 });
    this.byKey.set(entry.key, entry);
    if (origin !== undefined) origin.position = this.end;
    this.push(entry);
    this.bytes += sizeOf(entry);
    if (this.bytes > this.maxBytes) this.evict();
    return entry;
  }

  /** The entries that another server lacked at its vector, in order. Undefined if this log lacks some of them too. */
  beyond(vector: Vector, silenceMs: number): Entry[] | undefined {
    const since = this.node.clock.now() - silenceMs;
    const positions: number[] = [];
    for (const [name, origin] of this.origins) {
      const lastId = vector.get(name);
      if (lastId !== undefined && lastId < origin.floor) return undefined;
      for (let position = origin.position; position >= this.start;) {
        const { entry, at, previous } = this.slots.get(position)!;
        // Otherwise the packet is from before the other server's time.
        if (lastId === undefined ? at < since : entry.id! <= lastId) break;
        positions.push(position);
        position = previous;
      }
    }
    return positions.sort((a, b) => a - b).map(position => this.at(position));
  }

  /** Frees the data of old packets. Their entries stay, as the offsets of clients that have got nothing since. */
  expire(maxAgeMs: number): void {
    const now = this.node.clock.now();
    if (this.node.isReady) this.startedAt = Math.min(this.startedAt, now);
    while (this.firstUnexpired < this.end) {
      const { entry, at } = this.slots.get(this.firstUnexpired)!;
      if (now - at <= maxAgeMs) break;
      this.bytes -= entry.bytes?.length ?? 0;
      entry.bytes = undefined;
      this.firstUnexpired++;
    }
    if (this.origins.size <= MAX_ORIGINS) return;
    for (const [name, origin] of this.origins) {
      if (!this.isSilent(origin)) continue;
      this.origins.delete(name);
      this.startedAt = Math.max(this.startedAt, origin.at + MAX_LAG_MS);
    }
  }

  private isSilent({ at }: Origin): boolean {
    return this.node.clock.now() - at > 2 * MAX_LAG_MS;
  }

  private evict(): void {
    let position = this.start;
    for (; this.bytes > KEPT_SHARE * this.maxBytes; position++) {
      this.bytes -= sizeOf(this.at(position));
      this.slots.delete(position);
    }
    this.beforeEviction(position);
    this.firstUnexpired = Math.max(this.firstUnexpired, position);
    for (const entry of this.removeBefore(position)) {
      this.byKey.delete(entry.key);
      entry.bytes = undefined;
      const origin = this.origins.get(entry.origin!);
      if (origin !== undefined) origin.floor = Math.max(origin.floor, entry.id!);
    }
  }
}

/** Clients get an origin with every packet. */
function shorten(id: MemberId): string {
  return id.slice(0, 10);
}

function sizeOf({ bytes, rooms = [], except = [] }: Entry): number {
  return [...rooms, ...except].reduce(
    (sum, room) => sum + 24 + String(room).length,
    RECORD_BYTES + (bytes?.length ?? 0),
  );
}
