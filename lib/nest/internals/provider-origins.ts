import type { ModulesContainer, NestContainer } from '@nestjs/core';
import { InstanceWrapper } from '@nestjs/core/injector/instance-wrapper.js';
import { PROVIDER_ORIGIN } from '../../shared/index.js';
import { wrappersOf } from './container.js';
import { expectMethods } from './expect-of-nest.js';

/** Each returns the place in which Nest will keep a further instance of a provider. The second names its consumer. */
const METHODS = ['cloneStaticInstance', 'cloneTransientInstance'];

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

/** The providers and controllers. A transient one that has consumers is listed once for each. */
export function listOrigins(modules: ModulesContainer): unknown[] {
  return wrappersOf(modules).flatMap(wrapper => [...(origins.get(wrapper)?.values() ?? [wrapper.instance])]);
}

/** The provider's own origin is the placeholder that Nest keeps in place of a singleton. */
function originOf(wrapper: InstanceWrapper, consumerId: string | undefined): object {
  const byConsumer = origins.getOrInsertComputed(wrapper, () => new Map());
  const isConsumer = byConsumer.has(consumerId) || isLasting(wrapper, consumerId);
  if (!isConsumer) return byConsumer.getOrInsert(undefined, wrapper.instance);
  return byConsumer.getOrInsertComputed(consumerId, () => Object.create(wrapper.metatype!.prototype));
}

/** False for `ModuleRef.resolve()`, and for the class of `ModuleRef.create()`, which gets a new id each time. */
function isLasting({ id: ownId, host }: InstanceWrapper, consumerId: string | undefined): boolean {
  // The id of a transient consumer begins with that of its own consumer.
  const [first, ...inner] = consumerId?.split(':') ?? [];
  if (first === undefined || (first === ownId && inner.length === 0)) return false;
  const modules = (host!['container'] as NestContainer).getModules();
  return wrappersOf(modules, ['providers', 'controllers', 'injectables', 'middlewares']).some(({ id }) => id === first);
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
