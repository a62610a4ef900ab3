/** All that differs between the transports: how Nest is connected to each. */
import 'reflect-metadata';
import { type INestApplicationContext, type LoggerService, Module, type Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientsModule, type MicroserviceOptions, Transport } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhModule } from '../../../../lib/index.js';
import type { Contender } from './contenders.js';
import { TIMEOUT_MS } from './workload.js';

/** The argument of a gateway or replica process, as JSON. */
export interface ProcessSetup {
  readonly name: string;
  readonly contender: Contender;
  /** The seeds, or the broker. */
  readonly addresses: string[];
  readonly logsWarnings: boolean;
}

/** The injection token of the gateway's client. */
export const CLIENT = 'CLIENT';

export async function createGateway(setup: ProcessSetup, service: Type): Promise<INestApplicationContext> {
  const nats = { name: CLIENT, transport: Transport.NATS as const, options: { servers: setup.addresses } };
  @Module(
    setup.contender === 'nats'
      ? { imports: [ClientsModule.register([nats])], providers: [service] }
      : { imports: [gwyhModule(setup)], providers: [service, { provide: CLIENT, useExisting: GwyhClientProxy }] },
  )
  class GatewayModule {}
  return NestFactory.createApplicationContext(GatewayModule, { logger: createLogger(setup) });
}

export async function createReplica(setup: ProcessSetup, controller: Type): Promise<INestApplicationContext> {
  const isNats = setup.contender === 'nats';
  const logger = createLogger(setup);
  @Module({ imports: isNats ? [] : [gwyhModule(setup)], controllers: [controller] })
  class ReplicaModule {}
  if (!isNats) return NestFactory.createApplicationContext(ReplicaModule, { logger });
  const app = await NestFactory.createMicroservice<MicroserviceOptions>(ReplicaModule, {
    transport: Transport.NATS,
    // Without gracefulShutdown, which is off by default, NATS would lose the running requests of every deploy.
    options: { servers: setup.addresses, queue: 'replicas', gracefulShutdown: true, gracePeriod: TIMEOUT_MS },
    logger,
  });
  await app.listen();
  return app;
}

function gwyhModule({ addresses }: ProcessSetup) {
  return GwyhModule.forRoot({
    requests: true,
    handlers: 'all',
    keys: [`hex:${'0123456789abcdef'.repeat(4)}`],
    peers: addresses,
  });
}

/** Writes to stderr, because stdout is for the result. */
function createLogger({ contender, name, logsWarnings }: ProcessSetup): LoggerService {
  const write = (message: unknown) => console.error(`${contender} ${name}:`, message);
  return { log() {}, warn: logsWarnings ? write : () => undefined, error: write };
}
