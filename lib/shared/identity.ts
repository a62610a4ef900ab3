const IDENTITY = Symbol('nestjs-gwyh.identity');

/**
 * Returns the same token for an object and for every Proxy around it. Use it to compare providers, or as the key of a
 * map: instrumentation such as `@nestjs/observe` wraps a provider once for each of its tokens, and its methods may run on
 * any of these. An object that takes no property is its own token.
 */
export function identityOf(object: object): object {
  if (!Object.hasOwn(object, IDENTITY)) Reflect.defineProperty(object, IDENTITY, { value: {}, configurable: true });
  // Not a plain read, which an automatic mock would answer.
  return (Object.getOwnPropertyDescriptor(object, IDENTITY)?.value as object | undefined) ?? object;
}
