import { type Log, LogThrottle } from '../../runtime/internal.js';
import { quoteKey } from './invalidation.js';
import { prefixOf } from './key-prefix.js';

const MAX_PREFIXES = 20;

/** What a template literal makes of a wrong value. A longer word, such as `undefinedFields`, is no such mark. */
const UNDEFINED_MARK = /undefined(?![a-zA-Z])/;
const OBJECT_MARK = /\[object [A-Z]\w{0,30}\]/;

const TAG_PARAMETERS =
  ' In @GwyhCached(), "tags" gets the result and then the arguments: (result, id) => [...]. In @GwyhInvalidates(), ' +
  'it gets only the arguments: id => [...].';

const MUTING = 'add "GWYH_CACHE_KEY_UNDEFINED" to "mutedWarnings".';

/** `undefined` in a key that is read is mostly an optional argument, so the whole process logs only the first. */
let hasLoggedRead = false;

/** Warns of keys and tags that were built from `undefined` or from an object. */
export class NameCheck {
  /** Each has its own limit, so that harmless names cannot silence another kind. */
  private readonly objects = perPrefix();
  private readonly undefinedIn = { read: perPrefix(), invalidation: perPrefix() };

  constructor(private readonly logger: Log) {}

  check(use: 'read' | 'invalidation', kind: 'key' | 'tag', name: string): void {
    // Quicker than the patterns, and tags are also checked on a hit in a transaction.
    if (name.includes('[object ')) this.checkObject(kind, name);
    if (!name.includes('undefined') || !UNDEFINED_MARK.test(name)) return;
    if (use === 'read' && kind === 'key') return this.warnOfRead(name);
    if (!this.undefinedIn[use].admit(`${kind} ${prefixOf(name)}`)) return;
    const remedy = "Check the values that it is built from. An ORM's result may have no id.";
    const message = describe(kind, name, 'undefined', remedy);
    this.logger.warn('GWYH_CACHE_KEY_UNDEFINED', `${message} If the ${kind} is correct, ${MUTING}`);
  }

  private checkObject(kind: 'key' | 'tag', name: string): void {
    const mark = OBJECT_MARK.exec(name)?.[0];
    if (mark === undefined || !this.objects.admit(`${kind} ${prefixOf(name)}`)) return;
    const remedy =
      mark === '[object Promise]'
        ? 'Await the value that it is built from.'
        : "Build it from the object's properties, or with JSON.stringify().";
    this.logger.warn('GWYH_CACHE_KEY_OBJECT', describe(kind, name, mark, remedy));
  }

  private warnOfRead(key: string): void {
    if (hasLoggedRead || this.logger.isMuted('GWYH_CACHE_KEY_UNDEFINED')) return;
    hasLoggedRead = true;
    this.logger.warn(
      'GWYH_CACHE_KEY_UNDEFINED',
      `The cache key ${quoteKey(key)} contains "undefined". That is harmless if it stands for an optional argument. ` +
        'Otherwise different calls share an entry, so check the values that the key is built from. Further reads are ' +
        `not reported. To remove this line, give the argument a default, or ${MUTING}`,
    );
  }
}

function perPrefix(): LogThrottle {
  return new LogThrottle(performance, Infinity, MAX_PREFIXES);
}

function describe(kind: 'key' | 'tag', name: string, mark: string, remedy: string): string {
  return (
    `The cache ${kind} ${quoteKey(name)} contains "${mark}", so different calls may share an entry, and ` +
    `invalidations may miss the intended entry. ${remedy}${kind === 'tag' ? TAG_PARAMETERS : ''}`
  );
}
