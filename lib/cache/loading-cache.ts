import type { GwyhNode } from '../runtime/index.js';
import { BusClient } from './bus-client.js';
import { maxLoads, type StoreSettings } from './cache-options.js';
import type { Subscriber } from './invalidation-bus.js';
import { ALL, type Invalidation } from './invalidation.js';
import { TaggedTable } from './tagged-table.js';

/** Figures of one instance. All but `entries` are cumulative. */
export interface GwyhCacheStats {
  /** Stored values, including expired ones that have not been read since. */
  entries: number;
  /** Reads that were served from a stored value. */
  hits: number;
  /** Reads that started a load, joined one, or bypassed the cache. */
  misses: number;
  /** Calls of a loader. */
  loads: number;
  /** Loads that were not stored, typically because an invalidation overtook them. */
  discardedLoads: number;
  /** Entries dropped by an invalidation or a flush. */
  invalidated: number;
  /** Entries dropped because of `maxEntries`. */
  evictions: number;
  /** Times that the cache was emptied because it may have missed invalidations. */
  flushes: number;
  /** Invalidations that could not be sent. */
  sendErrors: number;
}

interface Entry {
  readonly value: unknown;
  readonly tags: readonly string[];
  readonly expiresAt: number;
}

interface Load {
  result?: Promise<unknown>;
  readonly tags: readonly string[];
  readonly joinUntil: number;
}

/** The entries and running loads that a `GwyhCache` shares with its namespaces. */
export class LoadingCache implements Subscriber {
  readonly topic = 'cache';
  readonly client: BusClient;
  private readonly entries: TaggedTable<Entry>;
  private readonly loads: TaggedTable<Load>;
  private evictions = 0;
  private readonly counters = { hits: 0, misses: 0, loads: 0, discardedLoads: 0, invalidated: 0, flushes: 0 };

  constructor(
    node: GwyhNode,
    private readonly settings: StoreSettings,
    private readonly ttlMs: number,
  ) {
    this.entries = new TaggedTable(settings.maxEntries, () => {
      this.evictions++;
    });
    this.loads = new TaggedTable(maxLoads(settings));
    this.client = new BusClient(node, settings, this);
  }

  has(id: string): boolean {
    this.client.flushIfThawed();
    return this.isUsable(this.entries.peek(id));
  }

  get(id: string): unknown {
    this.client.flushIfThawed();
    const entry = this.entries.get(id);
    if (this.isUsable(entry)) {
      this.counters.hits++;
      return entry.value;
    }
    this.counters.misses++;
    this.entries.delete(id);
    return undefined;
  }

  load(id: string, loader: () => unknown, tags: readonly string[], ttlMs = this.ttlMs): unknown {
    const isBypassing = !this.client.canFill();
    const running = isBypassing ? undefined : this.loads.get(id);
    const now = performance.now();
    if (running?.result !== undefined && now < running.joinUntil) return running.result;
    this.counters.loads++;
    if (isBypassing) return loader();
    const load: Load = { tags, joinUntil: now + this.settings.maxLoadMs };
    this.loads.set(id, load);
    load.result = this.run(id, load, loader, ttlMs);
    return load.result;
  }

  apply(invalidation: Invalidation): void {
    for (const id of this.loads.select(invalidation)) this.loads.delete(id);
    for (const id of this.entries.select(invalidation)) {
      this.entries.delete(id);
      this.counters.invalidated++;
    }
  }

  flush(): void {
    this.counters.flushes++;
    this.apply(ALL);
  }

  stats(): GwyhCacheStats {
    const { entries, counters, evictions, client } = this;
    return { entries: entries.size, ...counters, evictions, sendErrors: client.sendErrors };
  }

  private async run(id: string, load: Load, loader: () => unknown, ttlMs: number): Promise<unknown> {
    try {
      const value = await loader();
      const expiresAt = performance.now() + ttlMs;
      if (!this.isCurrent(id, load)) this.counters.discardedLoads++;
      else if (value !== undefined) this.entries.set(id, { value, tags: load.tags, expiresAt });
      return value;
    } finally {
      if (this.isCurrent(id, load)) this.loads.delete(id);
    }
  }

  /** The race guard: an invalidation removes a load from the table, since it may have read the old value. */
  private isCurrent(id: string, load: Load): boolean {
    return this.loads.peek(id) === load;
  }

  private isUsable(entry: Entry | undefined): entry is Entry {
    return entry !== undefined && performance.now() < entry.expiresAt && !this.client.isBypassing;
  }
}
