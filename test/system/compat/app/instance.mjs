// A Nest application that runs with every version, controlled over IPC. It uses the public API only.
import 'reflect-metadata';
import { createRequire } from 'node:module';
import { setTimeout as delay } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Ctx, EventPattern, Payload } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhRecord, GwyhServer } from 'nestjs-gwyh';
import { lastValueFrom } from 'rxjs';
import { PAYLOADS, trafficData } from './payloads.mjs';

const TRAFFIC_INTERVAL_MS = 20;

/** An object, so that all versions must normalise patterns alike. */
const PAYLOAD_PATTERN = { topic: 'payload', revision: 1 };

class EventsController {
  handle(data, context) {
    const headers = context.getHeaders();
    const event = { id: headers.id ?? data.id, data, headers };
    process.send({ event: { ...event, origin: context.getOrigin().id, receivedFrom: context.getReceivedFrom() } });
  }
}
const { prototype } = EventsController;
Payload()(prototype, 'handle', 0);
Ctx()(prototype, 'handle', 1);
EventPattern(['traffic', PAYLOAD_PATTERN])(prototype, 'handle', Object.getOwnPropertyDescriptor(prototype, 'handle'));
Controller()(EventsController);

const hasEntryPoint = name => `./${name}` in createRequire(import.meta.url)('nestjs-gwyh/package.json').exports;
const warn = message => process.send({ warning: String(message) });
const stopping = new AbortController();
let app, node, client, server, cache, traffic;

const metrics = () => ({ ...node.metrics(), ...client.metrics(), ...server.metrics() });

async function emitTraffic(name) {
  for (let number = 0; !stopping.signal.aborted; number++) {
    // The last event leaves right before the shutdown, which has to flush it.
    await delay(TRAFFIC_INTERVAL_MS);
    const id = `${name}/${number}`;
    await lastValueFrom(client.emit('traffic', { id, body: trafficData(id) }));
    process.send({ sent: id });
  }
}

const COMMANDS = {
  loaded() {},

  async start(options) {
    const requests = options.requests ? await import('./requests.mjs') : undefined;
    const controllers = [EventsController, ...(requests ? [requests.createController(() => node)] : [])];
    class AppModule {}
    Module({ imports: [GwyhModule.forRoot(options)], controllers })(AppModule);
    app = await NestFactory.create(AppModule, { logger: { log() {}, warn, error: warn }, abortOnError: false });
    [node, client, server] = [GwyhNode, GwyhClientProxy, GwyhServer].map(token => app.get(token));
    Object.assign(COMMANDS, requests?.createCommands(client));
    if (hasEntryPoint('cache')) {
      const caches = (await import('./cache.mjs')).createCaches(node);
      cache = caches.cache;
      Object.assign(COMMANDS, caches.commands);
    }
    await app.init();
    return { id: node.id, zone: node.zone, address: `${node.address.address}:${node.address.port}` };
  },

  status: () => ({ isReady: node.isReady, members: node.members(), feedCount: node.feedCount }),

  metricNames: () =>
    Object.entries({ node, client, server }).flatMap(([owner, source]) =>
      Object.keys(source.metrics()).map(name => `${owner} metric ${name}`),
    ),

  /** Each series as `name{labels}`, and the type of each metric. */
  async prometheusNames() {
    if (!hasEntryPoint('prometheus')) return [];
    const { register } = await import('prom-client');
    (await import('nestjs-gwyh/prometheus')).registerGwyhMetrics({ node, client, server, cache });
    return (await register.metrics()).match(/^(?:# TYPE .*|gwyh\S+)/gm).map(name => `Prometheus ${name}`);
  },

  exportNames: async specifier => Object.keys(await import(specifier)).map(name => `${specifier} value ${name}`),

  emit: (id, payload, zones) =>
    lastValueFrom(client.emit(PAYLOAD_PATTERN, new GwyhRecord(PAYLOADS[payload].data, { id }, zones))),

  emitAtOnce: (ids, payload, zones) => Promise.all(ids.map(id => COMMANDS.emit(id, payload, zones))),

  metrics,

  serve(tags) {
    node.setTags(tags);
    node.serve('id', () => Buffer.from(node.id));
    node.channel('compat').onBroadcast(payload => process.send({ event: { id: Buffer.from(payload).toString() } }));
  },

  async requestAll(options) {
    const results = await node.requestAll('id', Buffer.alloc(0), options);
    return new Map(
      results.map(({ member, error, payload }) => [member.id, error?.name ?? Buffer.from(payload).toString()]),
    );
  },

  broadcastOnChannel: () => node.channel('compat').broadcast(Buffer.from(node.id)),

  startTraffic(name) {
    traffic = emitTraffic(name);
  },

  async stopTraffic() {
    stopping.abort();
    await traffic;
  },

  async stop() {
    await COMMANDS.stopTraffic();
    await app.close();
    return metrics();
  },
};

process.on('disconnect', () => process.exit());
process.on('message', async ({ call, command, parameters }) => {
  try {
    process.send({ call, result: await COMMANDS[command](...parameters) });
  } catch (error) {
    process.send({ call, error: error.stack });
  }
});
