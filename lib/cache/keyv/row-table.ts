import { ExpiringTable, releaseTime } from '../base/expiring-table.js';
import { asTombstone, compareVersions, isLive, type Row, VersionClock } from './row.js';

/** Roughly the memory of a row without its key and value. */
const ROW_BYTES = 900;

/** A change is remembered for this long, and for the longer time while a replica may lack it, ms. */
const MIN_MEMORY_MS = 60_000;
export const MAX_MEMORY_MS = 3_600_000;

/** `releaseAt` is on the wall clock. */
type HeldRow = Row & { readonly releaseAt: number; readonly bytes: number };

export interface TableHost {
  readonly node: { readonly isClosed: boolean; readonly clock: { now(): number } };
  readonly counters: { invalidated: number };
  /** Whether a replica may be running that does not get this one's changes. */
  isApart(): boolean;
  onReleased(row: Row): void;
  onEvicted(row: Row): void;
}

/** One priority of rows. It evicts nothing by itself. */
class Shelf extends ExpiringTable<HeldRow> {
  constructor(
    private readonly host: TableHost,
    private readonly onExpired: (row: Row) => void,
  ) {
    const onDropped = (_id: string, row: Row): void => {
      host.counters.invalidated += Number(isLive(row));
    };
    super({ maxEntries: Infinity, maxBytes: Infinity, node: host.node, now: () => Date.now(), onDropped });
  }

  protected override expire(id: string): void {
    this.onExpired(this.peek(id)!);
  }

  /** By namespace, the oldest first. Copying the ids of a large store would block the event loop. */
  *list(): Generator<Row> {
    for (const ids of Array.from(this.ids('tag'), tag => this.byTag.idsOf(tag))) {
      for (const id of ids.values().take(ids.size)) {
        const row = this.peek(id);
        if (row !== undefined) yield row;
      }
    }
  }

  protected override unindex(id: string, row: HeldRow): void {
    super.unindex(id, row);
    this.host.onReleased(row);
  }
}

export function sizeOf({ id, key = '', value }: Pick<Row, 'id' | 'key' | 'value'>): number {
  return ROW_BYTES + id.length + key.length + (value?.bytes ?? 0);
}

/** One replica's rows. Replicas that have merged the same rows hold the same, in whichever order they came. */
export class RowTable {
  readonly clock = new VersionClock();
  /** The sums of the limits of the node's stores. */
  maxEntries = 0;
  maxBytes = 0;
  evictions = 0;
  /** The highest stamp of the rows that this replica, or one that it has met, has forgotten. */
  floor = 0;
  /** Evicted in the order of its writes, so that all replicas lose the same. */
  private readonly state: Shelf;
  /** Loaded values. They go first, the least recently used before the others. */
  private readonly expendable: Shelf;
  /** They share the room that state leaves with loaded values, which must not bring a deleted key back. */
  private readonly tombstones: Shelf;
  private readonly shelves: readonly Shelf[];
  private readonly clears = new Map<string, Row>();

  constructor(private readonly host: TableHost) {
    this.state = new Shelf(host, row => this.expire(row));
    this.expendable = new Shelf(host, row => this.expire(row));
    this.tombstones = new Shelf(host, row => this.expire(row));
    this.shelves = [this.tombstones, this.expendable, this.state];
  }

  get size(): number {
    return this.state.size + this.expendable.size;
  }

  get bytes(): number {
    return this.state.bytes + this.expendable.bytes + this.tombstones.bytes;
  }

  /** Also marks the row as recently used. */
  get(id: string): Row | undefined {
    return this.state.peek(id) ?? this.expendable.get(id) ?? this.tombstones.peek(id);
  }

  peek(id: string): HeldRow | undefined {
    return this.state.peek(id) ?? this.expendable.peek(id) ?? this.tombstones.peek(id);
  }

  /** Whether the key has a value that only other replicas hold. With `wanted`, any value from that version on will do. */
  lacksValue(id: string, wanted?: Row): boolean {
    const row = this.peek(id);
    if (wanted && row?.replaced?.value && compareVersions(row.replaced, wanted) >= 0) return false;
    return row !== undefined && row.value === undefined && isLive(row);
  }

  hasTag(tag: string): boolean {
    return this.shelves.some(shelf => shelf.hasTag(tag));
  }

  /** The stamp for a fill: that of the key's last write, or a higher one that is as good. */
  lastStamp(id: string, tag: string, floor: number): number {
    return Math.max(this.peek(id)?.stamp ?? 0, this.clears.get(tag)?.stamp ?? 0, floor);
  }

  /** Returns false if the table has the same or something newer. */
  merge(row: Row): boolean {
    this.clock.observe(Math.max(row.stamp, row.turn));
    const clear = this.clears.get(row.tags[0]);
    if (clear !== undefined && row.stamp < clear.stamp) return false;
    if (row.kind === 'cleared') return this.clear(row);
    const held = this.peek(row.id);
    const order = held === undefined ? 1 : compareVersions(row, held);
    const addsValue = held?.value === undefined && (row.value !== undefined || held?.kind !== 'deleted');
    if (order < 0 || (order === 0 && !addsValue)) return false;
    if (row.kind === 'deleted' && held !== undefined && isLive(held)) this.host.counters.invalidated++;
    this.put(row);
    this.makeRoom();
    return true;
  }

  /** Drops a loaded value from this replica only. Its version stays. */
  unload(row: Row): void {
    this.host.counters.invalidated++;
    this.put(asTombstone(row));
  }

  forget({ id, stamp }: Pick<Row, 'id' | 'stamp'>): void {
    this.floor = Math.max(this.floor, stamp);
    for (const shelf of this.shelves) shelf.delete(id);
  }

  /** The caller may pause. A row that changes meanwhile may be left out. */
  *rows(): Generator<Row> {
    yield* this.clears.values();
    for (const shelf of this.shelves) yield* shelf.list();
  }

  loadedBefore(sequence: number): Row[] {
    return [...this.expendable.list()].filter(({ since }) => since.sequence < sequence);
  }

  liveRows(tag: string): Row[] {
    const shelves = [this.state, this.expendable];
    return shelves.flatMap(shelf => shelf.idsWithTag(tag).map(id => shelf.peek(id)!)).filter(isLive);
  }

  private put(row: Row): void {
    const now = Date.now();
    const shelf = row.kind === 'state' ? this.state : row.kind === 'loaded' ? this.expendable : this.tombstones;
    for (const other of this.shelves) if (other !== shelf) other.delete(row.id);
    const releaseAt = releaseTime(now, row.kind === 'deleted' ? now + MIN_MEMORY_MS : row.expiresAt);
    shelf.set(row.id, { ...row, releaseAt, bytes: sizeOf(row) });
  }

  /** A tombstone stays for as long as a replica could bring an older value back. */
  private expire(row: Row): void {
    const ageMs = this.host.node.clock.now() - row.since.at;
    if (ageMs < (this.host.isApart() ? MAX_MEMORY_MS : MIN_MEMORY_MS)) this.put(asTombstone(row));
    else this.forget(row);
  }

  private clear(clear: Row): boolean {
    if (clear.stamp === this.clears.get(clear.id)?.stamp) return false;
    this.clears.set(clear.id, clear);
    for (const shelf of this.shelves) {
      const mayHaveNewer = this.clock.last > clear.stamp;
      const rows = mayHaveNewer ? shelf.idsWithTag(clear.id).map(id => shelf.peek(id)!) : [];
      shelf.dropTags([clear.id]);
      for (const row of rows) if (row.stamp >= clear.stamp) shelf.set(row.id, row);
    }
    return true;
  }

  private makeRoom(): void {
    const isFull = (): boolean => this.size > this.maxEntries || this.bytes > this.maxBytes;
    for (const shelf of this.shelves) if (isFull()) shelf.releaseDropped(Infinity);
    while (isFull()) {
      const shelf = this.nextToShrink();
      const [id] = shelf.oldestIds();
      const row = shelf.peek(id!)!;
      const hasReplacedWrite = row.loadFormat !== undefined && row.stamp > (this.clears.get(row.tags[0])?.stamp ?? 0);
      if (shelf === this.expendable && hasReplacedWrite) this.expire(row);
      else this.forget(row);
      if (!isLive(row)) continue;
      this.evictions++;
      this.host.onEvicted(row);
    }
  }

  private nextToShrink(): Shelf {
    const { state, expendable, tombstones } = this;
    // A tombstone takes memory, but is no entry.
    if (this.bytes > this.maxBytes && tombstones.bytes > expendable.bytes) return tombstones;
    return expendable.size > 0 ? expendable : state;
  }
}
