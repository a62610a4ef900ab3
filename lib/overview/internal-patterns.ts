import { handlersOf, type Observation } from './observation.js';

/** The requests and channels of the cache and the adapters. */
export function isInternal(pattern: string): boolean {
  return /^(channel:)?gwyh[:.]/.test(pattern);
}

/** The internal patterns that may be hidden, which are those that fail nowhere. */
export function findHideable(members: readonly Observation[]): Set<string> {
  const rates = members.flatMap(member => member.rates ?? []);
  const patterns = new Set([...members.flatMap(handlersOf), ...rates].map(({ pattern }) => pattern));
  for (const { pattern, errors } of rates) if (errors > 0) patterns.delete(pattern);
  return new Set([...patterns].filter(isInternal));
}

export function withoutRatesOf(hidden: ReadonlySet<string>, members: readonly Observation[]): Observation[] {
  return members.map(member => ({ ...member, rates: member.rates?.filter(({ pattern }) => !hidden.has(pattern)) }));
}
