import { Controller, type INestApplicationContext, type Type } from '@nestjs/common';
import { ExternalContextCreator, NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import type { GwyhCacheModuleOptions } from '../../../../../lib/cache/index.js';
import type { Cluster, Instance, Service } from '../../nodes/cluster.js';
import { EventLoop } from '../../nodes/event-loop.js';
import type { Library } from '../../nodes/library.js';

export interface ApplicationService extends Service {
  readonly library: Library;
  readonly attempts?: number;
  readonly cacheOptions?: GwyhCacheModuleOptions;
  readonly onDeadLetter?: (data: unknown) => void;
  readonly onShutdown?: (application: Application) => Promise<void>;
}

export interface Application extends Instance {
  readonly service: ApplicationService;
  readonly context: INestApplicationContext;
}

/** Starts a Nest application, because the order of a shutdown, dead letters and `transactions` belong to the modules. */
export async function startApplication(
  cluster: Cluster,
  service: ApplicationService,
  address: string,
): Promise<Application> {
  const { library, concurrency, cacheOptions, onDeadLetter, onShutdown } = service;

  class Root {
    async onApplicationShutdown(): Promise<void> {
      await onShutdown?.(application);
    }
  }

  class DeadLetters {
    @library.OnGwyhUndelivered()
    store({ data }: { data: unknown }): void {
      if (!application.hasCrashed) onDeadLetter!(data);
    }
  }

  const eventLoop = cluster.cpu && new EventLoop(cluster.network, cluster.cpu, cluster.hostOf(address));
  const network = eventLoop?.network ?? cluster.network;
  const options = { ...cluster.nodeOptions(service.name, address), network, ...service.options };
  const root = {
    module: Root,
    imports: [
      library.GwyhModule.forRoot({ ...options, concurrency, requests: true, wildcards: true }),
      ...(cacheOptions ? [library.GwyhCacheModule.forRoot(cacheOptions)] : []),
    ],
    controllers: [controllerOf(service, () => application)],
    providers: onDeadLetter ? [DeadLetters] : [],
  };
  const context = await NestFactory.createApplicationContext(root, { logger: false, abortOnError: false });
  const application: Application = {
    context,
    host: cluster.hostOf(address),
    address,
    service,
    node: context.get(library.GwyhNode),
    client: context.get(library.GwyhClientProxy),
    server: context.get(library.GwyhServer),
    cache: cacheOptions && context.get(library.GwyhCache),
    eventLoop,
    hasJoined: false,
    missedAt: -Infinity,
    stoppedAt: Infinity,
  };
  cluster.add(application);
  return application;
}

/** Runs `work` as Nest runs a route or a resolver, which the cache can tell from other code. */
export function runAsHandler({ context }: Application, work: () => Promise<void>): Promise<void> {
  return context.get(ExternalContextCreator).create({ work }, work, 'work')();
}

function controllerOf({ handlers = [], attempts }: ApplicationService, instance: () => Instance): Type {
  @Controller()
  // oxlint-disable-next-line typescript/no-extraneous-class -- its methods are added below
  class Handlers {}

  for (const { pattern, queue, isRequest, handle } of handlers) {
    const method = { value: (data: { id: number }) => instance().hasCrashed || handle(data, instance()) };
    Object.defineProperty(Handlers.prototype, pattern, method);
    const extras = queue === undefined ? {} : { queue, attempts };
    const decorate = isRequest ? MessagePattern(pattern) : (EventPattern(pattern, extras) as MethodDecorator);
    decorate(Handlers.prototype, pattern, method);
  }
  return Handlers;
}
