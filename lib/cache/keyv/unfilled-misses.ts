import { LRUCache } from 'lru-cache';
import type { Log } from '../../shared/index.js';
import { quoteKey } from '../base/invalidation.js';
import { PREFIX_TABLE, prefixOf } from '../base/key-prefix.js';

const CODE = 'GWYH_KEYV_VALUE_NOT_SHARED';

/** A prefix draws the warning if this many misses are not followed by a fill, although their loads had this long. */
const MAX_MISSES = 10;
const LOAD_MS = 20_000;

/** After this many fills with another instance's value, a prefix is known to have a loader, even if that fails later. */
const PROVING_FILLS = 3;

interface Prefix {
  /** The ids of the first misses since the last fill. */
  missed: string[];
  /** The time of the last of them. */
  missedAt: number;
  equalFills: number;
  isSettled: boolean;
}

/**
 * Notices code that expects a value from another instance, as it would get from Redis. A cache's reader sets the key
 * after a miss, whereas the reader of a list of revoked tokens takes the miss for the answer.
 */
export class UnfilledMisses {
  private readonly prefixes = new LRUCache<string, Prefix>(PREFIX_TABLE);

  /** @param hasSecondStore whether another store of the cache manager answers the misses. */
  constructor(
    private readonly clock: { now(): number },
    private readonly logger: Log,
    private readonly hasSecondStore: () => boolean,
  ) {}

  /** Call for the miss of a key that another instance has set. */
  recordMiss(id: string, key: string): void {
    const prefix = this.track(prefixOf(key));
    if (prefix.isSettled) return;
    if (prefix.missed.length < MAX_MISSES) {
      prefix.missed.push(id);
      prefix.missedAt = this.clock.now();
    } else if (this.clock.now() - prefix.missedAt >= LOAD_MS) {
      prefix.isSettled = true;
      if (!this.hasSecondStore()) this.warn(key);
    }
  }

  /** @param othersDigest the digest of the value, if the key's last change was another instance's `set()`. */
  recordSet(id: string, key: string, digest: string, othersDigest: string | undefined): void {
    const prefix = this.prefixes.size === 0 ? undefined : this.prefixes.get(prefixOf(key));
    if (prefix === undefined || prefix.isSettled) return;
    if (othersDigest !== undefined || prefix.missed.includes(id)) prefix.missed = [];
    if (othersDigest === digest) prefix.equalFills++;
    prefix.isSettled = prefix.equalFills >= PROVING_FILLS;
  }

  private track(name: string): Prefix {
    if (!this.prefixes.has(name)) this.prefixes.set(name, { missed: [], missedAt: 0, equalFills: 0, isSettled: false });
    return this.prefixes.get(name)!;
  }

  private warn(key: string): void {
    this.logger.warnOnce(
      CODE,
      `This instance keeps getting cache misses for keys that another instance has set, such as ${quoteKey(key)}, ` +
        'and does not set them itself. GwyhKeyvStore does not share values between instances, so keep revoked ' +
        'tokens, one-time codes, sessions and version keys in your database, as in docs/guides/redis.md. If a shared ' +
        `store already answers these reads, add "${CODE}" to "mutedWarnings".`,
      prefixOf(key),
    );
  }
}
