import type { Log } from '../../runtime/base/log.js';
import { LogThrottle } from '../../runtime/base/log-throttle.js';
import { quoteKey } from './invalidation.js';
import { prefixOf } from './key-prefix.js';

const MAX_PREFIXES = 10;

/** Warns once for each prefix of a tag that was built from the wrong value. */
export class TagWarning {
  private readonly throttle = new LogThrottle(performance, Infinity, MAX_PREFIXES);

  constructor(private readonly logger: Log) {}

  check(tag: string): void {
    const isMistake = tag.includes('[object Object]') || tag.endsWith('undefined');
    if (!isMistake || !this.throttle.admit(prefixOf(tag))) return;
    this.logger.warn(
      'GWYH_CACHE_TAG_SUSPICIOUS',
      `The cache tag ${quoteKey(tag)} was built from an object or from undefined, so invalidations may miss its entries. ` +
        'In @GwyhCached(), "tags" gets the result and then the arguments: (result, id) => [...]. In @GwyhInvalidates(), ' +
        'it gets only the arguments: id => [...].',
    );
  }
}
