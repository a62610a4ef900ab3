// The cache commands of instance.mjs.
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Keyv } from 'keyv';
import { GwyhNode } from 'nestjs-gwyh';
import { GwyhCache, GwyhKeyvStore, GwyhUnconfirmedError } from 'nestjs-gwyh/cache';

const inCache = (view, key, tags) => ({ fill: () => view.wrap(key, () => 1, { tags }), has: () => view.has(key) });

export const cacheModule = CacheModule.registerAsync({
  inject: [GwyhNode],
  useFactory: node => ({ stores: [new GwyhKeyvStore(node)], namespace: 'pages', ttl: 600_000 }),
});

export function createCaches(app, cacheOptions) {
  const [node, pages] = [app.get(GwyhNode), app.get(CACHE_MANAGER)];
  const cache = new GwyhCache(node, cacheOptions);
  const store = new Keyv({ store: new GwyhKeyvStore(node) });

  const inStore = key => ({ fill: () => store.set(key, 'value'), has: () => store.has(key) });
  const inPages = key => ({ fill: () => pages.set(key, 'value'), has: () => pages.stores[0].has(key) });
  const byKey = key => ({ ...inCache(cache, key), invalidate: options => cache.invalidate(key, options) });

  /** An entry for each way to invalidate one. */
  const ENTRIES = {
    key: id => byKey(`Grüße 🌍 ${id}`),
    hashedKey: id => byKey(id.padEnd(300, '.')),
    tag: id => ({ ...inCache(cache, id, [id]), invalidate: options => cache.invalidateTag(id, options) }),
    namespace: id => ({
      ...inCache(cache.namespace(id).namespace('nested'), 'key'),
      invalidate: options => cache.namespace(id).clear(options),
    }),
    everything: id => ({ ...inCache(cache, id), invalidate: options => cache.clear(options) }),
    keyvDelete: id => ({ ...inStore(id), invalidate: () => store.delete(id) }),
    keyvSet: id => ({ ...inStore(id), invalidate: () => store.set(id, 'another value') }),
    keyvNamespacedDelete: id => ({ ...inPages(id), invalidate: () => pages.del(id) }),
    keyvNamespacedHashedDelete: id => ENTRIES.keyvNamespacedDelete(id.padEnd(300, '.')),
    keyvNamespacedSet: id => ({ ...inPages(id), invalidate: () => pages.set(id, 'another value') }),
    keyvNamespacedClear: id => ({ ...inPages(id), invalidate: () => pages.clear() }),
  };

  let commit;
  const commands = {
    /** Invalidates in a transaction, which stays open until `commit`. */
    begin(kind, id, options) {
      let end;
      const ended = new Promise(resolve => (end = resolve));
      const transaction = cache.transaction(() => Promise.all([ENTRIES[kind](id).invalidate(options), ended]));
      commit = async () => {
        end();
        await transaction;
      };
    },
    commit: () => commit(),
    flushes: () => cache.stats().flushes,
    read: (key, loaded) => cache.wrap(key, () => loaded),
    invalidateKey: key => cache.invalidate(key, { confirm: true }),
    fill: (kind, id) => ENTRIES[kind](id).fill(),
    has: (kind, id) => ENTRIES[kind](id).has(),

    /** Resolves with the ids of the members that did not confirm. */
    async invalidate(kind, id, options) {
      try {
        await ENTRIES[kind](id).invalidate(options);
        return [];
      } catch (error) {
        if (!(error instanceof GwyhUnconfirmedError)) throw error;
        return error.unconfirmed.map(({ member }) => member.id);
      }
    },
  };
  return { cache, commands };
}
