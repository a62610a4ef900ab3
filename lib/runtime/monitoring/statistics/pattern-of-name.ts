import { CACHE_FETCH_PREFIX, GROUP_NAMESPACE, NEST_NAMESPACE, STATUS_NAMESPACE } from '../../../shared/index.js';
import type { PatternInfo } from './statistics-types.js';

/** How a served or requested name is listed. Undefined for the built-in handlers, which are not listed. */
export function patternOfName(fullName: string, hasWildcards = false): PatternInfo | undefined {
  const split = fullName.indexOf('\0');
  const namespace = fullName.slice(0, split);
  const name = fullName.slice(split + 1);
  const wildcards = hasWildcards || undefined;
  if (namespace === STATUS_NAMESPACE) return undefined;
  // A fetch that fails harms no caller, and those that succeed would dilute the service's error ratio.
  if (fullName.startsWith(CACHE_FETCH_PREFIX)) return undefined;
  if (namespace.startsWith(GROUP_NAMESPACE)) {
    return { kind: 'event', pattern: name, queue: namespace.slice(GROUP_NAMESPACE.length), wildcards };
  }
  const isPlain = namespace === '' || namespace === NEST_NAMESPACE;
  return { kind: 'request', pattern: isPlain ? name : `${namespace}:${name}`, wildcards };
}
