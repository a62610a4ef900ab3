// The Nest layer checks an application's setup, but does not import the cache. These properties tell it what to look at.

/** On a cache that `GwyhCacheModule` has created. Its value is a `ModuleCacheMark`. An async factory of one has `true`. */
export const MODULE_CACHE = Symbol.for('nestjs-gwyh.module-cache');

export interface ModuleCacheMark {
  readonly moduleOptions: object;
}

/** On a `GwyhKeyvStore`. */
export const KEYV_STORE = Symbol.for('nestjs-gwyh.keyv-store');

/**
 * On a request-scoped or transient instance with `@GwyhCached()`: the object that stands for all instances that share its
 * entries. Its prototype has the property too, without a value. An origin that stands for a consumer is its own origin.
 */
export const PROVIDER_ORIGIN = Symbol.for('nestjs-gwyh.provider-origin');

/** What the replicas of a service know a provider by. */
export interface ProviderName {
  readonly text: string;
  /** Why another replica could mean another provider by it. */
  readonly doubt: 'lazy' | 'same-name' | undefined;
}

/** On the prototype that has a method of this name with `@GwyhCached()`. */
export function cachedMethodMark(name: string | symbol): symbol {
  return Symbol.for(`nestjs-gwyh.cached.${String(name)}`);
}
