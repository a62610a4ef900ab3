import { GwyhError } from '../../runtime/index.js';
import { GwyhCache } from '../loading/gwyh-cache.js';

/** Where `@Inject()` lists the properties of a class. Spelled out, because this entry point does not load Nest. */
const PROPERTY_DEPS_METADATA = 'self:properties_metadata';

/** The property that receives the cache. Nest prints the description if the application has no such provider. */
const CACHE = Symbol('GwyhCache for @GwyhCached() and @GwyhInvalidates(): import GwyhCacheModule.forRoot()');

export type Method = (this: object, ...args: unknown[]) => unknown;

/** A call of a decorated method. */
export interface Call {
  readonly cache: GwyhCache;
  readonly instance: object;
  readonly args: unknown[];
  /** Runs the method itself. */
  readonly proceed: () => Promise<unknown>;
}

/** What `reflect-metadata`, which Nest loads, adds to `Reflect`. */
interface Metadata {
  getMetadata(key: unknown, target: object, name?: string | symbol): unknown;
  getOwnMetadataKeys(target: object): unknown[];
  defineMetadata(key: unknown, value: unknown, target: object): void;
}

const metadata = Reflect as unknown as Metadata;
const decoratedPrototypes = new WeakSet<object>();

/**
 * Replaces a method with one that calls `intercept`, and has Nest inject the cache into the instances of its class.
 * Each instance thus uses the cache of its own application, whatever its scope. Throws for a misplaced decorator.
 */
export function decorateMethod(
  decorator: string,
  [prototype, name, descriptor]: [object, string | symbol, PropertyDescriptor],
  intercept: (call: Call) => Promise<unknown>,
): void {
  const label = checkMethod(decorator, prototype, name, descriptor);
  const method = descriptor.value as Method;

  async function callMethod(instance: object, args: unknown[]): Promise<unknown> {
    const result = await method.apply(instance, args);
    // Its work would begin only after the decorator's.
    if (isObservable(result)) throw new GwyhError(`${label} returned an Observable. Return lastValueFrom() of it.`);
    return result;
  }

  async function decorated(this: { [CACHE]?: GwyhCache } | undefined, ...args: unknown[]): Promise<unknown> {
    const cache = this?.[CACHE];
    if (cache !== undefined) return intercept({ cache, instance: this!, args, proceed: () => callMethod(this!, args) });
    throw new GwyhError(
      `${label} has no cache. Call it on a provider or controller of an application that imports GwyhCacheModule, ` +
        'and not before onModuleInit().',
    );
  }

  // The decorators that ran before this one have left their marks on the function.
  const { prototype: _prototype, ...properties } = Object.getOwnPropertyDescriptors(method);
  Object.defineProperties(decorated, properties);
  for (const key of metadata.getOwnMetadataKeys(method)) {
    metadata.defineMetadata(key, metadata.getMetadata(key, method), decorated);
  }
  descriptor.value = decorated;
  injectCache(prototype);
}

/** Gives the cache to the providers that Nest did not construct, and so did not inject: `useFactory` and `useValue`. */
export function supplyCache(cache: GwyhCache, providers: readonly unknown[]): void {
  for (const provider of providers) {
    if (hasDecoratedMethods(provider)) (provider as { [CACHE]?: GwyhCache })[CACHE] ??= cache;
  }
}

function injectCache(prototype: object): void {
  decoratedPrototypes.add(prototype);
  const { constructor } = prototype;
  const properties = (metadata.getMetadata(PROPERTY_DEPS_METADATA, constructor) ?? []) as { key: unknown }[];
  if (properties.some(({ key }) => key === CACHE)) return;
  metadata.defineMetadata(PROPERTY_DEPS_METADATA, [...properties, { key: CACHE, type: GwyhCache }], constructor);
}

function hasDecoratedMethods(provider: unknown): boolean {
  try {
    for (let each = provider; typeof each === 'object' && each !== null; each = Object.getPrototypeOf(each)) {
      if (decoratedPrototypes.has(each)) return true;
    }
  } catch {
    // A proxy of a per-request object may refuse inspection outside a request.
  }
  return false;
}

/** Returns the words that name the method in errors. */
function checkMethod(
  decorator: string,
  prototype: object,
  name: string | symbol,
  descriptor: PropertyDescriptor,
): string {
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

function isObservable(value: unknown): boolean {
  const { subscribe, pipe } = (value ?? {}) as Record<string, unknown>;
  return typeof subscribe === 'function' && typeof pipe === 'function';
}
