// What `GwyhModule` tells the cache's decorators before a node exists. The cache's entry point does not load Nest.

/** The provider of a `forRootAsync()` that the cache waits for, and the dynamic module that lists it. */
export interface OptionsProvider {
  readonly module: object;
  readonly token: unknown;
}

/** Lets an instance find a provider after its own construction. */
export interface LateLookup {
  /** The token of Nest's `ModuleRef`. */
  readonly token: unknown;
  /** Returns the singleton that the module could inject, `pending` until that exists, or undefined if it has none. */
  find(moduleRef: unknown, token: unknown): object | 'pending' | undefined;
}

export const optionsProviders: { readonly unexamined: OptionsProvider[]; lookup?: LateLookup } = { unexamined: [] };

/** It is examined later, when each `forwardRef()` has a target. */
export function noteOptionsProvider(module: object, token: unknown): void {
  optionsProviders.unexamined.push({ module, token });
}
