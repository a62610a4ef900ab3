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
  /** Patches Nest's injector, for `mayDeadlock()`. Does nothing the second time. */
  watch(): void;
  /** Whether the provider may be waiting for the class whose properties Nest is reading, in that application. */
  mayDeadlock(token: unknown): boolean;
}

export const optionsProviders: { lookup?: LateLookup; hasAsyncOptions?: true; hasCacheDecorator?: true } = {};

/** The facts come in any order. Only an application with all of them can deadlock, and needs the patch. */
export function noteSetup(fact: typeof optionsProviders): void {
  const { lookup, hasAsyncOptions, hasCacheDecorator } = Object.assign(optionsProviders, fact);
  if (hasAsyncOptions && hasCacheDecorator) lookup?.watch();
}

/** Held weakly, because only the cache's decorators take them, and a factory may refer to a whole application. */
let unexamined: WeakRef<OptionsProvider>[] = [];

/** Keeps each of those for as long as Nest could call its factory. */
const byFactory = new WeakMap<object, OptionsProvider>();

/** It is examined later, when each `forwardRef()` has a target. */
export function noteOptionsProvider(module: { readonly providers?: readonly unknown[] }, token: unknown): void {
  noteSetup({ hasAsyncOptions: true });
  const noted = { module, token };
  const providers = module.providers as { provide?: unknown; useFactory: object }[];
  byFactory.set(providers.find(({ provide }) => provide === token)!.useFactory, noted);
  unexamined = [...unexamined.filter(each => each.deref() !== undefined), new WeakRef(noted)];
}

/** Returns those that were noted since the last call. */
export function takeOptionsProviders(): OptionsProvider[] {
  return unexamined.splice(0).flatMap(each => each.deref() ?? []);
}
