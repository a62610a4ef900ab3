import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  ClientProxy,
  ClientsModule,
  EventPattern,
  type MicroserviceOptions,
  Payload,
  Transport,
} from '@nestjs/microservices';
import { EMPTY, lastValueFrom, type Observable } from 'rxjs';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../../lib/index.js';
import {
  type Addresses,
  BENCH_PATTERN,
  type BenchEvent,
  type Emitter,
  type EventKind,
  type OnEvent,
  type ReadMetrics,
  type TransportName,
  type WorkerSetup,
} from './transport.js';

const LOGGING = { logger: ['error', 'warn'] as ('error' | 'warn')[] };
const CLIENT = 'BENCH_CLIENT';

/** As JSON, they take 8 kB. */
const ROWS = Array.from({ length: 100 }, (_, i) => ({
  id: 1_000 + i,
  name: `Product number ${i}`,
  price: 9.99 + i,
  isInStock: i % 3 > 0,
  tag: 'new',
}));

/** As an application would write them: the address and nothing else. */
function natsOptions({ host, port }: Addresses, queue?: string) {
  return { transport: Transport.NATS as const, options: { servers: [`nats://${host}:${port}`], queue } };
}

function eventOf(run: number, version: number, sentAtUs: number): BenchEvent {
  return { run, version, key: `product:${version}`, sentAtUs };
}

function emitting(client: ClientProxy, kind: EventKind): Pick<Emitter, 'emit' | 'accepted'> {
  let last: Observable<unknown> = EMPTY;
  return {
    emit(run, version, sentAtUs) {
      const event = eventOf(run, version, sentAtUs);
      last = client.emit(BENCH_PATTERN, kind === 'large' ? { ...event, rows: ROWS } : event);
    },
    accepted: () => lastValueFrom(last, { defaultValue: undefined }),
  };
}

/** Starts a Nest application that emits. */
export async function createEmitter(transport: TransportName, setup: WorkerSetup): Promise<Emitter> {
  if (transport === 'gwyh') {
    @Module({ imports: [GwyhModule.forRoot({ zone: 'bench', bind: `${setup.local}:0`, peers: [] })] })
    class EmitterModule {}
    const app = await NestFactory.createApplicationContext(EmitterModule, LOGGING);
    const node = app.get(GwyhNode);
    return {
      ...emitting(app.get(GwyhClientProxy), setup.kind),
      port: node.address.port,
      reaches: listeners => node.isReady && node.members().length === listeners,
    };
  }
  @Module({ imports: [ClientsModule.register([{ name: CLIENT, ...natsOptions(setup) }])] })
  class EmitterModule {}
  const app = await NestFactory.createApplicationContext(EmitterModule, LOGGING);
  const client = app.get<ClientProxy>(CLIENT);
  await client.connect();
  return { ...emitting(client, setup.kind), port: 0, reaches: () => true };
}

/** Starts a Nest application with one event handler. */
export async function createListener(
  transport: TransportName,
  setup: WorkerSetup,
  onEvent: OnEvent,
): Promise<ReadMetrics> {
  const queue = setup.kind === 'group' ? 'workers' : undefined;
  @Controller()
  class BenchController {
    @EventPattern(BENCH_PATTERN)
    load(@Payload() event: BenchEvent): void {
      onEvent(event.run, event.version, event.sentAtUs);
    }
  }
  if (transport === 'gwyh') {
    const options = { zone: 'bench', bind: `${setup.local}:0`, peers: [`${setup.host}:${setup.port}`] };
    @Module({ imports: [GwyhModule.forRoot({ ...options, queue })], controllers: [BenchController] })
    class ListenerModule {}
    const app = await NestFactory.createApplicationContext(ListenerModule, LOGGING);
    await app.get(GwyhNode).ready();
    return () => app.get(GwyhNode).metrics();
  }
  @Module({ controllers: [BenchController] })
  class ListenerModule {}
  const options = { ...natsOptions(setup, queue), ...LOGGING };
  const app = await NestFactory.createMicroservice<MicroserviceOptions>(ListenerModule, options);
  await app.listen();
  return () => ({});
}
