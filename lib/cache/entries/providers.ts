import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { PROVIDER_ORIGIN, type ProviderName } from '../../shared/index.js';
import type { BusClient } from '../bus/bus-client.js';
import { chainOf } from '../values/classes.js';
import { areIdentical, createName, findLookalike, nameLookalike } from './lookalikes.js';
import type { MethodIdentity } from './methods.js';

/** Tells the providers of one class apart, by the identity of its value. */
const NAME = Symbol('provider');

/** Stands for all objects if no `GwyhModule` lists the providers. */
const NO_PROVIDER = createName();

type Provider = { readonly [NAME]?: ProviderName; readonly [PROVIDER_ORIGIN]?: Provider };

/** Returns the identity that a cached method has on an instance. */
type Identify = (instance: Provider, providers: Providers | undefined) => MethodIdentity;

/** The prototypes that declare a cached method. */
const declaring = new WeakSet<object>();

let lastId = 0;

/** A method that two classes inherit has two identities, since each may read its own table. So has one of two providers. */
export function declareMethod(prototype: object, name: string | symbol): Identify {
  const byClass = new WeakMap<object, WeakMap<ProviderName, MethodIdentity>>();
  // Most methods have one identity, whose hits then need no lookup.
  let last: { provider: ProviderName; type: Function; method: MethodIdentity } | undefined;
  // The declaring class separates an override from the method that it calls through `super`. Mixins may share a name.
  const owner = prototype.constructor.name;
  const depth = chainOf(prototype).filter(each => each !== prototype && each.constructor?.name === owner).length;
  const declaration = `${owner}${depth || ''}.${String(name)}`;
  Object.defineProperty(prototype, PROVIDER_ORIGIN, { value: undefined, writable: true });
  declaring.add(prototype);
  return (instance, providers) => {
    const origin = instance[PROVIDER_ORIGIN] ?? instance;
    const provider = origin[NAME] ?? findLookalike(origin) ?? providers?.findName(origin) ?? NO_PROVIDER;
    // A Proxy around the provider may wrap the function that `instance.constructor` returns.
    const type: Function = Object.getPrototypeOf(instance).constructor;
    if (last?.provider === provider && last.type === type) return last.method;
    const create = () => ({
      id: ++lastId,
      name: `${provider.text}${type.name} ${declaration}`,
      doubt: provider.doubt,
    });
    const method = byClass.getOrInsertComputed(type, () => new WeakMap()).getOrInsertComputed(provider, create);
    last = { provider, type, method };
    return method;
  };
}

/** Names the providers and controllers of one application that have cached methods. */
export class Providers {
  private listed: readonly unknown[] = [];

  constructor(private readonly parts: { readonly node: GwyhNode; readonly client: BusClient }) {
    if (!parts.node.isRunning) cacheInternalsOf(parts.node).beforeStartupHooks?.(() => this.nameAll());
  }

  /** For an object without a name. It may belong to a lazy module, or stand for a request-scoped consumer. */
  findName(origin: Provider): ProviderName | undefined {
    const isConsumer = origin[PROVIDER_ORIGIN] === origin;
    // Naming takes much longer than listing, and `ModuleRef.create()` may bring a new object for each job.
    // The list may hold a Proxy in place of the origin, so any new provider counts.
    const providers = cacheInternalsOf(this.parts.node).listProviders?.();
    if (providers === undefined) return undefined;
    if (isConsumer || !areIdentical(providers, this.listed)) this.nameAll();
    this.listed = providers;
    return origin[NAME] ?? nameLookalike(origin, this.parts.client);
  }

  private nameAll(): void {
    for (const [origin, name] of cacheInternalsOf(this.parts.node).listOrigins?.() ?? []) {
      if (!chainOf(origin).some(each => declaring.has(each))) continue;
      const value = (origin as Provider)[NAME] ?? name;
      Reflect.defineProperty(origin as Provider, NAME, { value, configurable: true });
    }
  }
}
