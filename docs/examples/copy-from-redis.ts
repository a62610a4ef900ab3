import { Redis } from 'ioredis';
import type { DurableValues } from './durable-values'; // add .js in an ES module project

/**
 * Copies the strings whose keys begin with `prefix`, with their remaining lifetimes, and resolves with their number.
 * A count misses an increment that comes while its key is being copied. For exact counts, pause their writers.
 *
 * @example await copyFromRedis(process.env.REDIS_URL, app.get(DurableValues), 'shop:blacklist:', 'revoked:');
 */
export async function copyFromRedis(url: string, values: DurableValues, prefix: string, newPrefix = prefix) {
  const redis = new Redis(url);
  const match = `${prefix.replaceAll(/[\\*?[\]]/g, '\\$&')}*`;
  const copied = new Set<string>();
  try {
    for await (const keys of redis.scanStream({ match, count: 1_000 })) {
      for (const key of keys as string[]) {
        const [value, ttlMs] = await Promise.all([redis.get(key), redis.pttl(key)]);
        // The key has expired since the scan.
        if (value === null || ttlMs === -2) continue;
        await values.set(newPrefix + key.slice(prefix.length), value, ttlMs === -1 ? undefined : ttlMs);
        copied.add(key);
      }
    }
  } finally {
    redis.disconnect();
  }
  return copied.size;
}
