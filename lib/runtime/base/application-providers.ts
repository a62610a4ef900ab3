/**
 * Lists the provider instances of the Nest application that created a node: all of them, or the singletons that have a
 * token. `GwyhModule` sets it.
 */
export const applicationProviders = new WeakMap<object, (token?: unknown) => unknown[]>();
