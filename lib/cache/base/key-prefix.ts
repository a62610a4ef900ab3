/** The bound of a table with a row for each prefix. Keys that begin with a token have a prefix each. */
export const MAX_PREFIXES = 1_000;

/** The options of such an LRUCache. Its option `max` would allocate all rows up front. */
export const PREFIX_TABLE = { maxSize: MAX_PREFIXES, sizeCalculation: (): number => 1 };

/** What the keys of one method have in common, such as `user` of `user:7`. Warnings are throttled by it. */
export function prefixOf(key: string, namespace: readonly string[] = []): string {
  return [...namespace, key].map(firstWordOf).join(':');
}

/** A key may begin with the number of a tenant. */
function firstWordOf(name: string): string {
  return /^(?:\d+:)*([^\d:]{0,64})/.exec(name)![1];
}
