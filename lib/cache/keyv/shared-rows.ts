import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { type KeyvSettings, maxRemembered } from '../base/cache-options.js';
import { createCounters, type GwyhCacheStats, statsOf } from '../base/cache-stats.js';
import { type Invalidation, type MemberId, nameOf, outerPathOf, quoteKey } from '../base/invalidation.js';
import { momentOf } from '../base/moment.js';
import { parseId } from '../base/cache-name.js';
import { BusClient } from '../bus/bus-client.js';
import type { FlushReason } from '../bus/flush-log.js';
import type { EntryFacts, Subscriber } from '../bus/subscriber.js';
import { isForeign, ownFormat } from '../values/deserialize.js';
import { beginFlow, Misses } from './misses.js';
import { type ChangeKind, RecentChanges } from './recent-changes.js';
import { REQUEST_TIMEOUT_MS, type Rows } from './replica-set.js';
import { Replication } from './replication.js';
import { RowTable } from './row-table.js';
import { asTombstone, compareVersions, isLive, type Row, type Version } from './row.js';
import { digestOfValue, StoredValues } from './stored-values.js';

/** How long a replica remembers that a value is on its way, if it never comes, ms. */
const ANNOUNCED_MS = 12 * REQUEST_TIMEOUT_MS;

const OTHER_RUNTIME = 'GwyhKeyvStore cannot share set() values between Bun and Node.js. Use one runtime.';

const byNode = new WeakMap<object, SharedRows>();

/** The rows of all Keyv stores of a node. Only loaded values are ever dropped for a doubt. */
export class SharedRows implements Subscriber, Rows {
  readonly topic = 'keyv';
  readonly table: RowTable;
  readonly values: StoredValues;
  readonly misses: Misses;
  readonly changes: RecentChanges;
  readonly replication: Replication;
  readonly client: BusClient;
  readonly counters = createCounters();
  /** The paths of the namespaces that the stores have used. */
  readonly paths = new Set<string>();

  /** Adds a store's limits and classes. The other settings are those of the node's first store. */
  static join(node: GwyhNode, settings: KeyvSettings): SharedRows {
    const shared = byNode.getOrInsertComputed(cacheInternalsOf(node), () => new SharedRows(node, settings));
    shared.table.maxEntries += settings.maxEntries;
    shared.table.maxBytes += settings.maxBytes;
    shared.values.list(settings.classes);
    return shared;
  }

  private constructor(
    private readonly node: GwyhNode,
    settings: KeyvSettings,
  ) {
    this.table = new RowTable({
      node,
      counters: this.counters,
      isApart: () => this.replication.isApart,
      onReleased: ({ value }) => this.values.release(value),
      onEvicted: row => this.noteEviction(row),
    });
    this.values = new StoredValues(node.maxMessageBytes, settings.maxBytes);
    this.misses = new Misses(node.clock, this.table, settings.maxLoadMs);
    this.changes = new RecentChanges(node.clock, maxRemembered(settings));
    this.client = new BusClient(node, settings, this);
    this.replication = new Replication(node, this, settings.logger);
    cacheInternalsOf(node).encloseHandlers?.(beginFlow);
  }

  /** The live row of a key, if the state of the cluster allows it. It may lack its value, or be hidden by a gap. */
  find(id: string, how: 'get' | 'peek' = 'get'): Row | undefined {
    this.client.flushIfThawed();
    const row = this.table[how](id);
    return row !== undefined && this.isServable(row) ? row : undefined;
  }

  isHidden(row: Row, readSequence?: number): boolean {
    return row.kind === 'loaded' && this.client.freshness.hides(row.since, readSequence);
  }

  /** A version that follows all that this replica has seen. */
  nextVersion(): Version {
    return { stamp: this.table.clock.tick(), turn: 0, writer: this.node.id };
  }

  tombstone(id: string, tag: string, version = this.nextVersion()): Row {
    const kind = id === tag ? 'cleared' : 'deleted';
    return { id, tags: [tag], kind, ...version, since: momentOf(this.node.clock), expiresAt: 0 };
  }

  /** Applies a change of this replica. Unless it is a load, resolves when the others have it. */
  write(row: Row): Promise<unknown> | undefined {
    if (!this.merge(row, 'here')) return undefined;
    const offered = this.offer(row);
    return offered && this.replication.replicas.send(offered);
  }

  receive(row: Row): void {
    const held = this.table.peek(row.id);
    // Each runtime keeps its own loads. A higher stamp still tells of a write that this replica has missed.
    const isForeignLoad = row.loadFormat !== undefined && row.loadFormat !== ownFormat();
    if (isForeignLoad && (held === undefined || row.stamp <= held.stamp)) return this.table.clock.observe(row.turn);
    // A fetched value is as old as the row that has announced it.
    const since = held?.kind === row.kind && compareVersions(row, held) === 0 ? held.since : row.since;
    const isStale = row.kind === 'loaded' && this.changes.isChangedByService(row.id, row.tags[0], row.since.at);
    if (isStale || isForeignLoad) return void this.merge(asTombstone(row), 'replica');
    const isLacking = row.kind === 'state' && row.value === undefined;
    const replaced = isLacking && held?.kind === 'state' ? (held.replaced ?? held) : undefined;
    const merged = { ...row, value: this.readableValue(row, held), since, replaced };
    // The values of a key that changes all the time may each arrive after the next announcement.
    const isOvertaken = held?.replaced && compareVersions(row, held.replaced) >= 0 && compareVersions(row, held) < 0;
    if (row.kind === 'state' && !isLacking && isOvertaken) this.table.merge({ ...held, replaced: merged });
    else if (this.merge(merged, 'replica') && isLacking) this.replication.expectValue(row.id);
  }

  offer(row: Row): Row | undefined {
    if (row.kind === 'cleared') return row;
    // The others keep their own loads of a value that cannot travel.
    if (row.value?.snapshot !== undefined && row.kind === 'loaded' && row.turn > 0) return undefined;
    const isDoubted = row.kind === 'loaded' && (this.isHidden(row) || this.client.crashes.isExposed(row));
    const mayTravel = row.value?.snapshot === undefined && !isDoubted && this.isServable(row);
    return mayTravel ? row : asTombstone(row);
  }

  apply(invalidation: Invalidation, from?: MemberId): void {
    const { kind, id, source } = invalidation;
    // It stands for invalidations that could not be sent.
    if (kind === 'all') return void this.dropLoaded();
    if (source?.[0] === this.replication.replicas.service) return this.announce(invalidation, from!);
    // Release 0.16.0 sends no stamp.
    const stamp = source?.[1] ?? this.table.clock.tick();
    this.table.clock.observe(stamp);
    if (kind === 'key') return this.applyToKey(invalidation, stamp);
    this.changes.record(id, 'deletion', 'service');
    if (!this.table.hasTag(id)) return this.table.forget({ id, stamp });
    void this.write(this.tombstone(id, id, { stamp, turn: 0, writer: from! }));
    for (const row of this.table.liveRows(id)) this.remove(row, stamp);
  }

  flush(reason: FlushReason, before?: number): void {
    this.counters.flushes++;
    this.client.recordFlush(reason, this.dropLoaded(before));
    // The monotonic clock stands still while a machine is suspended, so only the freeze detector notices that.
    if (reason === 'freeze') this.replication.catchUpAfter(0);
  }

  uses(path: string): boolean {
    return this.paths.has(path) || this.table.hasTag(path);
  }

  stats(): GwyhCacheStats {
    return statsOf(this.table, this.counters, this.client, this.table.maxBytes);
  }

  inspect(id: string): EntryFacts | undefined {
    const row = this.find(id, 'peek');
    return row?.value && { since: row.since, expiresInMs: row.expiresAt - Date.now(), tags: [], keysRead: [] };
  }

  ids(kind: 'key' | 'tag'): Iterable<string> {
    return kind === 'key' ? this.table.rows().flatMap(row => (isLive(row) ? [row.id] : [])) : [];
  }

  keysWithTag(tag: string): string[] {
    this.client.flushIfThawed();
    const rows = this.table.liveRows(tag).filter(row => this.isServable(row));
    return rows.flatMap(({ id, key }) => key ?? nameOf(tag, id) ?? []);
  }

  /** An equal value from another runtime leaves the one that is here, or their fills would keep evicting each other. */
  private readableValue({ value, digest }: Row, held: Row | undefined): Row['value'] {
    if (value?.body === undefined || !isForeign(value.body)) return value;
    this.client.warn('GWYH_KEYV_VALUE_NOT_SHARED', OTHER_RUNTIME);
    const earlier = held?.replaced ?? held;
    return digest !== undefined && digest === earlier?.digest ? (earlier.value ?? value) : value;
  }

  private isServable(row: Row): boolean {
    if (!isLive(row)) return false;
    return row.kind === 'state' || (this.node.clock.now() < (row.recheckAt ?? Infinity) && this.client.trusts(row));
  }

  private merge(row: Row, from: 'here' | 'replica'): boolean {
    const held = this.table.peek(row.id);
    const isNews = held === undefined || compareVersions(row, held) > 0;
    if (!this.table.merge(row)) return false;
    const kind = changeKindOf(row);
    if (isNews && kind !== undefined) this.changes.record(row.id, kind, from, held?.digest);
    return true;
  }

  /** Notes a replica's invalidation, which can arrive before its row. A read then fetches the value. */
  private announce({ kind, id, digest, source }: Invalidation, writer: MemberId): void {
    const [, stamp, turn] = source!;
    const held = this.table.peek(id);
    const version = { stamp, turn, writer };
    const tag = kind === 'tag' ? id : (held?.tags[0] ?? outerPathOf({ kind, id }));
    if (stamp + turn === 0 || tag === undefined || (held !== undefined && compareVersions(version, held) <= 0)) return;
    const row = this.tombstone(id, tag, version);
    if (digest === undefined) return this.receive(row);
    this.receive({ ...row, kind: 'state', holder: writer, expiresAt: Date.now() + ANNOUNCED_MS });
  }

  /** Release 0.16.0 does not name its service, so its `set()` may be that of a replica, and evicts state too. */
  private applyToKey({ id, digest, source }: Invalidation, stamp: number): void {
    const row = this.table.peek(id);
    if (digest !== undefined && row !== undefined && isLive(row) && digest === this.digestOf(row)) return;
    this.changes.record(id, digest === undefined ? 'deletion' : 'update', 'service', row?.digest);
    if (row === undefined || !isLive(row)) return;
    if (row.kind === 'loaded' || digest === undefined || source === undefined) this.remove(row, stamp);
  }

  /**
   * Applies another service's deletion, which may arrive late. State with a later time was written after it, or by a
   * clock that is ahead. Its writer knows which, and tells the others.
   */
  private remove(row: Row, deletedAt: number): void {
    if (row.kind === 'loaded') return this.table.unload(row);
    const { stamp, turn, writer } = row;
    if (Math.max(stamp, turn) > deletedAt && this.replication.replicas.isResponsive(writer)) return;
    // All replicas arrive at the same version, which removes this row and no later one.
    void this.write(this.tombstone(row.id, row.tags[0], { stamp, turn: turn + 0.5, writer }));
  }

  /** A load has none unless it needed one. */
  private digestOf({ digest, value }: Row): string | undefined {
    return digest ?? (value && digestOfValue(this.values.decode(value), value));
  }

  private dropLoaded(before = Infinity): number {
    this.changes.recordFlush();
    const rows = this.table.loadedBefore(before);
    for (const row of rows) this.table.unload(row);
    return rows.length;
  }

  private noteEviction({ id, key, kind }: Row): void {
    if (kind === 'loaded') return this.client.uncached.recordEvicted(id);
    this.client.warn(
      'GWYH_KEYV_STATE_EVICTED',
      `GwyhKeyvStore is full, and evicts its oldest state, such as ${quoteKey(key ?? parseId('keyv', id).name ?? id)}. ` +
        `Sessions and revoked tokens may be lost. Raise "maxBytes" (${this.table.maxBytes}) or "maxEntries", or set shorter TTLs.`,
    );
  }
}

/** Undefined for a load, which changes nothing at its source. */
function changeKindOf({ kind, turn }: Row): ChangeKind | undefined {
  if (turn > 0) return kind === 'state' ? 'update' : undefined;
  return kind === 'state' || kind === 'loaded' ? 'write' : 'deletion';
}
