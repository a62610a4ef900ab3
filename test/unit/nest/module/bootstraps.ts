import type { Type } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { MicroserviceOptions } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { gwyh, GwyhServer } from '../../../../lib/index.js';

interface Running {
  get<T>(type: Type<T>): T;
  close(): Promise<void>;
}

export const quiet = { logger: false } as const;

/** Each way to start an application. */
export const bootstraps: [name: string, start: (module: Type) => Promise<Running>][] = [
  ['an application', async module => (await NestFactory.create(module, quiet)).init()],
  ['an application context', module => NestFactory.createApplicationContext(module, quiet)],
  [
    'a microservice',
    async module => {
      const app = await NestFactory.createMicroservice(module, { ...gwyh, ...quiet });
      await app.listen();
      return app;
    },
  ],
  [
    'a hybrid application started before init()',
    async module => {
      const app = await NestFactory.create(module, quiet);
      app.connectMicroservice<MicroserviceOptions>({ strategy: app.get(GwyhServer) }, { inheritAppConfig: true });
      await app.startAllMicroservices();
      return app.init();
    },
  ],
  [
    'a hybrid application started after init()',
    async module => {
      const app = await NestFactory.create(module, quiet);
      app.connectMicroservice(gwyh);
      await app.init();
      await app.startAllMicroservices();
      return app;
    },
  ],
  [
    'a hybrid application connected after init()',
    async module => {
      const app = await (await NestFactory.create(module, quiet)).init();
      app.connectMicroservice(gwyh);
      await app.startAllMicroservices();
      return app;
    },
  ],
  [
    'a hybrid application in one line',
    async module => {
      const app = await NestFactory.create(module, quiet);
      await app.connectMicroservice(gwyh).listen();
      return app.init();
    },
  ],
  ['a testing module', async module => (await Test.createTestingModule({ imports: [module] }).compile()).init()],
  [
    'an application of a testing module',
    async module => {
      const moduleRef = await Test.createTestingModule({ imports: [module] }).compile();
      return moduleRef.createNestApplication(quiet).init();
    },
  ],
  [
    'a microservice of a testing module',
    async module => {
      const moduleRef = await Test.createTestingModule({ imports: [module] }).compile();
      const app = moduleRef.createNestMicroservice({ ...gwyh, ...quiet });
      await app.listen();
      return app;
    },
  ],
];
