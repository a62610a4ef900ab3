import { type Log, LogThrottle } from '../../shared/index.js';
import { quoteKey } from './invalidation.js';
import { prefixOf } from './key-prefix.js';

const MAX_PREFIXES = 20;

/** What a template literal makes of a wrong value. A longer word, such as `undefinedFields`, is no such mark. */
const UNDEFINED_MARK = /undefined(?![a-zA-Z])/g;
const OBJECT_MARK = /\[object [A-Z]\w{0,30}\]/;

const TAG_PARAMETERS =
  ' In @GwyhCached(), "tags" gets the result and then the arguments: (result, id) => [...]. In @GwyhInvalidates(), ' +
  'it gets only the arguments: id => [...].';

/** The text, such as `undefined`, that hints that other calls share the name. `omitted` parts may be undefined. */
export function findMark(name: string, omitted = 0): string | undefined {
  // Quicker than the patterns, and every read comes here.
  const objectMark = name.includes('[object ') ? OBJECT_MARK.exec(name)?.[0] : undefined;
  if (objectMark !== undefined || !name.includes('undefined')) return objectMark;
  return countUndefined(name) > omitted ? 'undefined' : undefined;
}

export function countUndefined(name: string): number {
  return name.match(UNDEFINED_MARK)?.length ?? 0;
}

/** Says why a key with a mark is not cached. Undefined for any other key. */
export function findKeyFlaw(namespace: string, key: string, omitted = 0): string | undefined {
  const inKey = findMark(key, omitted);
  if (inKey !== undefined) return `the key contains "${inKey}"`;
  const inNamespace = findMark(namespace);
  return inNamespace && `the namespace contains "${inNamespace}"`;
}

/** Warns of tags and invalidated keys that were built from `undefined` or from an object. */
export class NameCheck {
  /** Each mark and use has its own limit, so that harmless names cannot silence another kind. */
  private readonly objects = perPrefix();
  private readonly undefinedIn = { read: perPrefix(), invalidation: perPrefix() };

  constructor(private readonly logger: Log) {}

  check(use: 'read' | 'invalidation', kind: 'key' | 'tag', name: string): void {
    const mark = findMark(name);
    if (mark === undefined) return;
    const throttle = mark === 'undefined' ? this.undefinedIn[use] : this.objects;
    if (!throttle.admit(`${kind} ${prefixOf(name)}`)) return;
    this.logger.warn(
      'GWYH_CACHE_INVALIDATION_SUSPECT',
      `The cache ${kind} ${quoteKey(name)} contains "${mark}", so an invalidation may miss the intended entry. ` +
        `${remedyFor(mark)}${kind === 'tag' ? TAG_PARAMETERS : ''}`,
    );
  }
}

function perPrefix(): LogThrottle {
  return new LogThrottle(performance, Infinity, MAX_PREFIXES);
}

function remedyFor(mark: string): string {
  if (mark === 'undefined') return "An ORM's result may have no id, and an optional argument needs a default.";
  if (mark === '[object Promise]') return 'Await the value that it is built from.';
  return "Build it from the object's properties, or with JSON.stringify().";
}
