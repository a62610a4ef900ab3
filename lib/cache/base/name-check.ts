import { type Log, LogThrottle } from '../../runtime/internal.js';
import { quoteKey } from './invalidation.js';
import { prefixOf } from './key-prefix.js';

const MAX_PREFIXES = 20;

/** What a template literal makes of a wrong value. A longer word, such as `undefinedFields`, is no such mark. */
const MARK = /undefined(?![a-zA-Z])|\[object [A-Z]\w{0,30}\]/;

const TAG_PARAMETERS =
  'In @GwyhCached(), "tags" gets the result and then the arguments: (result, id) => [...]. In @GwyhInvalidates(), ' +
  'it gets only the arguments: id => [...].';

/** Warns once for each prefix of a key or tag that was built from `undefined` or from an object. */
export class NameCheck {
  private readonly throttle = new LogThrottle(performance, Infinity, MAX_PREFIXES);

  constructor(private readonly logger: Log) {}

  check(kind: 'key' | 'tag', name: string): void {
    // Quicker than the pattern, and tags are also checked on a hit in a transaction.
    if (!name.includes('undefined') && !name.includes('[object ')) return;
    const mark = MARK.exec(name)?.[0];
    if (mark === undefined || !this.throttle.admit(`${kind} ${prefixOf(name)}`)) return;
    const sentences = [
      `The cache ${kind} ${quoteKey(name)} contains "${mark}", so different calls may share an entry, and ` +
        'invalidations may miss the intended entry.',
      remedyFor(mark),
      ...(kind === 'tag' ? [TAG_PARAMETERS] : []),
      `If the ${kind} is correct, as with an optional argument, add "GWYH_CACHE_KEY_UNDEFINED" to "mutedWarnings".`,
    ];
    this.logger.warn('GWYH_CACHE_KEY_UNDEFINED', sentences.join(' '));
  }
}

function remedyFor(mark: string): string {
  if (mark === 'undefined') return "Check the values that it is built from. An ORM's result may have no id.";
  if (mark === '[object Promise]') return 'Await the value that it is built from.';
  return "Build it from the object's properties, or with JSON.stringify().";
}
