/** Entry point `nestjs-gwyh/throttler`. Needs `@nestjs/throttler`. */
export { GwyhThrottlerStorage, type GwyhThrottlerStorageOptions } from './gwyh-throttler-storage.js';
