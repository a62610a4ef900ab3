import { GwyhModule } from 'nestjs-gwyh';
import { GwyhCache, GwyhCacheModule } from 'nestjs-gwyh/cache';
import { FrameworkCache } from './framework-cache.js';

class GwyhCacheStrategy extends FrameworkCache {
  init(injector) {
    this.cache = injector.get(GwyhCache);
  }

  // Vendure sets a modified value for these keys, so other instances would keep their stale copies.
  async get(key) {
    return key.startsWith('ShippingEligibilityChecker:') ? undefined : super.get(key);
  }
}

const cacheStrategy = new GwyhCacheStrategy();

export const config = {
  apiOptions: {
    middleware: [{ route: '/', beforeListen: true, handler: (_request, _response, next) => cacheStrategy.run(next) }],
  },
  systemOptions: { cacheStrategy },
  plugins: [GwyhModule.forRoot(), GwyhCacheModule.forRoot()],
};
