// A Nest application that runs with both versions, controlled over IPC. It uses the public API only.
import 'reflect-metadata';
import { setTimeout as delay } from 'node:timers/promises';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Ctx, EventPattern, Payload } from '@nestjs/microservices';
import { GwyhClientProxy, GwyhModule, GwyhNode, GwyhRecord, GwyhServer } from 'nestjs-gwyh';
import { lastValueFrom } from 'rxjs';
import { cacheModule, cacheProviders, createCaches } from './cache.mjs';
import { PAYLOADS, trafficData } from './payloads.mjs';

const TRAFFIC_INTERVAL_MS = 20;

/** An object, so that all versions must normalise patterns alike. */
const PAYLOAD_PATTERN = { topic: 'payload', revision: 1 };

const NEVER_NOTIFIED = new Int32Array(new SharedArrayBuffer(4));

function createController(patterns, extras) {
  class EventsController {
    handle(data, context) {
      const headers = context.getHeaders();
      if (data?.blockMs) Atomics.wait(NEVER_NOTIFIED, 0, 0, data.blockMs);
      const event = { id: headers.id ?? data.id, data, headers };
      process.send({ event: { ...event, origin: context.getOrigin().id, receivedFrom: context.getReceivedFrom() } });
    }
  }
  const { prototype } = EventsController;
  Payload()(prototype, 'handle', 0);
  Ctx()(prototype, 'handle', 1);
  EventPattern(patterns, extras)(prototype, 'handle', Object.getOwnPropertyDescriptor(prototype, 'handle'));
  Controller()(EventsController);
  return EventsController;
}

const warn = message => process.send({ warning: String(message) });
const stopping = new AbortController();
let app, node, client, server, cache, gateway, traffic, storage;

const metrics = () => ({ ...node.metrics(), ...client.metrics(), ...server.metrics() });

async function emitTraffic(name, patterns) {
  for (let number = 0; !stopping.signal.aborted; number++) {
    // The last event leaves right before the shutdown, which has to flush it.
    await delay(TRAFFIC_INTERVAL_MS);
    // In runs of three, so that the sizes of trafficData() fall on different patterns.
    const pattern = patterns[Math.floor(number / 3) % patterns.length];
    const id = `${name}/${pattern}/${number}`;
    await COMMANDS.emitTo(pattern, id);
    process.send({ sent: id });
  }
}

const COMMANDS = {
  loaded() {},

  /**
   * Takes module options and the parts of the application: `handlers` maps each event pattern to its queue group or to
   * false, `serves` adds the request handler, `cache` the caches and `gateway` a socket.io server.
   */
  async start({
    handlers,
    serves = true,
    cache: hasCache = true,
    cacheOptions,
    gateway: hasGateway = false,
    ...options
  }) {
    const requests = options.requests ? await import('./requests.mjs') : undefined;
    const controllers = handlers
      ? Object.entries(handlers).map(([pattern, queue]) => createController(pattern, { queue }))
      : [createController(['traffic', PAYLOAD_PATTERN])];
    if (requests && serves) controllers.push(requests.createController(() => node));
    class AppModule {}
    const imports = [GwyhModule.forRoot({ service: 'shop', ...options }), ...(hasCache ? [cacheModule] : [])];
    Module({ imports, controllers, providers: hasCache ? cacheProviders(cacheOptions) : [] })(AppModule);
    app = await NestFactory.create(AppModule, { logger: { log() {}, warn, error: warn }, abortOnError: false });
    [node, client, server] = [GwyhNode, GwyhClientProxy, GwyhServer].map(token => app.get(token));
    Object.assign(COMMANDS, requests?.createCommands(client));
    if (hasCache) {
      const caches = createCaches(app);
      cache = caches.cache;
      Object.assign(COMMANDS, caches.commands);
    }
    if (hasGateway) gateway = await (await import('./gateway.mjs')).startGateway(node);
    await app.init();
    return { id: node.id, zone: node.zone, address: `${node.address.address}:${node.address.port}`, url: gateway?.url };
  },

  status: () => ({ isReady: node.isReady, members: node.members(), feedCount: node.feedCount }),

  metricNames: () =>
    Object.entries({ node, client, server }).flatMap(([owner, source]) =>
      Object.keys(source.metrics()).map(name => `${owner} metric ${name}`),
    ),

  /** Each series as `name{labels}`, and the type of each metric. */
  async prometheusNames() {
    const { register } = await import('prom-client');
    (await import('nestjs-gwyh/prometheus')).registerGwyhMetrics({ node, client, server, cache });
    const text = (await register.metrics()).replace(/library_version="[^"]*"/g, 'library_version');
    return text.match(/^(?:# TYPE .*|gwyh\S+)/gm).map(name => `Prometheus ${name}`);
  },

  exportNames: async specifier => Object.keys(await import(specifier)).map(name => `${specifier} value ${name}`),

  emit: (id, payload, zones) =>
    lastValueFrom(client.emit(PAYLOAD_PATTERN, new GwyhRecord(PAYLOADS[payload].data, { id }, zones))),

  emitAtOnce: (ids, payload, zones) => Promise.all(ids.map(id => COMMANDS.emit(id, payload, zones))),

  async emitTo(pattern, id) {
    const data = { id, body: trafficData(id) };
    await (pattern === 'chat' ? gateway.chat(data) : lastValueFrom(client.emit(pattern, data)));
  },

  /** Emits without waiting. Each handler blocks its event loop. */
  emitBurst(pattern, ids, blockMs) {
    for (const id of ids) client.emit(pattern, { id, blockMs, body: 'x'.repeat(2_000) });
  },

  /** Resolves to the reasons for which the service has not confirmed the event. Expected failures stay out of `metrics`. */
  confirm: (service, pattern, id) =>
    lastValueFrom(new GwyhClientProxy(node).forService(service, { confirm: true }).emit(pattern, { id })).then(
      () => [],
      error => error.failures.map(({ reason }) => reason),
    ),

  async startThrottler() {
    storage = new (await import('nestjs-gwyh/throttler')).GwyhThrottlerStorage(node);
    await storage.onApplicationBootstrap();
  },

  isAdmitted: async caller => !(await storage.increment(caller, 600_000, 10, 600_000, 'default')).isBlocked,

  askGateways: () => gateway.askAll(),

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

  startTraffic(name, patterns) {
    traffic = emitTraffic(name, patterns);
  },

  async stopTraffic() {
    stopping.abort();
    await traffic;
  },

  async stop() {
    await COMMANDS.stopTraffic();
    await gateway?.close();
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
