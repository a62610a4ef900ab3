import { GwyhError } from '../../runtime/index.js';
import { quoteKey } from '../base/invalidation.js';

/**
 * A read got no value within `loadTimeoutMs`. The loader keeps running.
 *
 * @publicApi
 */
export class GwyhLoadTimeoutError extends GwyhError {
  override readonly name = 'GwyhLoadTimeoutError';

  constructor(
    /** The key that was being loaded, without its namespace. Not enumerable, since it may hold a secret. */
    readonly key: string,
    /** The limit, in milliseconds. */
    readonly timeoutMs: number,
  ) {
    super(
      `The load of the cache key ${quoteKey(key)} did not end within ${timeoutMs} ms. ` +
        'Check its source, or raise "loadTimeoutMs".',
    );
    // Loggers print an error's enumerable properties.
    Object.defineProperty(this, 'key', { enumerable: false });
  }
}
