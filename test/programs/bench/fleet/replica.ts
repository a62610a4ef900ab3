/** One process with the README's example. */
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { type ClientProxy, ClientProxyFactory, EventPattern, Payload, Transport } from '@nestjs/microservices';
import type * as Library from '../../../../lib/index.js';
import { until } from '../processes.js';
import type { Setup } from './replicas.js';
import { FLEET_KEYS, Traffic } from './traffic.js';

const { transport, index, count, host, port, library } = JSON.parse(process.argv[2]!) as Setup;
const logger: ['error'] = ['error'];
const traffic = new Traffic();

@Controller()
class CacheController {
  @EventPattern('cache.invalidate')
  drop(@Payload() event: { from: number; sentAtUs: number }): void {
    // A broker also delivers to the sender.
    if (event.from !== index) traffic.recordArrival(event.sentAtUs);
  }
}

@Module({ controllers: [CacheController] })
class AppModule {}

async function joinCluster(): Promise<ClientProxy> {
  const path = library ?? '../../../../lib/index.js';
  const { GwyhClientProxy, GwyhModule, GwyhNode } = (await import(path)) as typeof Library;
  const peers = [port, port + count - 1].map(seed => `${host}:${seed}`);
  const imports = [GwyhModule.forRoot({ bind: `${host}:${port + index}`, peers, keys: FLEET_KEYS })];
  const app = await NestFactory.createApplicationContext({ module: AppModule, imports }, { logger });
  const node = app.get(GwyhNode);
  traffic.node = node;
  node.on('missed', () => traffic.recordMissed());
  await until(() => node.members().length >= count - 1, 240_000, 'the other replicas');
  return app.get(GwyhClientProxy);
}

async function connectToBroker(): Promise<ClientProxy> {
  const options =
    transport === 'redis'
      ? { transport: Transport.REDIS as const, options: { host, port } }
      : { transport: Transport.NATS as const, options: { servers: [`nats://${host}:${port}`] } };
  const app = await NestFactory.createMicroservice(AppModule, { ...options, logger });
  await app.listen();
  const client = ClientProxyFactory.create(options);
  await client.connect();
  return client;
}

const client = await (transport === 'redis' || transport === 'nats' ? connectToBroker() : joinCluster());
traffic.serve(null, sentAtUs => client.emit('cache.invalidate', { key: `product:${index}`, from: index, sentAtUs }));
