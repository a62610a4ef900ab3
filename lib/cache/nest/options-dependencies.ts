import { type OptionsProvider, takeOptionsProviders } from '../../shared/index.js';
import { listOf } from './metadata.js';

/** The parts of Nest's dynamic modules and custom providers that lead to other providers. */
interface Definition {
  readonly module?: unknown;
  readonly imports?: readonly unknown[];
  readonly providers?: readonly unknown[];
  readonly provide?: unknown;
  readonly useClass?: unknown;
  readonly useExisting?: unknown;
  readonly inject?: readonly unknown[] | null;
}

const classes = new WeakSet<object>();

/**
 * Whether a `forRootAsync()` injects the class or a subclass, directly or through other providers. The cache is created
 * from those options, so such a class cannot wait for it. This reads the definitions of the modules, because Nest asks
 * for the dependencies of a class before any provider can see the container.
 */
export function isOptionsDependency(type: object): boolean {
  for (const each of takeOptionsProviders()) examine(each);
  return classes.has(type);
}

function examine({ module, token: root }: OptionsProvider): void {
  const providers = providersIn(module);
  const tokens = new Set([root]);
  for (const token of tokens) {
    const listed = providers.filter(provider => provider === token || provider.provide === token);
    // A global module need not be imported. Its classes are usually their own tokens.
    for (const provider of listed.length > 0 ? listed : [token]) {
      const { useClass = provider, useExisting, inject } = (provider ?? {}) as Definition;
      const dependencies = typeof useClass === 'function' ? dependenciesOf(useClass) : [useExisting, ...(inject ?? [])];
      for (const dependency of dependencies.filter(Boolean)) tokens.add(unwrap(dependency));
      for (let type = useClass; typeof type === 'function'; type = Object.getPrototypeOf(type)) classes.add(type);
    }
  }
}

/** The providers of a module, and of all that it imports. */
function providersIn(root: object): Definition[] {
  const modules = new Set<unknown>([root]);
  const providers: unknown[] = [];
  for (const each of modules) {
    const definition = typeof each === 'function' ? definitionOf(each) : (each as Definition | undefined);
    for (const imported of [definition?.module, ...(definition?.imports ?? [])]) modules.add(unwrap(imported));
    providers.push(...(definition?.providers ?? []));
  }
  // A circular file import leaves undefined in a list.
  return providers.filter(Boolean) as Definition[];
}

function definitionOf(moduleClass: object): Definition {
  return { imports: listOf('imports', moduleClass), providers: listOf('providers', moduleClass) };
}

function dependenciesOf(type: object): unknown[] {
  const parameters = [...listOf('design:paramtypes', type)];
  for (const { index, param } of listOf<{ index: number; param: unknown }>('self:paramtypes', type))
    parameters[index] = param;
  const properties = listOf<{ type: unknown }>('self:properties_metadata', type);
  return [...parameters, ...properties.map(property => property.type)];
}

/** Returns the target of a `forwardRef()`, or the token of an optional dependency. */
function unwrap(reference: unknown): unknown {
  if (typeof reference !== 'object' || reference === null) return reference;
  const { forwardRef, token = reference } = reference as { forwardRef?: () => unknown; token?: unknown };
  try {
    return forwardRef === undefined ? token : forwardRef();
  } catch {
    // It belongs to another application, whose files are still loading.
    return undefined;
  }
}
