/** All that differs between the transports: how Nest is connected to each. */
import 'reflect-metadata';
import { Controller, type LoggerService, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  type ClientProxy,
  ClientsModule,
  EventPattern,
  type MicroserviceOptions,
  Payload,
  Transport,
} from '@nestjs/microservices';
import type { MemberSetup } from './setup.js';

export interface Application {
  readonly client: ClientProxy;
  /** Whether this many other members are connected, as far as this one can know. */
  reaches(others: number): boolean;
}

const CLIENT = 'CLIENT';

export async function createApplication<Event>(
  setup: MemberSetup,
  logger: LoggerService,
  onEvent: (event: Event) => unknown,
): Promise<Application> {
  const { service, handles, emits, queue, concurrency, bind, addresses } = setup;
  @Controller()
  class EventsController {
    @EventPattern(handles)
    handle(@Payload() event: Event): unknown {
      return onEvent(event);
    }
  }
  const controllers = handles === undefined ? [] : [EventsController];

  if (setup.transport === 'gwyh') {
    const { GwyhClientProxy, GwyhModule, GwyhNode } = await import('../../../../lib/index.js');
    const keys = [`hex:${'0123456789abcdef'.repeat(4)}`];
    // On NATS, a member that handles its own pattern gets its own events.
    const deliverToSelf = handles === emits;
    const gwyh = GwyhModule.forRoot({ service, keys, bind, peers: addresses, queue, concurrency, deliverToSelf });
    @Module({ imports: [gwyh], controllers })
    class GwyhApplication {}
    const app = await NestFactory.createApplicationContext(GwyhApplication, { logger });
    const node = app.get(GwyhNode);
    return { client: app.get(GwyhClientProxy), reaches: others => node.isReady && node.members().length === others };
  }

  const transport = Transport.NATS as const;
  @Module({
    imports: [ClientsModule.register([{ name: CLIENT, transport, options: { servers: addresses } }])],
    controllers,
  })
  class NatsApplication {}
  const options = { servers: addresses, queue };
  const app = await NestFactory.createMicroservice<MicroserviceOptions>(NatsApplication, {
    transport,
    options,
    logger,
  });
  await app.listen();
  const client = app.get<ClientProxy>(CLIENT);
  await client.connect();
  return { client, reaches: () => true };
}
