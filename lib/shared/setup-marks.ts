// The Nest layer checks an application's setup, but does not import the cache. These properties tell it what to look at.

/** On a cache that `GwyhCacheModule` has created. Its value is a `ModuleCacheMark`. An async factory of one has `true`. */
export const MODULE_CACHE = Symbol.for('nestjs-gwyh.module-cache');

export interface ModuleCacheMark {
  readonly moduleOptions: object;
}

/** On a `GwyhKeyvStore`. */
export const KEYV_STORE = Symbol.for('nestjs-gwyh.keyv-store');

/** On the prototype that has a method of this name with `@GwyhCached()`. */
export function cachedMethodMark(name: string | symbol): symbol {
  return Symbol.for(`nestjs-gwyh.cached.${String(name)}`);
}
