import type { Room } from 'socket.io-adapter';
import type { GwyhNode } from '../../index.js';
import { countLeading } from '../../runtime/internal.js';
import { type LastOperation, type MemberId, originOf } from './messages.js';
import { type Entry, PacketIndex } from './packet-index.js';
import { countBelow } from './position-set.js';

/** No packet is expected to reach one server more than this many ms after another. */
export const MAX_LAG_MS = 60_000;

/** Above this number of origins, the silent ones are forgotten. */
const MAX_ORIGINS = 100;

/** Estimated memory of an entry or a session, without its data. */
export const RECORD_BYTES = 500;

/** A full log evicts this share of its limit at once, up to a maximum, because a sweep of all histories follows. */
const EVICTED_SHARE = 1 / 8;
const MAX_EVICTED_BYTES = 4 * 2 ** 20;

/** How many rooms and room changes a sweep visits for each new entry, plus one for each `RECORD_BYTES` of its size. */
const SWEEP_STEP = 256;

/** How many swept entries leave the index with each new entry. */
const REMOVAL_STEP = 1_000;

/** A version vector: the id of the last operation of each origin. */
export type Vector = Map<string, number>;

/** Makes the histories independent of the log before a position, one at a time. Yields the cost of each. */
export type Sweep = Iterator<number>;

/** The entries that another server lacked. None is before `from`. */
export interface Lag {
  readonly from: number;
  includes(position: number): boolean;
}

interface Origin {
  lastId: number;
  /** The log lacks the packets up to this id. */
  floor: number;
  /** The positions of the origin's entries that are not evicted, ascending. */
  readonly positions: number[];
  at: number;
}

export function covers(vector: Vector, key: string): boolean {
  if (vector.size === 0) return false;
  const dot = key.indexOf('.');
  return Number(key.slice(dot + 1)) <= (vector.get(key.slice(0, dot)) ?? 0);
}

/** The recent packets of all namespaces, in the order in which this server delivered them. Other servers have other orders. */
export class PacketLog extends PacketIndex {
  firstUnexpired = 0;
  /** The entries before this are evicted. They stay in the index, without their data, until a sweep has passed them. */
  firstKept = 0;
  /** No history needs the entries before this. */
  private firstUnswept = 0;
  private sweep: { readonly position: number; readonly steps: Sweep } | undefined;
  /** When each entry was added, from `start` on. */
  private readonly times: number[] = [];
  private readonly origins = new Map<string, Origin>();
  private bytes = 0;
  /** Since when `origins` is complete. */
  private startedAt = Infinity;
  private hasForgottenOrigins = false;

  constructor(
    private readonly node: GwyhNode,
    private readonly maxBytes: number,
    private readonly startSweep: (position: number) => Sweep,
    /** Gets each new origin, with the id and time of its last operation before this log's first. */
    private readonly onNewOrigin: (name: string, floor: number, sentAt: number) => void,
  ) {
    super();
  }

  /** For how many ms an origin that is missing from `vector()` has been silent, at least. */
  get silenceMs(): number {
    return Math.max(0, this.node.clock.now() - this.startedAt);
  }

  isActive(member: MemberId): boolean {
    const origin = this.origins.get(originOf(member));
    return origin !== undefined && !this.isSilent(origin);
  }

  hasOrigin(name: string): boolean {
    return this.origins.has(name);
  }

  /** The last operation of each origin whose operations may still be on their way to some server. */
  lastOperations(): LastOperation[] {
    const now = this.node.clock.now();
    const all = Array.from(this.origins, ([origin, { lastId, at }]) => ({ origin, id: lastId, ageMs: now - at }));
    return all.filter(({ ageMs }) => ageMs <= MAX_LAG_MS);
  }

  vector(): Vector {
    return new Map(Array.from(this.origins, ([name, { lastId }]) => [name, lastId]));
  }

  /** Call it for every operation, so that a skipped id shows a loss. */
  countOperation(from: MemberId, id: number, idleMs = Infinity): void {
    const [name, at] = [originOf(from), this.node.clock.now()];
    const known = this.origins.get(name);
    const origin = known ?? { lastId: id - 1, floor: id - 1, positions: [], at };
    this.origins.set(name, origin);
    // An unknown origin's previous operation is lost only if it falls into this log's time.
    if (known ? id > known.lastId + 1 : id > 1 && at - idleMs > this.startedAt) this.add({}, from, id - 1);
    this.startedAt = Math.min(this.startedAt, at);
    origin.lastId = Math.max(origin.lastId, id);
    origin.at = at;
    if (!known && !this.hasForgottenOrigins) this.onNewOrigin(name, id - 1, at - idleMs);
  }

  /** Without an id, the entry is local. */
  add(packet: Omit<Entry, 'key'>, from = this.node.id, id?: number): Entry {
    const name = originOf(from);
    const origin = id === undefined ? undefined : this.origins.get(name);
    const entry = { key: `${name}.${id ?? `L${this.end}`}`, origin: origin && name, id, ...packet };
    const size = sizeOf(entry);
    origin?.positions.push(this.end);
    this.times.push(this.node.clock.now());
    this.push(entry);
    this.bytes += size;
    if (this.bytes > this.maxBytes) this.evict();
    if (this.firstUnswept < this.firstKept) this.continueSweep(SWEEP_STEP + size / RECORD_BYTES);
    if (this.start < this.firstUnswept) this.removeSwept();
    return entry;
  }

  /** What another server lacked at its vector. Undefined if this log lacks some of that too. */
  beyond(vector: Vector, silenceMs: number): Lag | undefined {
    const since = this.node.clock.now() - silenceMs;
    const firstOf = new Map<string | undefined, number>();
    let from = this.end;
    for (const [name, { floor, positions }] of this.origins) {
      const lastId = vector.get(name);
      if (lastId !== undefined && lastId < floor) return undefined;
      // Without an id, the older packets are from before the other server's time.
      const had = countLeading(positions, position =>
        lastId === undefined ? this.timeOf(position) < since : this.at(position).id! <= lastId,
      );
      const first = positions[had] ?? Infinity;
      firstOf.set(name, first);
      from = Math.min(from, first);
    }
    return { from, includes: position => position >= (firstOf.get(this.at(position).origin) ?? Infinity) };
  }

  /** Frees the data of old packets. Their entries stay, as the offsets of clients that have got nothing since. */
  expire(maxAgeMs: number): void {
    const now = this.node.clock.now();
    if (this.node.isReady) this.startedAt = Math.min(this.startedAt, now);
    while (this.firstUnexpired < this.end) {
      if (now - this.timeOf(this.firstUnexpired) <= maxAgeMs) break;
      const entry = this.at(this.firstUnexpired);
      this.bytes -= entry.bytes?.length ?? 0;
      entry.bytes = undefined;
      this.firstUnexpired++;
    }
    if (this.origins.size <= MAX_ORIGINS) return;
    for (const [name, origin] of this.origins) {
      if (!this.isSilent(origin)) continue;
      this.origins.delete(name);
      this.hasForgottenOrigins = true;
      this.startedAt = Math.max(this.startedAt, origin.at + MAX_LAG_MS);
    }
  }

  private isSilent({ at }: Origin): boolean {
    return this.node.clock.now() - at > 2 * MAX_LAG_MS;
  }

  private timeOf(position: number): number {
    return this.times[position - this.start]!;
  }

  private evict(): void {
    const keptBytes = this.maxBytes - Math.min(EVICTED_SHARE * this.maxBytes, MAX_EVICTED_BYTES);
    for (; this.bytes > keptBytes; this.firstKept++) {
      const entry = this.at(this.firstKept);
      this.bytes -= sizeOf(entry);
      entry.bytes = undefined;
      const origin = this.origins.get(entry.origin!);
      if (origin !== undefined) origin.floor = Math.max(origin.floor, entry.id!);
    }
    this.firstUnexpired = Math.max(this.firstUnexpired, this.firstKept);
    for (const { positions } of this.origins.values()) positions.splice(0, countBelow(positions, this.firstKept));
  }

  private continueSweep(budget: number): void {
    const { position, steps } = (this.sweep ??= { position: this.firstKept, steps: this.startSweep(this.firstKept) });
    for (let step = steps.next(); !step.done; step = steps.next()) {
      budget -= step.value;
      if (budget <= 0) return;
    }
    this.sweep = undefined;
    this.firstUnswept = position;
  }

  private removeSwept(): void {
    const position = Math.min(this.firstUnswept, this.start + REMOVAL_STEP);
    this.times.splice(0, position - this.start);
    this.removeBefore(position);
  }
}

/** The estimated memory of an entry. */
export function sizeOf({ bytes, rooms, except }: Entry): number {
  return RECORD_BYTES + (bytes?.length ?? 0) + sizeOfRooms(rooms) + sizeOfRooms(except);
}

function sizeOfRooms(rooms: readonly Room[] = []): number {
  return rooms.reduce((sum, room) => sum + 24 + String(room).length, 0);
}
