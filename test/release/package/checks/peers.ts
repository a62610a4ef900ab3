// Uses every peer dependency through the package. Compiled and run in an application that has installed them.
import 'reflect-metadata';
import assert from 'node:assert/strict';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { trace, type Tracer } from '@opentelemetry/api';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhServer } from 'nestjs-gwyh';
import { GwyhPubSub } from 'nestjs-gwyh/graphql';
import { traceGwyh } from 'nestjs-gwyh/opentelemetry';
import { registerGwyhMetrics } from 'nestjs-gwyh/prometheus';
import { GwyhIoAdapter } from 'nestjs-gwyh/socket.io';
import { GwyhThrottlerStorage } from 'nestjs-gwyh/throttler';
import { Registry } from 'prom-client';
import { firstValueFrom, interval, lastValueFrom, Subject } from 'rxjs';

const events = new Subject<number>();
const spans: string[] = [];
const noopTracer = trace.getTracer('test');
const tracer: Tracer = Object.create(noopTracer);
tracer.startSpan = (name, ...rest) => {
  spans.push(name);
  return noopTracer.startSpan(name, ...rest);
};

@Controller()
class Handlers {
  @EventPattern('changed')
  changed(value: number) {
    events.next(value);
  }

  @MessagePattern('double')
  double(value: number) {
    return value * 2;
  }

  @MessagePattern('ticks')
  ticks() {
    return interval(1);
  }
}

@Module({
  imports: [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], requests: true, handlers: 'all' })],
  controllers: [Handlers],
})
class AppModule {
  constructor(client: GwyhClientProxy, server: GwyhServer) {
    traceGwyh({ client, server }, { tracerProvider: { getTracer: () => tracer } });
  }
}

async function main(): Promise<void> {
  const app = await NestFactory.createApplicationContext(AppModule, { logger: ['error'] });
  const client = app.get(GwyhClientProxy);
  const registry = new Registry();
  registerGwyhMetrics({ node: app.get(GwyhNode), client }, { registry });

  const event = firstValueFrom(events);
  await lastValueFrom(client.emit('changed', 1));
  assert.equal(await event, 1);
  assert.equal(await lastValueFrom(client.send('double', 2)), 4);
  const result = await lastValueFrom(client.sendAll('double', 3));
  assert.equal('value' in result && result.value, 6);
  assert.equal(await firstValueFrom(client.send('ticks', {})), 0);

  for (const name of ['send changed', 'process changed', 'send double', 'process double']) {
    assert.ok(spans.includes(name), `no span "${name}" among ${spans.join(', ')}`);
  }
  const metrics = await registry.metrics();
  assert.match(metrics, /^gwyh_members\{.*\} 0$/m);
  assert.match(metrics, /^gwyh_send_errors_total\{.*\} 0$/m);
  assert.match(metrics, /^gwyh_emits_accepted_total\{.*\} 1$/m);

  const pubSub = new GwyhPubSub<{ added: Date }>(app.get(GwyhNode));
  const dates: Date[] = [];
  await pubSub.subscribe('added', date => dates.push(date));
  await pubSub.publish('added', new Date(1));
  assert.deepEqual(dates, [new Date(1)]);
  const io = new GwyhIoAdapter(app).createIOServer(undefined as never);
  assert.deepEqual(await io.serverSideEmitWithAck('ping'), []);
  const storage = new GwyhThrottlerStorage(app.get(GwyhNode));
  assert.equal((await storage.increment('ann', 1_000, 0, 0, 'default')).isBlocked, true);
  await app.close();
}

void main();
