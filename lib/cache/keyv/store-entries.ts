import { randomUUID } from 'node:crypto';
import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import type { KeyvSettings } from '../base/cache-options.js';
import { idOf, type Invalidation, namespaceTag, pathOf } from '../base/invalidation.js';
import { momentOf } from '../base/moment.js';
import { findKeyFlaw, NameCheck } from '../base/name-check.js';
import { collectKeys } from '../bus/key-listing.js';
import type { UnstoredReason } from '../bus/uncached-log.js';
import { ownFormat } from '../values/deserialize.js';
import type { Fill, Miss } from './misses.js';
import { maxRowBytes } from './pages.js';
import { sizeOf } from './row-table.js';
import { compareVersions, type Row, type RowKind, type StoredValue, type Version } from './row.js';
import { SharedRows } from './shared-rows.js';
import { digestOfValue, type Encoding } from './stored-values.js';

const DEFAULT_SHARED_STORE_LAG_MS = 1_000;

type RowName = Pick<Row, 'id' | 'key' | 'tags'>;

export interface Entry {
  readonly value: unknown;
  /** On the wall clock, or Infinity. */
  readonly expiresAt: number;
  /** Whether the value is what a Keyv has serialized. */
  readonly isText?: boolean | undefined;
}

/** A key with its namespace before it, and as the application has written it. */
export interface Key {
  readonly full: string;
  readonly own: string;
}

/** The reads and writes of one `GwyhKeyvStore`. Decides whether a value is state, and whether it comes too late. */
export class StoreEntries {
  /** Whether the cache manager has another store, such as Redis. Undefined if that is unknown. */
  hasSecondStore: boolean | undefined;
  readonly shared: SharedRows;
  private readonly names: NameCheck;
  private namespace: string | undefined;
  private path = '';
  private tag = '';

  constructor(
    private readonly node: GwyhNode,
    private readonly settings: KeyvSettings,
  ) {
    this.shared = SharedRows.join(node, settings);
    this.names = new NameCheck(settings.logger);
  }

  useNamespace(namespace: string): void {
    if (namespace === this.namespace) return;
    this.namespace = namespace;
    this.path = pathOf('', namespace);
    this.tag = namespaceTag(this.path);
    this.shared.paths.add(this.path);
  }

  /** @param accepts whether the caller can use the entry. */
  async get(key: Key, isRaw: boolean, accepts: (entry: Entry) => boolean): Promise<Entry | undefined> {
    const { misses, counters } = this.shared;
    const id = idOf(this.path, key.full);
    const held = this.shared.find(id);
    const mayMiss = held?.value === undefined || this.shared.isHidden(held);
    const miss = mayMiss ? misses.open(id, isRaw) : undefined;
    const entry = await this.read(id, held);
    if (entry === undefined || !accepts(entry)) {
      counters.misses++;
      if (miss === undefined) misses.open(id, isRaw);
      else misses.confirm(miss);
      return undefined;
    }
    counters.hits++;
    if (miss !== undefined) miss.isOpen = false;
    misses.supersede(id);
    return entry;
  }

  async has(key: Key): Promise<boolean> {
    return (await this.read(idOf(this.path, key.full))) !== undefined;
  }

  /** Resolves with whether the value was stored. If it cannot be, the old one is removed. */
  async set(key: Key, entry: Entry): Promise<boolean> {
    const { shared, tag } = this;
    const id = idOf(this.path, key.full);
    const fill = shared.misses.claim(id);
    // A load changes nothing at its source, so other services need not hear of it.
    const isLoad = fill !== undefined && fill.miss.reader !== 'application';
    const kind = isLoad || this.hasSecondStore ? 'loaded' : 'state';
    // Before any wait, in which the caller may change the value.
    const name = { id, key: id.startsWith('#') || tag !== this.path ? key.full : undefined, tags: [tag] as const };
    const value = this.encode(key, name, entry, kind);
    const needsDigest = !isLoad || this.lagMs > 0 || fill.candidates !== undefined;
    const digest = value && needsDigest ? digestOfValue(entry.value, value) : undefined;
    const catchingUp = shared.replication.whenCurrent();
    if (catchingUp !== undefined) await catchingUp;
    shared.client.flushIfThawed();

    const isOvertaken = fill !== undefined && shared.changes.overtakes(fill, tag, digest);
    const isStored = value !== undefined && !isOvertaken;
    if (fill !== undefined) shared.counters.loads++;
    if (fill !== undefined && !isStored) shared.counters.discardedLoads++;
    if (isOvertaken) shared.client.uncached.recordUnstored('overtaken', { id, key: key.own });
    else shared.misses.supersede(id);
    if (isLoad && !isStored) return false;

    const invalidation = { kind: 'key', id, digest: digest ?? randomUUID() } as const;
    // Any set by the application may be a write, even one that comes too late.
    if (isOvertaken) return this.publish(undefined, invalidation).then(() => false);
    if (value === undefined) return this.publish(shared.tombstone(id, tag), invalidation).then(() => false);
    const since = fill?.miss.since ?? momentOf(this.node.clock);
    const loadMs = this.node.clock.now() - since.at;
    const { expiresAt } = entry;
    const row = { ...name, ...this.versionOf(id, fill), kind, value, digest, since, loadMs, expiresAt } as const;
    shared.client.uncached.recordStored(id, shared.counters.hits);
    if (isLoad) await shared.write({ ...row, ...this.marksOfLoad(fill.miss, digest) });
    else await this.publish(row, invalidation);
    return true;
  }

  /** Resolves with whether the key had a value. */
  async delete(key: Key): Promise<boolean> {
    const { shared, tag } = this;
    const id = idOf(this.path, key.full);
    this.names.check('invalidation', 'key', key.own);
    shared.misses.supersedeByDeletion(id);
    const catchingUp = shared.replication.whenCurrent();
    if (catchingUp !== undefined) await catchingUp;
    const hadValue = shared.find(id, 'peek') !== undefined;
    await this.publish(shared.tombstone(id, tag), { kind: 'key', id });
    return hadValue;
  }

  async clear(): Promise<void> {
    const { shared, tag } = this;
    shared.misses.supersedeByDeletion();
    const catchingUp = shared.replication.whenCurrent();
    if (catchingUp !== undefined) await catchingUp;
    await this.publish(shared.tombstone(tag, tag), { kind: 'tag', id: tag });
  }

  /** Also yields the keys that only others hold, without an entry, so that a caller that deletes by prefix leaves no copy. */
  async *iterator(): AsyncGenerator<[fullKey: string, entry: Entry | undefined], void> {
    const { shared, path, tag } = this;
    await shared.replication.whenCurrent();
    const members = this.node.members().map(({ id }) => id);
    const others = members.filter(id => !shared.replication.replicas.peers.get(id)?.isSilent);
    const theirs = await collectKeys(this.node, tag, others);
    for (const key of new Set([...shared.keysWithTag(tag), ...theirs])) yield [key, await this.read(idOf(path, key))];
  }

  private get lagMs(): number {
    return this.settings.sharedStoreLagMs ?? (this.hasSecondStore === false ? 0 : DEFAULT_SHARED_STORE_LAG_MS);
  }

  /**
   * Each wait is rare. A change that this process makes after the call must not overtake a read that waits for input.
   * @param row what `find()` returns now, if the caller has asked already.
   */
  private async read(id: string, row = this.shared.find(id)): Promise<Entry | undefined> {
    const { shared } = this;
    const { replication, client } = shared;
    const catchingUp = replication.whenCurrent();
    if (catchingUp !== undefined) {
      await catchingUp;
      row = shared.find(id);
    }
    const input = client.whenInputHandled();
    if (input !== undefined) {
      await input;
      const later = shared.table.peek(id);
      // Another service's deletion keeps the row's writer, and adds half a turn.
      const isOwn = later?.writer === this.node.id && Number.isInteger(later.turn);
      const isOwnChange = isOwn && (row === undefined || compareVersions(later, row) !== 0);
      if (!isOwnChange) row = shared.find(id);
    }
    // Missing invalidations are worth a short wait. After that, state is still better than none.
    let readSequence: number | undefined;
    if (row !== undefined && client.freshness.hides(row.since)) {
      readSequence = await client.freshness.waitFor(row.since);
      row = shared.find(id);
    }
    const wanted = row;
    if (row !== undefined && row.value === undefined) {
      await cacheInternalsOf(this.node).unlessPaused(replication.replicas.fetch(row));
      row = shared.find(id);
    }
    if (row !== undefined && shared.isHidden(row, readSequence)) return undefined;
    if (row?.replaced !== undefined) row = replication.replicas.fallbackFor(row, wanted);
    if (row?.value === undefined || this.isOthersLoad(row)) return undefined;
    const value = shared.values.decode(row.value);
    return value === undefined ? undefined : { value, expiresAt: row.expiresAt, isText: row.value.isText };
  }

  private isOthersLoad({ id, key, loadedBy }: Row): boolean {
    if (loadedBy === undefined || loadedBy === this) return false;
    this.shared.client.keyWarnings.warn(
      'GWYH_KEYV_NAMESPACE_SHARED',
      { id, key },
      'is loaded through two GwyhKeyvStores, which share their keys as two clients of one Redis do. Give each ' +
        'CacheModule or Keyv its own "namespace", or give both the same store.',
    );
    return true;
  }

  /** Undefined if the value is not to be stored. Warns of all that would make another replica miss it. */
  private encode(key: Key, name: RowName, entry: Entry, kind: RowKind): StoredValue | undefined {
    const { values, client, table } = this.shared;
    const named = { id: name.id, key: key.own };
    const refuse = (why: UnstoredReason, cause?: string): undefined =>
      void client.uncached.recordUnstored(why, named, cause);
    if (entry.value === undefined || entry.expiresAt <= Date.now()) return undefined;
    if (kind === 'loaded' && client.isBypassing) return refuse('bypass');
    const flaw = findKeyFlaw(this.namespace!, withoutUrl(key.own));
    if (flaw !== undefined) return refuse('key', flaw);
    const encoding = values.encode(entry.value, this.node.maxMessageBytes - maxRowBytes(name));
    if (typeof encoding === 'string') return refuse('uncopyable', encoding);
    const value = { ...encoding.value, isText: entry.isText };
    if (sizeOf({ ...name, value }) > table.maxBytes)
      return refuse('size', `it takes more than ${table.maxBytes} bytes`);
    if (kind === 'state') this.warnIfUnshared(named, encoding);
    return value;
  }

  private warnIfUnshared(key: { id: string; key: string }, { obstacle, unlisted }: Encoding): void {
    const { keyWarnings } = this.shared.client;
    if (obstacle !== undefined) {
      const predicate = `stays on this replica, because it would not survive serialization. ${obstacle}`;
      keyWarnings.warn('GWYH_KEYV_VALUE_NOT_SHARED', key, predicate, { reason: 'obstacle' });
    } else if (unlisted !== undefined) {
      const predicate =
        `holds an instance of ${JSON.stringify(unlisted.name)}. A replica misses it until it has stored such an ` +
        'instance itself, as after each deploy. Add the class to the option "classes" of GwyhKeyvStore, or store plain data.';
      keyWarnings.warn('GWYH_KEYV_VALUE_NOT_SHARED', key, predicate, { reason: 'class' });
    }
  }

  /** A load dates from its miss, so that it also loses against what the application has set since. */
  private versionOf(id: string, fill: Fill | undefined): Version {
    const { table } = this.shared;
    if (fill === undefined) return this.shared.nextVersion();
    const isDated = fill.miss.reader !== 'application' && fill.candidates === undefined;
    const turn = isDated ? fill.miss.turn : table.clock.tick();
    return { stamp: table.lastStamp(id, this.tag, fill.miss.floor), turn, writer: this.node.id };
  }

  private marksOfLoad(miss: Miss, digest: string | undefined): Pick<Row, 'loadedBy' | 'loadFormat' | 'recheckAt'> {
    const { lagMs, shared } = this;
    const marks = { loadedBy: this, loadFormat: ownFormat() };
    if (lagMs === 0) return marks;
    const afterGap = shared.client.freshness.recheckAt(miss.since, lagMs);
    return { ...marks, recheckAt: Math.min(afterGap, shared.changes.recheckAt(miss, this.tag, digest, lagMs)) };
  }

  /** Sends the row to the replicas, and the invalidation to all services. */
  private async publish(row: Row | undefined, invalidation: Invalidation): Promise<void> {
    const { shared } = this;
    const source = [shared.replication.replicas.service, row?.stamp ?? 0, row?.turn ?? 0] as const;
    await Promise.all([row && shared.write(row), shared.client.invalidateOthers({ ...invalidation, source })]);
  }
}

/** The key of CacheInterceptor is a URL, which tells all calls apart. `trackBy()` often adds a prefix to it. */
function withoutUrl(key: string): string {
  return key.split(/(?:^|[: ])\//, 1)[0]!;
}
