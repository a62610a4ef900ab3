import { getHeapStatistics } from 'node:v8';
import type { Log } from '../../runtime/internal.js';
import { estimateBytes } from './estimate-bytes.js';
import type { Tagged, TaggedTable } from './tagged-table.js';

const MIB = 2 ** 20;

/** The part of the memory limit that the entries may take. A heap limit includes the young generation, where none stays. */
const HEAP_SHARE = 1 / 4;

/** No usable heap limit is reached below this size. The limit is not read until then, because on Bun that walks the heap. */
const MIN_THRESHOLD = 8 * MIB;

const STORES_PER_CHECK = 16;

/** The entries are sampled again when their number has grown by this factor, or when this many of them are new. */
const GROWTH = 1.25;
const NEW_SHARE = 1 / 10;
const MIN_NEW_ENTRIES = 128;

/** No further value is measured once a sample has visited this many objects, because it blocks the event loop. */
const MAX_OBJECTS = 50_000;

const MIN_SAMPLES = 4;
const MAX_SAMPLES = 32;
const ENTRIES_PER_SAMPLE = 100;

/** A value is measured up to this multiple of the average size that draws the warning, which bounds the work. */
const MAX_SIZE_FACTOR = 4;

/** Warns once if the entries of a cache without `maxBytes` take much memory, in the heap or in Buffers. */
export class HeapWarning<Row extends Tagged> {
  private isWatching: boolean;
  private storesSinceSample = 0;
  /** The estimate at which the heap's statistics are read next, bytes. */
  private threshold = MIN_THRESHOLD;
  private sampledSize = 0;
  private sampledObjects = 0;
  private readonly logger: Log;

  constructor(
    private readonly table: TaggedTable<Row>,
    private readonly valueOfRow: (row: Row) => unknown,
    { maxBytes, logger }: { readonly maxBytes: number | undefined; readonly logger: Log },
  ) {
    this.logger = logger;
    this.isWatching = maxBytes === undefined && !logger.isMuted('GWYH_CACHE_MEMORY_HIGH');
  }

  recordStored(): void {
    if (!this.isWatching || ++this.storesSinceSample % STORES_PER_CHECK !== 0) return;
    const { size } = this.table;
    // An expensive sample is repeated less often, so that each store pays for one object at most.
    const hasNewEntries = this.storesSinceSample >= Math.max(MIN_NEW_ENTRIES, NEW_SHARE * size, this.sampledObjects);
    const hasGrown = size >= GROWTH * this.sampledSize && size > this.sampledSize + MIN_SAMPLES;
    if (!hasNewEntries && !hasGrown) return;
    this.storesSinceSample = 0;
    if (hasGrown) this.sampledSize = size;
    // A full cache changes only by its newest entries, and walking all would make each miss a tenth slower.
    if (!hasGrown && this.estimateTotal(this.threshold, 'newest') < this.threshold) return;
    if (this.estimateTotal(this.threshold) >= this.threshold) this.compareWithLimit();
  }

  private compareWithLimit(): void {
    const { used_heap_size: used, external_memory: external, heap_size_limit: heapLimit } = getHeapStatistics();
    // Without a container's limit, this is 0, undefined or huge, depending on the runtime.
    const limit = Math.min(heapLimit, process.constrainedMemory?.() || Infinity);
    const estimate = this.estimateTotal(HEAP_SHARE * limit);
    // The estimate counts a string once for each entry that shares it.
    const bytes = Math.min(estimate, used + external);
    if (bytes >= HEAP_SHARE * limit) this.warn(bytes, limit, limit < heapLimit ? "container's memory" : 'heap');
    else this.threshold = estimate < HEAP_SHARE * limit ? HEAP_SHARE * limit : GROWTH * estimate;
  }

  private estimateTotal(threshold: number, among: 'all' | 'newest' = 'all'): number {
    const { size } = this.table;
    const [first, ...others] = this.sampleValues(among);
    if (others.length < MIN_SAMPLES) return 0;
    const maxBytes = (MAX_SIZE_FACTOR * threshold) / size;
    const counted = new Set<object>();
    const measure = (value: unknown): number => Math.min(maxBytes, estimateBytes(value, maxBytes, counted));
    try {
      // The first value absorbs what all of them share, such as an ORM's metadata.
      measure(first);
      const sharedObjects = counted.size;
      let sum = 0;
      for (const value of others) {
        sum += measure(value);
        // One large value among many small ones must not stand for all, so the rest counts as empty.
        if (counted.size - sharedObjects >= MAX_OBJECTS) break;
      }
      return (size * sum) / others.length;
    } catch {
      // A proxy may refuse inspection.
      return 0;
    } finally {
      this.sampledObjects = counted.size;
    }
  }

  /** Spread evenly from the most to the least recently used entry. */
  private sampleValues(among: 'all' | 'newest'): unknown[] {
    const { table } = this;
    const count = 1 + Math.min(MAX_SAMPLES, Math.max(MIN_SAMPLES, table.size / ENTRIES_PER_SAMPLE));
    const step = among === 'newest' ? 1 : Math.max(1, Math.floor(table.size / count));
    const values: unknown[] = [];
    let index = 0;
    for (const id of table.ids('key')) {
      if (index++ % step === 0) values.push(this.valueOfRow(table.peek(id)!));
      if (among === 'newest' && index >= count) break;
    }
    return values;
  }

  private warn(bytes: number, limit: number, limitName: string): void {
    this.isWatching = false;
    this.logger.warn(
      'GWYH_CACHE_MEMORY_HIGH',
      `The cache's ${this.table.size} entries take about ${Math.round(bytes / MIB)} MiB, and the ${limitName} limit is ` +
        `${Math.round(limit / MIB)} MiB. Nothing limits their size, so the process may run out of memory. ` +
        'Set "maxBytes", for example to "64MiB".',
    );
  }
}
