import type { ModulesContainer, NestContainer } from '@nestjs/core';
import { InstanceWrapper } from '@nestjs/core/injector/instance-wrapper.js';
import type { Module } from '@nestjs/core/injector/module.js';
import { PROVIDER_ORIGIN, type ProviderName } from '../../shared/index.js';
import { wrappersOf } from './container.js';
import { expectMethods } from './expect-of-nest.js';

/** Each returns the place in which Nest will keep a further instance of a provider. The second names its consumer. */
const METHODS = ['cloneStaticInstance', 'cloneTransientInstance'];

/** Differs in each process. Nest adds the first to a token such as `APP_GUARD`, and `mixin()` names a class like the second. */
const RANDOM_NAME = / \(UUID: [^)]*\)|\b[\da-f]{21}\b/g;

type Clone = (this: InstanceWrapper, contextId: unknown, consumerId?: string) => { instance: object };

/** By provider, and then by consumer. */
const origins = new WeakMap<InstanceWrapper, Map<string | undefined, object>>();
let isInstalled = false;

/**
 * Tells the cache which provider a request-scoped or transient instance comes from. Its class does not show that, since
 * two modules may provide one class with different dependencies, and each consumer may configure its transient instance.
 */
export function markOrigins(): void {
  if (isInstalled) return;
  isInstalled = true;
  expectMethods(InstanceWrapper.prototype, 'InstanceWrapper', METHODS);
  const prototype = InstanceWrapper.prototype as unknown as Record<string, Clone>;
  for (const name of METHODS) {
    const original = prototype[name]!;
    prototype[name] = function (contextId, consumerId) {
      const host = original.call(this, contextId, consumerId);
      // For a singleton, Nest returns the place that it has already.
      const isFurther = host.instance !== this.instance && PROVIDER_ORIGIN in Object(this.metatype?.prototype);
      if (isFurther) markInstances(host, originOf(this, consumerId));
      return host;
    };
  }
}

/**
 * Returns a function that lists the providers and controllers, and a transient one once more for each consumer. Nest's
 * ids are random, so each is named by its module and token, and by those of its consumers. Call this before any lazy
 * module is loaded.
 */
export function originsIn(modules: ModulesContainer): () => (readonly [unknown, ProviderName])[] {
  const eagerModules = [...modules.values()];
  return () => {
    const texts = new Map(eagerModules.flatMap(textsIn));
    const namesakes = Map.groupBy(texts.values(), text => text);
    const all = Array.from(pathsOfOrigins(modules), ([origin, paths]) => {
      const parts = [...paths].flatMap(path => path.split(':')).map(id => texts.get(id));
      return { origin, parts, className: classNameOf(origin) };
    });
    const byClass = Map.groupBy(all, ({ className }) => className);
    return all.map(({ origin, parts, className }) => {
      const text = `${parts.join(' ')} `;
      if (parts.includes(undefined)) return [origin, { text, doubt: 'lazy' }];
      // Its class identifies it, also to a replica that has it in another module, or runs release 0.16.0.
      if (byClass.get(className)!.length === 1) return [origin, { text: '', doubt: undefined }];
      return [origin, { text, doubt: parts.some(part => namesakes.get(part!)!.length > 1) ? 'same-name' : undefined }];
    });
  };
}

/**
 * A path is the id of a provider, followed by those of its consumers. An origin has several if a factory returns another
 * provider. That may be a different one on another replica, so the factory's path alone does not identify it.
 */
function pathsOfOrigins(modules: ModulesContainer): Map<unknown, Set<string>> {
  const paths = new Map<unknown, Set<string>>();
  for (const wrapper of wrappersOf(modules).filter(({ isAlias }) => !isAlias))
    for (const [consumerId, origin] of [...(origins.get(wrapper) ?? []), [undefined, wrapper.instance]])
      paths.getOrInsert(origin, new Set()).add(consumerId === undefined ? wrapper.id : `${wrapper.id}:${consumerId}`);
  return paths;
}

function classNameOf(origin: unknown): string | undefined {
  try {
    return Object.getPrototypeOf(Object(origin))?.constructor?.name;
  } catch {
    // A proxy of a per-request provider may refuse inspection outside a request.
    return undefined;
  }
}

/** By id. `name` is that of the class, if the provider has one. */
function textsIn(module: Module): [string, string][] {
  return consumersIn(module).map(({ id, token, name }) => {
    const text = `${module.name}.${typeof token === 'function' ? token.name : String(token)}:${String(name)}`;
    return [id, text.replaceAll(RANDOM_NAME, '')];
  });
}

/** The provider's own origin is the placeholder that Nest keeps in place of a singleton. */
function originOf(wrapper: InstanceWrapper, consumerId: string | undefined): object {
  const byConsumer = origins.getOrInsertComputed(wrapper, () => new Map());
  const isConsumer = byConsumer.has(consumerId) || isLasting(wrapper, consumerId);
  if (!isConsumer) return byConsumer.getOrInsert(undefined, wrapper.instance);
  return byConsumer.getOrInsertComputed(consumerId, () => {
    const origin = Object.create(wrapper.metatype!.prototype);
    return Object.defineProperty(origin, PROVIDER_ORIGIN, { value: origin });
  });
}

/** False for `ModuleRef.resolve()`, and for the class of `ModuleRef.create()`, which gets a new id each time. */
function isLasting({ id: ownId, host }: InstanceWrapper, consumerId: string | undefined): boolean {
  // The id of a transient consumer begins with that of its own consumer.
  const [first, ...inner] = consumerId?.split(':') ?? [];
  if (first === undefined || (first === ownId && inner.length === 0)) return false;
  const modules = (host!['container'] as NestContainer).getModules();
  return [...modules.values()].flatMap(consumersIn).some(({ id }) => id === first);
}

function consumersIn({ providers, controllers, injectables, middlewares }: Module): InstanceWrapper[] {
  return [providers, controllers, injectables, middlewares].flatMap(wrappers => [...wrappers.values()]);
}

/** The place holds an empty object of the class, until Nest has called the constructor. */
function markInstances(host: { instance: object }, origin: object): void {
  let current = host.instance;
  const set = (instance: object): void => {
    current = instance;
    Reflect.defineProperty(Object(instance), PROVIDER_ORIGIN, { value: origin, configurable: true });
  };
  set(current);
  Object.defineProperty(host, 'instance', { get: () => current, set });
}
