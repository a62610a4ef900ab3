import { type DynamicModule, type FactoryProvider, Module, type ModuleMetadata, type Provider } from '@nestjs/common';
import { GwyhArgumentError, GwyhOptionsError, type WithStrings } from '../../runtime/index.js';
import { GwyhClientProxy } from '../client/gwyh.client.js';
import type { GwyhServiceOptions } from '../client/gwyh.service-client.js';
import { getGwyhToken } from './named-clusters.js';

/**
 * A client of `GwyhModule.registerClients()`.
 *
 * @publicApi
 */
export interface GwyhClientRegistration extends WithStrings<GwyhServiceOptions> {
  /** The token for `@Inject()`. */
  name: string | symbol;
  /** The `service` option of the members to reach. */
  service: string;
  /** The `name` of the `GwyhModule` to use. Default: the module without a name. */
  module?: string;
  /** Modules that export a factory's providers, or a `GwyhModule` that is not global. */
  imports?: ModuleMetadata['imports'];
}

/**
 * A client of `GwyhModule.registerClientsAsync()`.
 *
 * @publicApi
 */
export interface GwyhAsyncClientRegistration extends Pick<GwyhClientRegistration, 'name' | 'module' | 'imports'> {
  /** Returns the service and the options. */
  useFactory: FactoryProvider<Pick<GwyhClientRegistration, 'service' | 'confirm' | 'timeoutMs'>>['useFactory'];
  /** The providers to pass to the factory. */
  inject?: FactoryProvider['inject'];
}

/**
 * The module that `GwyhModule.registerClients()` returns. List it in `exports` to pass the clients on.
 *
 * @publicApi
 */
@Module({})
export class GwyhClientsModule {}

type Registration = GwyhClientRegistration | GwyhAsyncClientRegistration;

export function createClientsModule(
  options: readonly Registration[] | { clients: readonly Registration[]; isGlobal?: boolean },
): DynamicModule {
  const { clients, isGlobal } = (Array.isArray(options) ? { clients: options } : { ...options }) as {
    clients?: Registration[];
    isGlobal?: boolean;
  };
  if (!Array.isArray(clients)) throw new GwyhArgumentError('clients', options, 'use [{ name, service }].');
  const providers = clients.map(createProvider);
  const imports = clients.flatMap(client => client.imports ?? []);
  return { module: GwyhClientsModule, global: isGlobal, imports, providers, exports: providers };
}

function createProvider(registration: Registration): Provider {
  const {
    name,
    module,
    imports: _,
    inject = [],
    useFactory,
    ...given
  } = { ...registration } as GwyhAsyncClientRegistration;
  if (!name) throw new GwyhOptionsError('name', name, 'give each client the token by which it is injected.');
  return {
    provide: name,
    inject: [module === undefined ? GwyhClientProxy : getGwyhToken(module), ...inject],
    async useFactory(client: GwyhClientProxy, ...injected: unknown[]) {
      const { service, ...options } = { ...given, ...(await useFactory?.(...injected)) };
      return client.forService(service, options);
    },
  };
}
