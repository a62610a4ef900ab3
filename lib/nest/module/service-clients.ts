import {
  type DynamicModule,
  type FactoryProvider,
  Module,
  type ModuleMetadata,
  type Provider,
  type Type,
} from '@nestjs/common';
import { GwyhArgumentError, GwyhError, GwyhOptionsError, type WithStrings } from '../../runtime/index.js';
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
  /** Providers that the factory needs, and that no imported module exports. Default: none. */
  extraProviders?: Provider[];
}

/**
 * Implemented by the class passed to `GwyhModule.registerClientsAsync()` as `useClass` or `useExisting`.
 *
 * @publicApi
 */
export interface GwyhClientOptionsFactory {
  /** Returns the service and the options. Called once for each client, when the module is initialized. */
  createClientOptions():
    | Pick<GwyhClientRegistration, 'service' | 'confirm' | 'timeoutMs'>
    | Promise<Pick<GwyhClientRegistration, 'service' | 'confirm' | 'timeoutMs'>>;
}

/**
 * A client of `GwyhModule.registerClientsAsync()` whose options come from a class. Set `useClass` or `useExisting`.
 *
 * @publicApi
 */
export interface GwyhClassClientRegistration extends Omit<GwyhAsyncClientRegistration, 'useFactory' | 'inject'> {
  /** A class that the module instantiates. */
  useClass?: Type<GwyhClientOptionsFactory>;
  /** A provider that a global module or one of `imports` exports. */
  useExisting?: Type<GwyhClientOptionsFactory>;
}

/**
 * The module that `GwyhModule.registerClients()` returns. List it in `exports` to pass the clients on.
 *
 * @publicApi
 */
@Module({})
export class GwyhClientsModule {}

type Registration = GwyhClientRegistration | GwyhAsyncClientRegistration | GwyhClassClientRegistration;
type ClientOptions = Awaited<ReturnType<GwyhClientOptionsFactory['createClientOptions']>>;

export function createClientsModule(
  options: readonly Registration[] | { clients: readonly Registration[]; isGlobal?: boolean },
): DynamicModule {
  const { clients, isGlobal } = (Array.isArray(options) ? { clients: options } : { ...options }) as {
    clients?: Registration[];
    isGlobal?: boolean;
  };
  if (!Array.isArray(clients)) throw new GwyhArgumentError('clients', options, 'use [{ name, service }].');
  const providers = clients.flatMap(createProviders);
  const imports = clients.flatMap(client => client.imports ?? []);
  return { module: GwyhClientsModule, global: isGlobal, imports, providers, exports: clients.map(({ name }) => name) };
}

function createProviders(registration: Registration): Provider[] {
  const {
    name,
    module,
    imports: _,
    extraProviders = [],
    inject = [],
    useFactory,
    useClass,
    useExisting,
    ...given
  } = { ...registration } as Partial<GwyhAsyncClientRegistration & GwyhClassClientRegistration>;
  if (!name) throw new GwyhOptionsError('name', name, 'give each client the token by which it is injected.');
  // The options have the same precedence as in Nest's ClientsModule.
  const factoryToken = useFactory === undefined ? (useExisting ?? useClass) : undefined;
  const createOptions = factoryToken === undefined ? useFactory : callOptionsFactory;
  const client: Provider = {
    provide: name,
    inject: [
      // Optional, so that the error can name the remedy.
      { token: module === undefined ? GwyhClientProxy : getGwyhToken(module), optional: true },
      ...(factoryToken === undefined ? inject : [factoryToken]),
    ],
    async useFactory(shared: GwyhClientProxy | undefined, ...injected: [GwyhClientOptionsFactory]) {
      if (shared === undefined) throw missingModuleError(name, module);
      const { service, ...options } = { ...given, ...(await createOptions?.(...injected)) } as ClientOptions;
      return shared.forService(service, options);
    },
  };
  const isOwnFactory = useClass !== undefined && factoryToken === useClass && useExisting === undefined;
  return [client, ...(isOwnFactory ? [useClass] : []), ...extraProviders];
}

function missingModuleError(client: string | symbol, module: string | undefined): GwyhError {
  const options = module === undefined ? '' : `{ name: ${JSON.stringify(module)} }`;
  return new GwyhError(
    `The client "${String(client)}" finds no GwyhModule. Import GwyhModule.forRoot(${options}) in the root module. ` +
      'If you have, pass its "name" as the client\'s "module", and list it in the client\'s "imports" unless it is global.',
  );
}

function callOptionsFactory(factory: GwyhClientOptionsFactory): ClientOptions | Promise<ClientOptions> {
  if (typeof factory?.createClientOptions === 'function') return factory.createClientOptions();
  const fix = 'the class in "useClass" or "useExisting" needs a method createClientOptions() that returns { service }.';
  throw new GwyhOptionsError('useClass', factory?.constructor?.name, fix);
}
