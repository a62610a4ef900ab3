// A Nest application on the built package, configured by GWYH_* variables and controlled over HTTP.
import { setTimeout as sleep } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, RpcException } from '@nestjs/microservices';
import { trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhNotReadyError, GwyhServer } from 'nestjs-gwyh';
import { GwyhCache } from 'nestjs-gwyh/cache';
import { traceGwyh } from 'nestjs-gwyh/opentelemetry';
import { registerGwyhMetrics } from 'nestjs-gwyh/prometheus';
import { register } from 'prom-client';
import { lastValueFrom } from 'rxjs';

const exporter = new InMemorySpanExporter();
if (process.env.TRACING) new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();

const received = new Set();
const logs = [];
const log = message => logs.push(message);
let sent = 0;
let traffic;

class Handlers {
  tick(id) {
    received.add(id);
  }

  ping() {
    return 'pong';
  }

  serveMe(id) {
    if (id !== node.id) throw new RpcException('Not mine.');
  }
}
Reflect.decorate([EventPattern('tick')], Handlers.prototype, 'tick', { value: Handlers.prototype.tick });
Reflect.decorate([MessagePattern('ping')], Handlers.prototype, 'ping', { value: Handlers.prototype.ping });
Reflect.decorate([MessagePattern('serve "me"')], Handlers.prototype, 'serveMe', { value: Handlers.prototype.serveMe });
Controller()(Handlers);

class AppModule {}
Module({
  imports: [GwyhModule.forRoot({ requests: true, logger: { log, warn: log, error: log } })],
  controllers: [Handlers],
})(AppModule);

const app = await NestFactory.create(AppModule, { logger: ['error'] });
const [node, client, server] = [GwyhNode, GwyhClientProxy, GwyhServer].map(token => app.get(token));
traceGwyh({ client, server });
registerGwyhMetrics({ node, client, server, cache: new GwyhCache(node, { verify: 0.01 }) });
for (const event of ['down', 'left']) node.on(event, () => log(event));

const tick = () => client.emit('tick', `${node.id}:${sent++}`);
const commands = {
  state: () => ({ ...node.metrics(), port: node.address.port, sent, received: received.size, logs }),
  metrics: () => register.metrics(),
  start: () => void (traffic = setInterval(tick, 10)),
  stop: () => clearInterval(traffic),
  checkout: () =>
    trace.getTracer('test').startActiveSpan('checkout', async span => {
      tick();
      await lastValueFrom(client.send('ping', 1, { member: node.members()[0].id }));
      span.end();
    }),
  services: () => node.members().map(({ service }) => service),
  /** Gets the other member avoided, since only this one can serve the request, and has an event given up. */
  provoke: async () => {
    // After a slow first reply, the other member gets no request for a while.
    const deadline = Date.now() + 20_000;
    while (node.statistics().avoided.length === 0 && Date.now() < deadline) {
      await lastValueFrom(client.send('serve "me"', node.id)).catch(() => undefined);
      await sleep(1);
    }
    const absent = client.forService('absent', { confirm: true, timeoutMs: 100 });
    await lastValueFrom(absent.emit('tick', 0)).catch(() => undefined);
  },
  spans: () =>
    exporter
      .getFinishedSpans()
      .map(span => ({ ...span.spanContext(), name: span.name, parentId: span.parentSpanContext?.spanId })),
};
const execute = async command => (await commands[command]()) ?? null;
app.use((request, response, next) => execute(request.url.slice(1)).then(result => response.json(result), next));
app.enableShutdownHooks();
// Under PM2, as in the deployment guide.
if (process.env.pm_id !== undefined) {
  await app.init();
  try {
    await node.ready({ timeoutMs: '5s' });
  } catch (error) {
    if (!(error instanceof GwyhNotReadyError)) throw error;
  }
}
await app.listen(0, '127.0.0.1');
console.log(await app.getUrl());
process.send?.('ready');
