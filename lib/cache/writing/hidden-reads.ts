import type { Log } from '../../shared/index.js';
import { type Invalidation, quoteKey } from '../base/invalidation.js';
import { prefixOf } from '../base/key-prefix.js';
import { keyTag, MAX_TAGS, tagsCoveredBy } from '../entries/dependencies.js';
import type { Read } from '../entries/read.js';

/** The hits of a transaction. Its database has not seen those reads, so no lock or isolation level protects them. */
export class HiddenReads {
  private readonly keysByTag = new Map<string, string>();

  add({ id, key }: Read, tags: readonly string[]): void {
    if (this.keysByTag.size >= MAX_TAGS || this.keysByTag.has(keyTag(id))) return;
    for (const tag of [keyTag(id), ...tags]) this.keysByTag.set(tag, key);
  }

  /** The key of a hit that the invalidation drops. */
  find(invalidation: Invalidation): string | undefined {
    const [own] = tagsCoveredBy(invalidation);
    return this.keysByTag.get(own);
  }

  clear(): void {
    this.keysByTag.clear();
  }
}

/** Warns once for each prefix of a key, since the write may not depend on the value. */
export function warnOfLostUpdate(logger: Log, key: string): void {
  const message =
    `A transaction has read the key ${quoteKey(key)} from the cache, and then invalidated it. The database did ` +
    'not see that read, so a write that depends on it can overwrite a concurrent write (a lost update). Put ' +
    '@GwyhInvalidates() on the method that both reads and writes.';
  logger.warnOnce('GWYH_CACHE_LOST_UPDATE', message, prefixOf(key));
}
