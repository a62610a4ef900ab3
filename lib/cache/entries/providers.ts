import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { PROVIDER_ORIGIN } from '../../shared/index.js';
import { chainOf } from '../values/classes.js';
import type { MethodIdentity } from './methods.js';

/** Tells the providers of one class apart. An object that is no provider, such as a guard, has none. */
const NUMBER = Symbol('provider');

type Provider = { readonly [NUMBER]?: number; readonly [PROVIDER_ORIGIN]?: Provider };

/** Returns the identity that a cached method has on an instance. */
type Identify = (instance: Provider, providers?: Providers) => MethodIdentity;

/** The cached methods that each prototype declares. */
const declarations = new WeakMap<object, Identify[]>();

let lastId = 0;

/** A method that two classes inherit has two identities, since each may read its own table. So has one of two providers. */
export function declareMethod(prototype: object, name: string | symbol): Identify {
  const byClass = new WeakMap<object, Map<number, MethodIdentity>>();
  // The declaring class separates an override from the method that it calls through `super`.
  const nameOn = (type: Function): string => `${type.name} ${prototype.constructor.name}.${String(name)}`;
  const identify: Identify = (instance, providers) => {
    const provider = instance[PROVIDER_ORIGIN] ?? instance;
    providers?.meet(provider);
    // A Proxy around the provider may wrap the function that `instance.constructor` returns.
    const type: Function = Object.getPrototypeOf(instance).constructor;
    const methods = byClass.getOrInsertComputed(type, () => new Map());
    return methods.getOrInsertComputed(provider[NUMBER] ?? 0, () => ({ id: ++lastId, name: nameOn(type) }));
  };
  Object.defineProperty(prototype, PROVIDER_ORIGIN, { value: undefined, writable: true });
  declarations.getOrInsert(prototype, []).push(identify);
  return identify;
}

/** The providers and controllers of one application that have cached methods. */
export class Providers {
  private readonly atStartup = new Map<string, Set<MethodIdentity>>();
  /** The prototypes whose instances are no providers, so that each call does not list the providers again. */
  private readonly unlisted = new WeakSet<object>();

  constructor(private readonly node: GwyhNode) {
    if (!node.isRunning) cacheInternalsOf(node).beforeStartupHooks?.(() => this.listMethods());
  }

  /** Call before a method of the instance is identified. It may belong to a lazy module. */
  meet(instance: Provider): void {
    if (instance[NUMBER] !== undefined || this.unlisted.has(Object.getPrototypeOf(instance))) return;
    this.numberAll();
    if (instance[NUMBER] === undefined) this.unlisted.add(Object.getPrototypeOf(instance));
  }

  /** Why another replica could mean another method by this one's name. It may have loaded other lazy modules. */
  doubtAbout(method: MethodIdentity): 'lazy' | 'same-name' | undefined {
    const namesakes = this.atStartup.get(method.name);
    if (!namesakes?.has(method)) return 'lazy';
    return namesakes.size > 1 ? 'same-name' : undefined;
  }

  private listMethods(): void {
    const methods = this.numberAll().flatMap(each => declarationsOf(each).map(identify => identify(each)));
    for (const method of methods) this.atStartup.getOrInsert(method.name, new Set()).add(method);
  }

  private numberAll(): Provider[] {
    const all = cacheInternalsOf(this.node).listOrigins?.() ?? [];
    const providers = all.filter((each): each is Provider => declarationsOf(each).length > 0);
    for (const provider of providers)
      Reflect.defineProperty(provider, NUMBER, { value: provider[NUMBER] ?? ++lastId, configurable: true });
    return providers;
  }
}

function declarationsOf(provider: unknown): Identify[] {
  return chainOf(provider).flatMap(each => declarations.get(each) ?? []);
}
