/** Entry point `nestjs-gwyh/throttler`. Needs `@nestjs/throttler`. */
export { GwyhThrottlerStorage } from './gwyh-throttler-storage.js';
export type { GwyhThrottlerStorageOptions } from './gwyh-throttler-storage.js';
