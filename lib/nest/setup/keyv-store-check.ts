import { types } from 'node:util';
import type { ModulesContainer } from '@nestjs/core';
import { hasMembers, KEYV_STORE, ownValue } from '../../shared/index.js';
import { firstDependencies } from '../internals/container.js';

/** The classes of `cacheable`, Keyv 6 and `lru-cache` that are no `Map`. */
const MEMORY_STORE = /^(KeyvCacheableMemory|CacheableMemory|KeyvMemoryAdapter|LRUCache)$/;

/** A Keyv, an adapter and the store itself, with room for an application's own wrappers. */
const MAX_WRAPPERS = 5;

interface Store {
  readonly store?: unknown;
  readonly stores?: unknown;
  readonly primary?: unknown;
  readonly secondary?: unknown;
}

/** Returns what is wrong with the place of a `GwyhKeyvStore` in the options of a `CacheModule`, with its remedy. */
export function findKeyvMistake(modules: ModulesContainer): string | undefined {
  for (const options of firstDependencies(modules, 'CACHE_MANAGER')) {
    if (!hasMembers(options, 'store') && !hasMembers(options, 'stores')) continue;
    const { store, stores } = options as Store;
    const tiers = tiersOf(stores);
    const position = tiers.indexOf('gwyh');
    if (position === -1 && tiersOf(store).includes('gwyh')) {
      return (
        'CacheModule ignores its option "store", so the GwyhKeyvStore would be unused, and invalidations would not reach the ' +
        'other instances. Write "stores: [new GwyhKeyvStore(node)]".'
      );
    }
    if (position > 0 && tiers.slice(0, position).includes('memory')) {
      return (
        'CacheModule reads a store in memory before the GwyhKeyvStore. Invalidations from other instances do not ' +
        'reach that store, so it would serve stale values. Remove it from "stores": GwyhKeyvStore is in memory itself.'
      );
    }
  }
  return undefined;
}

/** In the order in which they are read. A `Cacheable` has two. */
function tiersOf(stores: unknown): ReturnType<typeof kindOf>[] {
  return [stores]
    .flat()
    .flatMap(each =>
      hasMembers(each, 'primary', 'secondary') ? [(each as Store).primary, (each as Store).secondary] : each,
    )
    .map(kindOf);
}

function kindOf(tier: unknown): 'gwyh' | 'memory' | 'other' {
  let store = tier;
  for (let depth = 0; depth < MAX_WRAPPERS && typeof store === 'object' && store !== null; depth++) {
    if (ownValue(store, KEYV_STORE) === true) return 'gwyh';
    if (types.isMap(store) || MEMORY_STORE.test(store.constructor?.name)) return 'memory';
    store = hasMembers(store, 'store') ? (store as Store).store : undefined;
  }
  return 'other';
}
