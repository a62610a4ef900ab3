/** A Nest application in a process of its own, which either serves requests or sends and times them. */
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientProxyFactory, MessagePattern, Payload, Transport } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { GwyhClientProxy, GwyhServer } from '../../../../lib/index.js';
import { serveQuestions } from '../processes.js';
import { percentile } from '../statistics.js';

export interface Load {
  readonly inFlight: number;
  readonly ms: number;
}

export interface Timing {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const PATTERN = 'bench.echo';
const TEXT = 'x'.repeat(80);

@Controller()
class EchoController {
  @MessagePattern(PATTERN)
  echo(@Payload() data: object): object {
    return data;
  }
}

const [role, transport, host, natsPort] = process.argv.slice(2);

@Module({ controllers: [EchoController] })
class ServerModule {}

const nats = { transport: Transport.NATS as const, options: { servers: [`nats://${host}:${natsPort}`] } };
const logger = { log() {}, warn: console.error, error: console.error };
const gwyh = { requests: true, keys: [`hex:${'0123456789abcdef'.repeat(4)}`], logger };

if (role === 'server') {
  const options =
    transport === 'nats' ? nats : { strategy: new GwyhServer({ ...gwyh, service: 'server', bind: host, peers: [] }) };
  const app = await NestFactory.createMicroservice(ServerModule, { ...options, logger });
  await app.listen();
  serveQuestions('ready', () => undefined);
} else {
  const client =
    transport === 'nats'
      ? ClientProxyFactory.create(nats)
      : new GwyhClientProxy({ ...gwyh, bind: `${host}:0`, peers: [host] });
  let nextId = 0;
  const request = async (): Promise<number> => {
    const [id, sentAt] = [nextId++, performance.now()];
    const reply = await lastValueFrom(client.send<{ id: number }>(PATTERN, { id, text: TEXT }));
    if (reply.id !== id) throw new Error(`Request ${id} got the reply to ${reply.id}.`);
    return performance.now() - sentAt;
  };
  await request();
  serveQuestions<Load>('ready', async ({ inFlight, ms }): Promise<Timing> => {
    const times: number[] = [];
    const start = performance.now();
    const loop = async (): Promise<void> => {
      while (performance.now() - start < ms) times.push(await request());
    };
    await Promise.all(Array.from({ length: inFlight }, loop));
    const perSecond = (1_000 * times.length) / (performance.now() - start);
    return { perSecond, p50Ms: percentile(times, 0.5), p99Ms: percentile(times, 0.99) };
  });
}
