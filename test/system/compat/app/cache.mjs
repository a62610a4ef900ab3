// The cache commands of instance.mjs.
import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { Keyv } from 'keyv-5';
import { GwyhNode } from 'nestjs-gwyh';
import { GwyhCache, GwyhCached, GwyhKeyvStore, GwyhUnconfirmedError } from 'nestjs-gwyh/cache';

const inCache = (view, key, tags) => ({ fill: () => view.wrap(key, () => 1, { tags }), has: () => view.has(key) });

/** A replica gets the new value of a set(). A get() that misses would open a fill. */
const holdsValue = async (keyv, key) => (await keyv.has(key)) && (await keyv.get(key)) === 'value';

export const cacheModule = CacheModule.registerAsync({
  inject: [GwyhNode],
  useFactory: node => ({ stores: [new GwyhKeyvStore(node)], namespace: 'pages', ttl: 600_000 }),
});

/** Two cached methods with one key. Each loads the value that its caller passes. */
class Users {
  async login(_key, loaded) {
    return loaded;
  }

  async profile(_key, loaded) {
    return loaded;
  }
}
for (const name of ['login', 'profile']) {
  const descriptor = Object.getOwnPropertyDescriptor(Users.prototype, name);
  GwyhCached({ key: key => key })(Users.prototype, name, descriptor);
  Object.defineProperty(Users.prototype, name, descriptor);
}

/** `distribute` shares only the methods of providers that exist at startup. */
export const cacheProviders = options => [
  { provide: GwyhCache, inject: [GwyhNode], useFactory: node => new GwyhCache(node, options) },
  Users,
];

export function createCaches(app) {
  const [node, pages, cache, users] = [GwyhNode, CACHE_MANAGER, GwyhCache, Users].map(token => app.get(token));
  const store = new Keyv({ store: new GwyhKeyvStore(node) });

  const inStore = key => ({ fill: () => store.set(key, 'value'), has: () => holdsValue(store, key) });
  const inPages = key => ({ fill: () => pages.wrap(key, () => 'value'), has: () => holdsValue(pages.stores[0], key) });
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
    readMethod: (name, key, loaded) => users[name](key, loaded),
    invalidateKey: key => cache.invalidate(key, { confirm: true }),
    setState: (key, value) => pages.set(key, value),
    getState: async key => ((await pages.stores[0].has(key)) ? pages.get(key) : null),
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
