import { GwyhError } from '../../runtime/index.js';
import { quoteKey } from '../base/invalidation.js';

/**
 * A load did not end within `loadTimeoutMs`. The loader keeps running, and the next read starts another load.
 *
 * @publicApi
 */
export class GwyhLoadTimeoutError extends GwyhError {
  override readonly name = 'GwyhLoadTimeoutError';

  constructor(
    /** The key that was being loaded, without its namespace. */
    readonly key: string,
    /** The limit, in milliseconds. */
    readonly timeoutMs: number,
  ) {
    super(
      `The load of the cache key ${quoteKey(key)} did not end within ${timeoutMs} ms. ` +
        'Check its source, or raise "loadTimeoutMs".',
    );
  }
}
