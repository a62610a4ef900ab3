// A handler runs once per message, however the application starts.
import 'reflect-metadata';
import { Controller, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { lastValueFrom } from 'rxjs';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NAMES, useTransport } from './deployments.js';
import { QUIET } from './transports.js';

let calls: string[];

class Base {
  @EventPattern('tick')
  tick(data) {
    calls.push(`${this.constructor.name} ${data}`);
  }
}

// Nest registers the inherited method twice with the same arguments, as a second bootstrap would.
@Controller()
class First extends Base {
  @MessagePattern('ask')
  ask() {
    return calls.push('ask');
  }
}

@Controller()
class Second extends Base {}

const compile = module => Test.createTestingModule({ imports: [module] }).compile();
const compileAndInit = async module => (await compile(module)).init();

const MICROSERVICES = {
  NestFactory: (module, options) => NestFactory.createMicroservice(module, options),
  'a testing module': async (module, options) => (await compile(module)).createNestMicroservice(options),
  'an initialized testing module': async (module, options) =>
    (await compileAndInit(module)).createNestMicroservice(options),
};

const HYBRIDS = {
  NestFactory: module => NestFactory.create(module, QUIET),
  'a testing module': async module => (await compile(module)).createNestApplication(QUIET),
  'an initialized testing module': async module => (await compileAndInit(module)).createNestApplication(QUIET),
};

const STEPS = {
  init: app => app.init(),
  listen: app => app.listen(),
  connect: (app, options) => app.connectMicroservice(options),
  defer: (app, options) => app.connectMicroservice(options, { deferInitialization: true }),
  start: app => app.startAllMicroservices(),
};

const MICROSERVICE_ORDERS = ['listen', 'init listen', 'listen init', 'init init listen'];
const HYBRID_ORDERS = ['connect', 'defer'].flatMap(add => [
  `${add} start init`,
  `${add} init start`,
  `init ${add} start`,
]);

/** On NATS, each of these subscribes twice. */
const REPEATED_ORDERS = [
  'connect connect start init',
  'init connect start connect start',
  'defer connect init start start',
];

describe.each(NAMES)('%s', name => {
  const deploy = useTransport(name);
  const hybridOrders = name === 'nats' ? HYBRID_ORDERS : [...HYBRID_ORDERS, ...REPEATED_ORDERS];
  const cases = [
    ...Object.entries(MICROSERVICES).flatMap(([from, create]) =>
      MICROSERVICE_ORDERS.map(order => ['microservice', from, order, create]),
    ),
    ...Object.entries(HYBRIDS).flatMap(([from, create]) => hybridOrders.map(order => ['hybrid', from, order, create])),
  ];

  it.each(cases)('runs each handler once in a %s from %s: %s', async (kind, _, order, create) => {
    calls = [];
    const { imports, options, connect } = deploy();
    @Module({ imports, controllers: [First, Second] })
    class AppModule {}
    const app = await create(AppModule, { ...options, ...QUIET });
    onTestFinished(() => app.close());
    for (const step of order.split(' ')) await STEPS[step](app, options);
    const client = await connect(kind === 'hybrid' ? app.getMicroservices()[0] : app);
    onTestFinished(() => client.close());

    await lastValueFrom(client.send('ask', {}));
    for (const data of [1, 2]) {
      client.emit('tick', data);
      await expect.poll(() => calls, { timeout: 10_000, interval: 2 }).toContain(`Second ${data}`);
    }
    expect(calls.toSorted()).toEqual(['First 1', 'First 2', 'Second 1', 'Second 2', 'ask']);
  });
});
