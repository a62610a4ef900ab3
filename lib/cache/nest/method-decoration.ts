import { GwyhError } from '../../runtime/index.js';
import { noteSetup, optionsProviders } from '../../shared/index.js';
import { isOptionsDependency } from './options-dependencies.js';
import { GwyhCache } from '../api/gwyh-cache.js';
import { chainOf } from '../values/classes.js';
import type { Method } from './intercept.js';
import { listOf, metadata } from './metadata.js';
import { isWithoutCache } from './without-cache.js';
import { isObservable } from '../base/is-observable.js';
import { runWithArguments } from '../writing/scope.js';

/** Where `@Inject()` lists the properties of a class. Spelled out, because this entry point does not load Nest. */
const PROPERTY_DEPS_METADATA = 'self:properties_metadata';
const OPTIONAL_PROPERTY_DEPS_METADATA = 'optional:properties_metadata';

const UNIT_TEST_ADVICE = 'In a unit test, call withoutCache() of "nestjs-gwyh/testing"';

/** The property that receives the cache. Nest prints the description if the application has no such provider. */
const CACHE = Symbol(
  `GwyhCache for @GwyhCached() and @GwyhInvalidates(): import GwyhCacheModule.forRoot(). ${UNIT_TEST_ADVICE}`,
);

/** Takes its place under `withoutCache()`. */
const OPTIONAL_CACHE = Symbol('GwyhCache');

/** Takes its place in a class that the cache itself depends on. Such an instance looks the cache up when it is called. */
const MODULE_REF = Symbol('ModuleRef');

type Decorator = '@GwyhCached()' | '@GwyhInvalidates()';

interface Injected {
  [CACHE]?: GwyhCache;
  [OPTIONAL_CACHE]?: GwyhCache;
  [MODULE_REF]?: object;
}

type Target = [prototype: object, name: string | symbol, descriptor: PropertyDescriptor];

export interface Call {
  readonly cache: GwyhCache;
  /** Names the decorator and the method in messages. */
  readonly label: string;
  readonly instance: object;
  readonly args: unknown[];
  /** Runs the method itself. */
  readonly proceed: () => Promise<unknown>;
}

const decoratedPrototypes = { '@GwyhCached()': new WeakSet<object>(), '@GwyhInvalidates()': new WeakSet<object>() };

/**
 * Replaces a method with one that calls `intercept`, and has Nest inject the cache into the instances of its class.
 * Each instance thus uses the cache of its own application, whatever its scope. Throws for a misplaced decorator.
 */
export function decorateMethod(
  decorator: Decorator,
  [prototype, name, descriptor]: Target,
  intercept: (call: Call) => Promise<unknown>,
  warnOfMisuse: (firstCall: Call) => void,
): void {
  const label = checkMethod(decorator, [prototype, name, descriptor]);
  const method = descriptor.value as Method;

  async function callMethod(instance: object, args: unknown[]): Promise<unknown> {
    const result = await method.apply(instance, args);
    // Its work would begin only after the decorator's.
    if (isObservable(result)) throw new GwyhError(`${label} returned an Observable. Return lastValueFrom() of it.`);
    return result;
  }

  let isFirstCall = true;

  // Not async, because that would make each hit more expensive.
  function decorated(this: Injected | undefined, ...args: unknown[]): Promise<unknown> {
    if (isWithoutCache()) return callMethod(this!, args);
    try {
      const cache = this?.[CACHE] ?? this?.[OPTIONAL_CACHE] ?? lookUpCache(this);
      // The factory of the options may read. A write could not be invalidated yet.
      if (cache === 'pending' && decorator === '@GwyhCached()') return callMethod(this!, args);
      if (cache === undefined || cache === 'pending') throw missingCacheError(label);
      const call: Call = { cache, label, instance: this!, args, proceed: () => callMethod(this!, args) };
      if (isFirstCall) warnOfMisuse(call);
      isFirstCall = false;
      return Promise.resolve(runWithArguments(args, () => intercept(call)));
    } catch (error) {
      return Promise.reject(error);
    }
  }

  // Other decorators tell an async method by its constructor.
  Object.setPrototypeOf(decorated, Object.getPrototypeOf(callMethod));
  // The decorators that ran before this one have left their marks on the function.
  const { prototype: _prototype, ...properties } = Object.getOwnPropertyDescriptors(method);
  Object.defineProperties(decorated, properties);
  for (const key of metadata.getOwnMetadataKeys(method)) {
    metadata.defineMetadata(key, metadata.getMetadata(key, method), decorated);
  }
  descriptor.value = decorated;
  if (!Object.values(decoratedPrototypes).some(each => each.has(prototype))) injectCache(prototype);
  decoratedPrototypes[decorator].add(prototype);
}

function injectCache(prototype: object): void {
  noteSetup({ hasCacheDecorator: true });
  // The decorated class may also be in a testing module, where `useMocker()` supplies only what a class injects.
  const isLate = (): boolean =>
    isOptionsDependency(prototype.constructor) && optionsProviders.lookup?.mayDeadlock(GwyhCache) === true;
  // Nest reads these when it creates an instance: after any `withoutCache()` and `forRootAsync()`.
  const dependency = {
    get key(): symbol {
      if (isLate()) return MODULE_REF;
      return isWithoutCache() ? OPTIONAL_CACHE : CACHE;
    },
    get type(): unknown {
      return isLate() ? optionsProviders.lookup!.token : GwyhCache;
    },
  };
  addToMetadata(PROPERTY_DEPS_METADATA, dependency, prototype);
  addToMetadata(OPTIONAL_PROPERTY_DEPS_METADATA, OPTIONAL_CACHE, prototype);
}

function lookUpCache(instance: Injected | undefined): GwyhCache | 'pending' | undefined {
  if (instance?.[MODULE_REF] === undefined) return undefined;
  const cache = optionsProviders.lookup!.find(instance[MODULE_REF], GwyhCache) as GwyhCache | 'pending' | undefined;
  if (cache !== 'pending') instance[CACHE] = cache;
  return cache;
}

/** Gives the cache to the providers that Nest did not construct, and so did not inject: `useFactory` and `useValue`. */
export function supplyCache(cache: GwyhCache, providers: readonly unknown[]): void {
  for (const provider of providers) {
    const isDecorated = hasDecorator(provider, '@GwyhCached()') || hasDecorator(provider, '@GwyhInvalidates()');
    const instance = provider as Injected;
    if (isDecorated && instance[MODULE_REF] === undefined) instance[CACHE] ??= instance[OPTIONAL_CACHE] ?? cache;
  }
}

function addToMetadata(key: string, item: unknown, { constructor }: object): void {
  const items = listOf(key, constructor);
  if (!items.includes(item)) metadata.defineMetadata(key, [...items, item], constructor);
}

function missingCacheError(label: string): GwyhError {
  return new GwyhError(
    `${label} has no cache. Call it on a provider or controller of an application that imports GwyhCacheModule, ` +
      `and not before onModuleInit(). ${UNIT_TEST_ADVICE}.`,
  );
}

export function hasDecorator(provider: unknown, decorator: Decorator): boolean {
  return chainOf(provider).some(each => decoratedPrototypes[decorator].has(each));
}

/** Returns the words that name the method in errors. */
function checkMethod(decorator: Decorator, [prototype, name, descriptor]: Target): string {
  if (typeof name === 'object') throw new GwyhError(`${decorator} needs "experimentalDecorators" in tsconfig.json.`);
  const type = typeof prototype === 'function' ? prototype : prototype.constructor;
  const label = `${decorator} on ${type.name}${name === undefined ? '' : `.${String(name)}`}`;
  if (typeof prototype === 'function' || typeof descriptor?.value !== 'function') {
    throw new GwyhError(`${label} is misplaced. Put it on a method that is not static.`);
  }
  if (typeof metadata.defineMetadata !== 'function') {
    throw new GwyhError(`${label} needs Nest. Import "@nestjs/common" before the class, or use GwyhCache itself.`);
  }
  const returnType = metadata.getMetadata('design:returntype', prototype, name) as Function | undefined;
  // The compiler records nothing for an inferred type, and `Object` for an interface or a union.
  const mayBePromise = returnType === undefined || returnType === Object || 'then' in (returnType.prototype ?? {});
  if (!mayBePromise || /Generator/.test(descriptor.value.constructor.name)) {
    throw new GwyhError(`${label} needs a method that returns a promise. Make it async, and return one value.`);
  }
  return label;
}
