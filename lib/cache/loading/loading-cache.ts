import { type GwyhNode, GwyhOptionsError } from '../../runtime/index.js';
import { BusClient } from '../bus/bus-client.js';
import { type CacheSettings, type LoadSettings, maxLoads } from '../base/cache-options.js';
import { type Entry, EntryTable } from './entry-table.js';
import { estimateBytes } from '../base/estimate-bytes.js';
import type { Subscriber } from '../bus/invalidation-bus.js';
import { ALL, type Invalidation, quoteKey } from '../base/invalidation.js';
import { GwyhLoadTimeoutError } from './load-timeout-error.js';
import { RecentInvalidations } from './recent-invalidations.js';
import { TaggedTable } from '../base/tagged-table.js';

/** Figures of one instance. All but `entries` and `bytes` are cumulative. */
export interface GwyhCacheStats {
  /** Stored values, including expired ones that have not been read since. */
  entries: number;
  /** The size of the stored values. Present only with `maxBytes`. */
  bytes?: number;
  /** Reads that were served from a stored value. */
  hits: number;
  /** The hits that were served after the TTL, because of `staleMs`. */
  staleHits?: number;
  /** Reads that started a load, joined one, or bypassed the cache. */
  misses: number;
  /** Calls of a loader. */
  loads: number;
  /** Loads that were not stored, typically because an invalidation overtook them. */
  discardedLoads: number;
  /** Loads that took longer than `loadTimeoutMs`. */
  loadTimeouts?: number;
  /** Entries dropped by an invalidation or a flush. */
  invalidated: number;
  /** Entries dropped because of `maxEntries` or `maxBytes`. */
  evictions: number;
  /** Times that the cache was emptied because it may have missed invalidations. */
  flushes: number;
  /** Invalidations that could not be sent. */
  sendErrors: number;
}

/** A call of `wrap()` that found no fresh value. */
export interface Read extends LoadSettings {
  readonly id: string;
  readonly slot: string;
  /** For messages. */
  readonly key: string;
  readonly loader: () => unknown;
  /** The tags that are known before the load. */
  readonly tags: readonly string[];
  readonly computeTags: ((value: unknown) => readonly string[]) | undefined;
}

interface Load {
  readonly read: Read;
  readonly tags: readonly string[];
  /** Shared with the timed-out loads that this one repeats. The first of them to end is stored. */
  readonly series: symbol;
  /** On `performance.now()`. */
  readonly joinUntil: number;
  /** The node's clock and the `tagSequence` at the start. */
  readonly startedAt: number;
  readonly tagSequence: number;
  result?: Promise<unknown>;
  hasTimedOut: boolean;
  /** Known once the loader has ended. */
  hasInvalidatedTag: boolean;
  recheckAt: number | undefined;
}

/** The entries and running loads that a `GwyhCache` shares with its namespaces. */
export class LoadingCache implements Subscriber {
  readonly topic = 'cache';
  readonly client: BusClient;
  private readonly clock: GwyhNode['clock'];
  private readonly entries: EntryTable;
  private readonly loads: TaggedTable<Load>;
  private readonly recent: RecentInvalidations;
  private readonly counters = {
    hits: 0,
    staleHits: 0,
    misses: 0,
    loads: 0,
    discardedLoads: 0,
    loadTimeouts: 0,
    invalidated: 0,
    evictions: 0,
    flushes: 0,
  };

  constructor(
    node: GwyhNode,
    readonly settings: CacheSettings,
  ) {
    this.entries = new EntryTable(settings.maxEntries, settings.maxBytes, () => {
      this.counters.evictions++;
    });
    this.loads = new TaggedTable(maxLoads(settings));
    this.client = new BusClient(node, settings, this);
    this.clock = node.clock;
    this.recent = new RecentInvalidations(this.clock, maxLoads(settings));
    if (settings.loadDefaults.sourceLagMs > 0) this.recent.rememberIds();
  }

  has(slot: string): boolean {
    this.client.flushIfThawed();
    const entry = this.entries.peek(slot);
    return entry !== undefined && this.isUsable(entry, entry.staleUntil);
  }

  /** The value within its TTL, or undefined. */
  getFresh(slot: string): unknown {
    this.client.flushIfThawed();
    const entry = this.entries.get(slot);
    if (entry === undefined || !this.isUsable(entry, entry.freshUntil)) return undefined;
    this.counters.hits++;
    return entry.value;
  }

  /** Call after `getFresh()`. Returns a stale value, or the result of a load. */
  getStaleOrLoad(read: Read): unknown {
    const entry = this.entries.peek(read.slot);
    if (entry !== undefined && this.isUsable(entry, entry.staleUntil)) {
      this.counters.hits++;
      this.counters.staleHits++;
      if (this.findRunning(read.id) === undefined) this.refresh(read);
      return entry.value;
    }
    this.counters.misses++;
    this.entries.delete(read.slot);
    const running = this.findRunning(read.id);
    return running === undefined ? this.start(read) : this.join(running, read);
  }

  apply(invalidation: Invalidation): void {
    for (const id of this.loads.select(invalidation)) this.loads.delete(id);
    for (const slot of this.entries.select(invalidation)) {
      this.entries.delete(slot);
      this.counters.invalidated++;
    }
    this.recent.record(invalidation);
  }

  flush(): void {
    this.counters.flushes++;
    this.apply(ALL);
  }

  stats(): GwyhCacheStats {
    const { entries, counters, client, settings } = this;
    const stats: GwyhCacheStats = { entries: entries.size, ...counters, sendErrors: client.sendErrors };
    if (settings.maxBytes !== undefined) stats.bytes = entries.calculatedSize;
    return stats;
  }

  /** The load that a reader may join. */
  private findRunning(id: string): Load | undefined {
    const load = this.client.isBypassing ? undefined : this.loads.get(id);
    if (load?.result === undefined || load.hasTimedOut) return undefined;
    if (performance.now() < load.joinUntil) return load;
    this.client.warn(
      'slow',
      `The load of the cache key ${quoteKey(load.read.key)} has run for over ${this.settings.maxLoadMs} ms, so another ` +
        'one starts. Its readers still wait: set "loadTimeoutMs" to limit that.',
    );
    return undefined;
  }

  /**
   * With computed tags or a lagging source, only the end of a load shows whether its value or error was already
   * invalid when this reader came. The reader then takes the next load, which began after it came.
   */
  private join(load: Load, read: Read): Promise<unknown> {
    if (!needsRecentInvalidations(load.read)) return load.result!;
    const joinedAt = this.clock.now();
    const followsInvalidation = this.recent.tagSequence > load.tagSequence;
    const takeResult = (): Promise<unknown> => {
      const wasInvalid = (followsInvalidation && load.hasInvalidatedTag) || joinedAt >= (load.recheckAt ?? Infinity);
      return wasInvalid ? (this.findRunning(read.id)?.result ?? this.start(read)) : load.result!;
    };
    return load.result!.then(takeResult, takeResult);
  }

  private refresh(read: Read): void {
    this.start(read).catch((error: unknown) => {
      // A timeout has its own warning.
      if (error instanceof GwyhLoadTimeoutError && error.key === read.key) return;
      const cause = error instanceof Error ? error.message : typeof error === 'string' ? error : 'Unknown error';
      this.client.warn(
        'refresh',
        `The load of the cache key ${quoteKey(read.key)} failed, so its old value is served until "staleMs" ends. ` +
          `Cause: ${JSON.stringify(cause)}`,
      );
    });
  }

  private start(read: Read): Promise<unknown> {
    const { id, tags } = read;
    this.counters.loads++;
    if (!this.client.canFill()) return this.limit(read, (async () => read.loader())());
    if (needsRecentInvalidations(read)) this.recent.rememberIds();
    const previous = this.loads.peek(id);
    // The table watches only the tags of the newest load.
    const isRepeat = previous?.hasTimedOut === true && areEqual(previous.tags, tags);
    const load: Load = {
      read,
      tags,
      series: isRepeat ? previous.series : Symbol(),
      joinUntil: performance.now() + this.settings.maxLoadMs,
      startedAt: this.clock.now(),
      tagSequence: this.recent.tagSequence,
      hasTimedOut: false,
      hasInvalidatedTag: false,
      recheckAt: undefined,
    };
    this.loads.set(id, load);
    load.result = this.limit(read, this.run(load), () => {
      load.hasTimedOut = true;
    });
    return load.result;
  }

  /** Applies `loadTimeoutMs`. A loader runs in the application's time, so this uses its timers and not the node's. */
  private limit({ key, loadTimeoutMs }: Read, result: Promise<unknown>, onTimeout?: () => void): Promise<unknown> {
    if (loadTimeoutMs === Infinity) return result;
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        const error = new GwyhLoadTimeoutError(key, loadTimeoutMs);
        onTimeout?.();
        reject(error);
        this.counters.loadTimeouts++;
        this.client.warn('timeout', error.message);
      }, loadTimeoutMs);
      result.finally(() => clearTimeout(timer)).then(resolve, reject);
    });
  }

  private async run(load: Load): Promise<unknown> {
    const { id, loader } = load.read;
    try {
      const value = await loader();
      this.finish(load, value);
      return value;
    } catch (error) {
      this.checkWithoutValue(load);
      throw error;
    } finally {
      if (this.loads.peek(id) === load) this.loads.delete(id);
    }
  }

  private finish(load: Load, value: unknown): void {
    const { slot, computeTags } = load.read;
    const computed = value === undefined ? [] : (computeTags?.(value) ?? []);
    const tags = computed.length === 0 ? load.tags : load.tags.concat(computed);
    if (value === undefined) this.checkWithoutValue(load);
    else this.checkValue(load, tags, computed);
    if (!this.isCurrent(load)) {
      this.counters.discardedLoads++;
      return;
    }
    // A stale entry is older than this value, whether or not the value is stored.
    this.entries.delete(slot);
    if (value === undefined) return;
    if (load.hasInvalidatedTag || this.isDueForRecheck(load)) this.counters.discardedLoads++;
    else this.store(load, value, tags);
  }

  /** Notes whether recent invalidations concern the load's value. */
  private checkValue(load: Load, tags: readonly string[], computed: readonly string[]): void {
    const { id, sourceLagMs } = load.read;
    load.hasInvalidatedTag = this.recent.hasTagSince(load.tagSequence, computed);
    load.recheckAt = this.recent.recheckAt(id, tags, load.startedAt, sourceLagMs);
  }

  /** `undefined` or an error may mean that the value did not exist yet. It could then have had any computed tag. */
  private checkWithoutValue(load: Load): void {
    const { id, computeTags, sourceLagMs } = load.read;
    load.hasInvalidatedTag = computeTags !== undefined;
    load.recheckAt = this.recent.recheckAt(id, load.hasInvalidatedTag ? 'any' : load.tags, load.startedAt, sourceLagMs);
  }

  private store({ read, recheckAt }: Load, value: unknown, tags: readonly string[]): void {
    const { maxBytes = Infinity } = this.settings;
    const bytes = this.sizeOf(value);
    this.loads.delete(read.id);
    if (bytes > maxBytes) {
      this.counters.discardedLoads++;
      this.client.warn(
        'size',
        `The value of the cache key ${quoteKey(read.key)} is not cached, because it takes more than ${maxBytes} ` +
          'bytes. Raise "maxBytes", or pass a "sizeOf" that leaves out what values share.',
      );
      return;
    }
    const { slot, ttlMs, staleMs } = read;
    const freshUntil = performance.now() + ttlMs;
    this.entries.set(slot, { value, tags, bytes, freshUntil, staleUntil: freshUntil + staleMs, recheckAt });
  }

  /** At least 1, as lru-cache requires. */
  private sizeOf(value: unknown): number {
    const { maxBytes, sizeOf } = this.settings;
    if (maxBytes === undefined) return 1;
    const bytes = sizeOf === undefined ? estimateBytes(value, maxBytes) : sizeOf(value);
    if (typeof bytes === 'number' && bytes >= 0) return Math.max(1, Math.ceil(bytes));
    throw new GwyhOptionsError('sizeOf()', bytes, 'return a number of bytes, 0 or more.');
  }

  /** The race guard: an invalidation removes a load from the table, since it may have read the old value. */
  private isCurrent({ read, series }: Load): boolean {
    return this.loads.peek(read.id)?.series === series;
  }

  private isUsable(entry: Entry, until: number): boolean {
    return performance.now() < until && !this.isDueForRecheck(entry) && !this.client.isBypassing;
  }

  private isDueForRecheck({ recheckAt }: Entry | Load): boolean {
    return recheckAt !== undefined && this.clock.now() >= recheckAt;
  }
}

function needsRecentInvalidations({ computeTags, sourceLagMs }: Read): boolean {
  return computeTags !== undefined || sourceLagMs > 0;
}

function areEqual(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((tag, index) => tag === b[index]);
}
