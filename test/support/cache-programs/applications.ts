// Two Nest applications in virtual time, whose handlers and write methods run any function.
import 'reflect-metadata';
import { IncomingMessage, ServerResponse } from 'node:http';
import { Socket } from 'node:net';
import { Controller, Get, Injectable, Param, UseInterceptors } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { concatWith, defer, ignoreElements, lastValueFrom } from 'rxjs';
import { onTestFinished } from 'vitest';
import { GwyhCache, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhClientProxy, GwyhModule, GwyhNode } from '../../../lib/index.js';
import { useVirtualTimers } from '../nodes/virtual-timers.js';
import { moduleOf } from '../module-of.js';
import { NodeCluster } from '../nodes/node-cluster.js';
import { Manager } from './database.js';

/** The providers by which the cache, which has no options, can learn of transactions. */
export const SETUPS = {
  'an ORM': dataSource => [{ provide: Manager, useValue: new Manager(dataSource) }],
  /** Only the transactions with a callback are the ORM's. */
  'an ORM and a bare driver': dataSource => SETUPS['an ORM'](dataSource),
  'a library that is not tracked': () => [],
};

export const tagOf = row => `row:${row}`;

@Injectable()
class WriteMethods {
  @GwyhInvalidates({ keys: row => [row] })
  async keys(_row, work) {
    await work();
  }

  @GwyhInvalidates({ tags: row => [tagOf(row)] })
  async tags(_row, work) {
    await work();
  }

  @GwyhInvalidates({ keysOf: row => [row] })
  async keysOf(row, work) {
    await work();
    return row;
  }

  @GwyhInvalidates({ tagsOf: row => [tagOf(row)] })
  async tagsOf(row, work) {
    await work();
    return row;
  }
}

export async function startApplications(setup) {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 0.5 } });
  const clock = { now: () => cluster.network.now(), sleep: ms => cluster.sleep(ms) };
  useVirtualTimers(cluster.network);
  // A spy would record millions of calls.
  performance.now = clock.now;
  onTestFinished(() => void delete performance.now);
  const instances = [];
  for (const index of [0, 1])
    instances.push(await startInstance(cluster, setup, index, () => instances[1 - index].client));
  await cluster.converge();
  return { setup, network: cluster.network, clock, instances };
}

async function startInstance(cluster, setup, index, otherClient) {
  /** Each has `run`, and `around` for an interceptor. */
  const calls = new Map();
  const interceptor = {
    intercept(context, next) {
      const { around } = calls.get(context.switchToHttp().getRequest().params.id);
      return defer(() => around(() => lastValueFrom(next.handle())));
    },
  };

  @Controller()
  class Handlers {
    @Get('plain/:id')
    route(@Param('id') id) {
      return calls.get(id).run();
    }

    @Get('intercepted/:id')
    @UseInterceptors(interceptor)
    interceptedRoute(@Param('id') id) {
      return calls.get(id).run();
    }

    @EventPattern(`event.${index}`)
    event(id) {
      const { run, reply } = calls.get(id);
      return run().finally(reply);
    }

    @MessagePattern(`stream.${index}`)
    stream(id) {
      const silence = defer(() => cluster.sleep(500)).pipe(ignoreElements());
      return defer(calls.get(id).run).pipe(concatWith(silence));
    }
  }

  const dataSource = { subscribers: [], createQueryRunner() {} };
  const logger = { log() {}, warn() {}, error() {} };
  const { instance, options } = cluster.prepare({ service: 'shop', requests: true, logger });
  const imports = [GwyhModule.forRoot(options), GwyhCacheModule.forRoot()];
  const module = moduleOf({
    imports,
    controllers: [Handlers],
    providers: [WriteMethods, ...SETUPS[setup](dataSource)],
  });
  const app = await NestFactory.create(module, { logger: false, bodyParser: false, abortOnError: false });
  await app.init();
  cluster.attach(instance, app.get(GwyhNode));

  const callers = {
    route: (id, reply) => get(app, `/plain/${id}`, reply),
    'intercepted route': (id, reply) => get(app, `/intercepted/${id}`, reply),
    event: id => otherClient().emit(`event.${index}`, id),
    stream: (id, reply) => otherClient().send(`stream.${index}`, id).subscribe({ next: reply, error: reply }),
    job: (id, reply) => calls.get(id).run().then(reply, reply),
  };
  let lastId = 0;
  return {
    dataSource,
    cache: app.get(GwyhCache),
    methods: app.get(WriteMethods),
    client: app.get(GwyhClientProxy),
    /** Resolves at the reply, also if that is an error. */
    async call(caller, run, around) {
      const id = String(++lastId);
      await new Promise(reply => {
        calls.set(id, { run, around, reply });
        callers[caller](id, reply);
      });
      calls.delete(id);
    },
  };
}

/** Passes a request straight to Express, because a socket would take real time. */
function get(app, url, onReply) {
  const request = Object.assign(new IncomingMessage(new Socket()), { method: 'GET', url });
  const response = Object.assign(new ServerResponse(request), { end: onReply });
  app.getHttpAdapter().getInstance()(request, response);
}
