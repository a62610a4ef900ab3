import 'reflect-metadata';
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Controller, Get, Inject, Param, Post } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { ClientsModule, EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { forkJoin } from 'rxjs';
import { expect, it, onTestFinished } from 'vitest';
import { gwyh, GwyhModule } from '../../../lib/index.js';
import { freePorts } from '../../support/processes/free-ports.js';
import { moduleOf } from '../../unit/nest/applications.js';
import { compileFixture } from './fixtures/compile-fixture.js';

const SERVICES = ['orders', 'billing', 'mail'];

@Controller()
class Gateway {
  @Inject('orders') orders;
  @Inject('billing') billing;
  @Inject('mail') mail;

  @Post(':id')
  order(@Param('id') id) {
    this.orders.emit('order.created', id);
  }

  @Get()
  report() {
    return forkJoin(SERVICES.map(name => this[name].send({ cmd: 'report' }, {})));
  }
}

/** All services have the same patterns, and each passes the event on under the same name. */
function controllerOf(service, next) {
  @Controller()
  class Service {
    @Inject(next ?? service) client;
    readonly orders = [];

    @EventPattern('order.created')
    handle(id) {
      this.orders.push(id);
      if (next) this.client.emit('order.created', id);
    }

    @MessagePattern({ cmd: 'report' })
    report() {
      return { service, orders: this.orders };
    }
  }
  return Service;
}

/** All that differs: the module's imports, and the options in main.ts. */
const TRANSPORTS = {
  tcp(ports) {
    const main = name => ({
      transport: Transport.TCP,
      options: { host: '127.0.0.1', port: ports[SERVICES.indexOf(name)] },
    });
    return { main, imports: () => [ClientsModule.register(SERVICES.map(name => ({ name, ...main(name) })))] };
  },
  gwyh: ([port]) => ({
    main: () => gwyh,
    imports: service => [
      GwyhModule.forRoot({
        service,
        queue: service,
        requests: true,
        bind: `127.0.0.1:${service === 'orders' ? port : 0}`,
        peers: [`127.0.0.1:${port}`],
      }),
      GwyhModule.registerClients(SERVICES.map(name => ({ name, service: name }))),
    ],
  }),
};

it.each(['tcp', 'gwyh'])('a gateway and three services with shared patterns run on %s', async transport => {
  const { imports, main } = TRANSPORTS[transport](await freePorts(3));
  for (const [i, service] of SERVICES.entries()) {
    const module = moduleOf({ imports: imports(service), controllers: [controllerOf(service, SERVICES[i + 1])] });
    const app = await NestFactory.createMicroservice(module, { ...main(service), logger: false });
    onTestFinished(() => app.close());
    await app.listen();
  }
  const gateway = await NestFactory.create(moduleOf({ imports: imports('gateway'), controllers: [Gateway] }), {
    logger: false,
  });
  onTestFinished(() => gateway.close());
  await gateway.listen(0, '127.0.0.1');
  const url = await gateway.getUrl();
  const orders = Array.from({ length: 20 }, (_, i) => `${i}`);
  for (const id of orders) await fetch(`${url}/${id}`, { method: 'POST' });
  await expect
    .poll(async () => (await fetch(url)).json(), { timeout: 20_000 })
    .toEqual(SERVICES.map(service => ({ service, orders })));
});

it('warns at exit only of an application with handlers that was never initialised', async () => {
  const { stdout } = await promisify(execFile)(process.execPath, [compileFixture('uninitialised')]);
  expect(stdout).toMatch(/^forgotten .*app\.init\(\).*\n$/);
});
