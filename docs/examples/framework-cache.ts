import { AsyncLocalStorage } from 'node:async_hooks';
import type { GwyhCache } from 'nestjs-gwyh/cache';

/**
 * How long get() waits for another caller's fill. Keep it below the framework's own timeout.
 * If one request misses a key twice at once and its query takes longer, the second set() invalidates the key.
 */
const GET_WAIT_MS = 25;
/** How long a miss waits for its set(). A later value is not stored. */
const FILL_WAIT_MS = 1_000;

type SetOptions = { ttl?: number; tags?: string[] };
type Item = SetOptions & { json: string };
/** A request's first get() of a key. */
type Lookup = { state: 'reading' | 'missed' | 'closed'; fill?: (item?: Item) => void };

export class FrameworkCache {
  private readonly lookups = new AsyncLocalStorage<Map<string, Lookup>>();

  constructor(protected cache: GwyhCache) {}

  /** Call this around each request and job. */
  run<T>(work: () => T): T {
    return this.lookups.run(new Map(), work);
  }

  async get<T>(key: string): Promise<T | undefined> {
    const lookups = this.lookups.getStore();
    const isFirst = lookups !== undefined && !lookups.has(key);
    const lookup: Lookup = { state: isFirst ? 'reading' : 'closed' };
    if (isFirst) lookups.set(key, lookup);
    const item = await this.read(key, lookup);
    if (lookup.state === 'reading') lookup.state = item ? 'closed' : 'missed';
    return item && JSON.parse(item.json);
  }

  async set(key: string, value: unknown, options?: SetOptions) {
    const lookup = this.lookups.getStore()?.get(key);
    if (lookup?.state !== 'missed' || value === undefined) return this.delete(key);
    lookup.state = 'closed';
    lookup.fill?.({ ...options, json: JSON.stringify(value) });
  }

  async delete(key: string) {
    const lookups = this.lookups.getStore();
    lookups?.get(key)?.fill?.();
    lookups?.set(key, { state: 'closed' });
    await this.cache.invalidate(key);
  }

  async invalidateTags(tags: string[]) {
    await Promise.all(tags.map(tag => this.cache.invalidateTag(tag)));
  }

  private read(key: string, lookup: Lookup) {
    return waitForItem(GET_WAIT_MS, (answer, fail) => {
      const load = () => {
        answer(undefined);
        // The load must begin before the framework's query, so that an invalidation in between discards the value.
        if (lookup.state !== 'reading') return undefined;
        return waitForItem(FILL_WAIT_MS, fill => (lookup.fill = fill));
      };
      this.cache
        .wrap(key, load, { tags: item => item?.tags ?? [], ttlOf: item => item?.ttl, staleMs: 0, verify: 0 })
        .then(answer, fail);
    });
  }
}

/** Resolves with undefined after `ms`. */
function waitForItem(ms: number, start: (resolve: (item?: Item) => void, reject: (error: unknown) => void) => void) {
  let timer: NodeJS.Timeout;
  return new Promise<Item | undefined>((resolve, reject) => {
    timer = setTimeout(() => resolve(undefined), ms);
    start(resolve, reject);
  }).finally(() => clearTimeout(timer));
}
