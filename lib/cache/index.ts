/** Entry point `nestjs-gwyh/cache`, which does not load Nest. */
export { GwyhCached, GwyhInvalidates } from './nest/cache.decorators.js';
export type { AsyncMethodDecorator, GwyhCachedOptions, GwyhInvalidatesOptions } from './nest/cache.decorators.js';
export type { GwyhCacheNamespace } from './api/cache-namespace.js';
export type {
  GwyhCacheOptions,
  GwyhKeyvStoreOptions,
  InvalidateOptions,
  StoreSettings,
  WrapOptions,
  WrapOptionsFor,
} from './base/cache-options.js';
export { GwyhCache } from './api/gwyh-cache.js';
export { GwyhCacheModule } from './nest/gwyh-cache.module.js';
export type {
  DynamicCacheModule,
  GwyhCacheModuleAsyncOptions,
  GwyhCacheModuleClassOptions,
  GwyhCacheModuleOptions,
  GwyhCacheOptionsFactory,
} from './nest/gwyh-cache.module.js';
export { GwyhKeyvStore } from './keyv/keyv-store.js';
export { GwyhLoadTimeoutError } from './loading/load-timeout-error.js';
export type { GwyhCacheStats } from './base/cache-stats.js';
export { GwyhUnconfirmedError } from './bus/unconfirmed-error.js';
