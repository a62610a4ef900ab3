import type { GwyhCache, WrapOptions } from 'nestjs-gwyh/cache';

// In release 0.6.0, `Parameters<GwyhCache['wrap']>[2]` served as well. The last line needs its meaning of 0.7.0.
export function forTenant<T>(cache: GwyhCache, key: string, load: () => Promise<T>, options?: WrapOptions): Promise<T> {
  return cache.wrap(key, load, { ...options, tags: [...(options?.tags ?? []), 'tenant'] });
}

export const computed: Parameters<GwyhCache['wrap']>[2] = { tags: value => [String(value)] };
