/** Lists the provider instances of the Nest application that created a node. `GwyhModule` sets it. */
export const applicationProviders = new WeakMap<object, () => unknown[]>();
