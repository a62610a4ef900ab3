import { randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import type { GwyhNode } from '../runtime/index.js';
import { BusClient } from './bus-client.js';
import {
  type GwyhKeyvStoreOptions,
  maxLoads,
  parseOptions,
  STORE_OPTIONS,
  type StoreSettings,
  withDefaults,
} from './cache-options.js';
import { ALL, digestOf, idOf, type Invalidation, namespaceTag, pathOf } from './invalidation.js';
import { OpenFills } from './open-fills.js';
import { TaggedTable } from './tagged-table.js';

/** The end of Keyv's default serialization, `{"value":...,"expires":...}`. */
const ENVELOPE_END = /(?:,"expires":([\d.]+))?\}$/;

interface Entry {
  readonly data: unknown;
  readonly digest: string;
  readonly tags: readonly string[];
  /** On the wall clock, as in Keyv. */
  readonly expiresAt: number;
}

/**
 * An in-process Keyv store for `@nestjs/cache-manager`. `delete()` and `clear()` reach all instances, and `set()`
 * drops their copies unless they hold the same value. Values never leave the process.
 *
 * @publicApi
 */
export class GwyhKeyvStore extends EventEmitter {
  /** Set by Keyv. */
  namespace: string | undefined;
  readonly opts: StoreSettings;
  private readonly entries: TaggedTable<Entry>;
  private readonly fills: TaggedTable<OpenFills>;
  private readonly client: BusClient;

  /** Throws a GwyhOptionsError for an unknown or invalid option. */
  constructor(node: GwyhNode, options: GwyhKeyvStoreOptions = {}) {
    super();
    this.opts = withDefaults(parseOptions(options, STORE_OPTIONS));
    this.entries = new TaggedTable(this.opts.maxEntries);
    this.fills = new TaggedTable(maxLoads(this.opts));
    this.client = new BusClient(node, this.opts, {
      topic: 'keyv',
      apply: invalidation => this.apply(invalidation),
      flush: () => this.apply(ALL),
    });
  }

  async get<Value>(key: string): Promise<Value | undefined> {
    const id = idOf(this.path, key);
    const entry = this.find(id);
    if (entry !== undefined) return entry.data as Value;
    const fills = this.fills.get(id) ?? new OpenFills([this.tag], this.opts.maxLoadMs);
    fills.open(performance.now());
    this.fills.set(id, fills);
    return undefined;
  }

  async has(key: string): Promise<boolean> {
    return this.find(idOf(this.path, key)) !== undefined;
  }

  /** Resolves with whether the value was stored. It is not if it may come from a load that was overtaken. */
  async set(key: string, data: unknown, ttlMs?: number): Promise<boolean> {
    const id = idOf(this.path, key);
    const { digest, expiresAt = Date.now() + (ttlMs || Infinity) } = readEnvelope(data);
    const fills = this.fills.peek(id);
    const isStored = (fills?.close(performance.now(), digest) ?? true) && !this.client.isBypassing;
    if (fills?.count === 0) this.fills.delete(id);
    if (isStored) this.entries.set(id, { data, digest, tags: [this.tag], expiresAt });
    else this.entries.delete(id);
    // Any set may be a write, even one that was not stored.
    await this.client.invalidateOthers({ kind: 'key', id, digest });
    return isStored;
  }

  /** Resolves with whether this instance held the key. */
  async delete(key: string): Promise<boolean> {
    const id = idOf(this.path, key);
    const wasHeld = this.find(id) !== undefined;
    await this.client.invalidate({ kind: 'key', id });
    return wasHeld;
  }

  // Keyv 6 leaves namespaces to a store only if it has these batch methods, all async. Otherwise its `clear()` fails.

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return Promise.all(keys.map(key => this.has(key)));
  }

  async setMany(entries: readonly { key: string; value: unknown; ttl?: number }[]): Promise<boolean[]> {
    return Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)));
  }

  /** Resolves with whether this instance held all the keys. */
  async deleteMany(keys: readonly string[]): Promise<boolean> {
    return (await Promise.all(keys.map(key => this.delete(key)))).every(Boolean);
  }

  async clear(): Promise<void> {
    await this.client.invalidate({ kind: 'tag', id: this.tag });
  }

  /** Stops caching. Invalidations are still sent, since other shutdown hooks may write. */
  async disconnect(): Promise<void> {
    this.client.close();
  }

  private get path(): string {
    return pathOf('', this.namespace ?? '');
  }

  private get tag(): string {
    return namespaceTag(this.path);
  }

  /** Expires an entry 1 ms before Keyv would, which would call `delete()` and so evict it everywhere. */
  private find(id: string): Entry | undefined {
    const entry = this.entries.get(id);
    if (entry !== undefined && Date.now() < entry.expiresAt && !this.client.isBypassing) return entry;
    this.entries.delete(id);
    return undefined;
  }

  private apply(invalidation: Invalidation): void {
    const { entries, fills } = this;
    const { digest } = invalidation;
    for (const id of fills.select(invalidation)) fills.peek(id)!.overtake(digest);
    for (const id of entries.select(invalidation)) if (entries.peek(id)!.digest !== digest) entries.delete(id);
  }
}

/** The digest leaves out the expiry time, which differs between instances that fill the same value. */
function readEnvelope(data: unknown): { digest: string; expiresAt?: number } {
  // Unserialized values cannot be compared reliably, so each counts as different.
  if (typeof data !== 'string') return { digest: randomUUID() };
  const end = data.startsWith('{"value":') ? ENVELOPE_END.exec(data) : null;
  return { digest: digestOf(data.slice(0, end?.index)), expiresAt: end?.[1] ? Number(end[1]) : undefined };
}
