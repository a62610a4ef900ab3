/** What the keys of one method have in common, such as `user` of `user:7`. Warnings are throttled by it. */
export function prefixOf(key: string, namespace: readonly string[] = []): string {
  return [...namespace, key].map(firstWordOf).join(':');
}

/** A key may begin with the number of a tenant. */
function firstWordOf(name: string): string {
  return /^(?:\d+:)*([^\d:]{0,64})/.exec(name)![1];
}
