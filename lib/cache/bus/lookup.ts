import type { CacheStatus } from '../../runtime/index.js';
import { maskKey } from '../../shared/index.js';
import { type CacheName, parseId, targetsOf } from '../base/cache-name.js';
import { CACHE_TYPES, type CacheTopic } from '../base/invalidation.js';
import type { EntryFacts, Subscriber } from './subscriber.js';

const MAX_ENTRIES = 10;
const MAX_NAMES = 50;
const MAX_NAMESPACES = 5;

/** Searching this many ids for other namespaces takes a few milliseconds. */
const MAX_SEARCHED_IDS = 20_000;

/** An entry, without its value. */
export interface FoundEntry {
  readonly type: CacheStatus['type'];
  /** Since its load began. */
  readonly ageMs: number;
  /** Absent if it has no TTL. */
  readonly expiresInMs?: number;
  readonly tags: readonly string[];
  /** The keys that its loader has read. */
  readonly keysRead: readonly string[];
  /** How many tags and keys are left out. */
  readonly omitted: number;
}

/** What the caches of one node hold of a key or tag. */
export interface Lookup {
  readonly count: number;
  /** Empty for a tag. */
  readonly entries: readonly FoundEntry[];
  /** Some namespaces that have the same name, for an operator who has named the wrong one. */
  readonly otherNamespaces: readonly (readonly string[])[];
  /** The names above that this node's logs and spans show in another form, each with that form. */
  readonly masked?: Readonly<Record<string, string>>;
}

export function lookUp(caches: readonly Subscriber[], wanted: CacheName, now: number): Lookup {
  let count = 0;
  const entries: FoundEntry[] = [];
  for (const { topic, invalidation } of targetsOf(wanted)) {
    for (const cache of caches.filter(each => each.topic === topic)) {
      if (wanted.kind === 'tag') {
        count += cache.countWithTag?.(invalidation.id) ?? 0;
        continue;
      }
      const facts = cache.inspect(invalidation.id);
      if (facts === undefined) continue;
      count++;
      if (entries.length < MAX_ENTRIES) entries.push(describe(topic, facts, now));
    }
  }
  const names = [wanted.name, ...entries.flatMap(({ tags, keysRead }) => [...tags, ...keysRead])];
  const masked = names.map(name => [name, maskKey(name)]).filter(([name, form]) => name !== form);
  const otherNamespaces = findOtherNamespaces(caches, wanted);
  return { count, entries, otherNamespaces, ...(masked.length > 0 && { masked: Object.fromEntries(masked) }) };
}

function describe(topic: CacheTopic, { since, expiresInMs, ...ids }: EntryFacts, now: number): FoundEntry {
  const namesOf = (list: readonly string[]): string[] => [
    ...new Set(list.flatMap(id => parseId(topic, id).name ?? [])),
  ];
  const tags = namesOf(ids.tags);
  const keysRead = namesOf(ids.keysRead);
  return {
    type: CACHE_TYPES[topic],
    ageMs: Math.round(now - since.at),
    expiresInMs: expiresInMs === Infinity ? undefined : Math.round(expiresInMs),
    tags: tags.slice(0, MAX_NAMES),
    keysRead: keysRead.slice(0, MAX_NAMES),
    omitted: Math.max(0, tags.length - MAX_NAMES) + Math.max(0, keysRead.length - MAX_NAMES),
  };
}

function findOtherNamespaces(caches: readonly Subscriber[], wanted: CacheName): string[][] {
  const targets = targetsOf(wanted);
  const found: string[][] = [];
  for (const cache of caches) {
    for (const id of Iterator.from(cache.ids(wanted.kind)).take(Math.ceil(MAX_SEARCHED_IDS / caches.length))) {
      if (found.length === MAX_NAMESPACES) break;
      if (!id.endsWith(wanted.name)) continue;
      const isWanted = targets.some(({ topic, invalidation }) => topic === cache.topic && invalidation.id === id);
      const { namespace, name } = parseId(cache.topic, id);
      if (name === wanted.name && !isWanted) found.push(namespace);
    }
  }
  return found;
}
