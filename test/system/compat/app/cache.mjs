// The cache commands of instance.mjs. Needs release 0.2.0 or later.
import { Keyv } from 'keyv';
import { GwyhCache, GwyhKeyvStore, GwyhUnconfirmedError } from 'nestjs-gwyh/cache';

const inCache = (view, key, tags) => ({ fill: () => view.wrap(key, () => 1, { tags }), has: () => view.has(key) });

export function createCaches(node, cacheOptions) {
  const cache = new GwyhCache(node, cacheOptions);
  const store = new Keyv({ store: new GwyhKeyvStore(node) });

  const inStore = key => ({ fill: () => store.set(key, 'value'), has: () => store.has(key) });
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
