import { LazyModuleLoader, NestApplicationContext, NestFactory } from '@nestjs/core';
import { EventPattern } from '@nestjs/microservices';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhClientProxy, GwyhModule, GwyhServer } from '../../../../lib/index.js';
import { handler, moduleOf } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

const rootOf = (logger, options) => GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], logger, ...options });
const create = imports => NestFactory.createApplicationContext(moduleOf({ imports }), { logger: false });
const withNames = logger => create([undefined, 'a', 'b'].map(name => rootOf(logger, { name, cluster: name })));

it.each([
  ['a plain import', logger => create([rootOf(logger)])],
  ['an import that is not global', logger => create([moduleOf({ imports: [rootOf(logger, { isGlobal: false })] })])],
  ['named imports', withNames],
  [
    'a global module that injects the client',
    logger => {
      const providers = [{ provide: 'ORDERS', useExisting: GwyhClientProxy }];
      return create([moduleOf({ global: true, imports: [rootOf(logger)], providers })]);
    },
  ],
  [
    'a lazy module that is started by hand',
    async logger => {
      const app = await create([]);
      const lazy = await app.get(LazyModuleLoader).load(() => rootOf(logger), { logger: false });
      await lazy.get(GwyhModule).onApplicationBootstrap();
      onTestFinished(() => lazy.get(GwyhServer).unwrap().close());
      return app;
    },
  ],
  [
    'mocks',
    async logger => {
      const builder = Test.createTestingModule({ imports: [rootOf(logger)] }).useMocker(() => ({}));
      return (await builder.overrideProvider(GwyhClientProxy).useValue({}).compile()).init();
    },
  ],
])('the order of hooks draws no error with %s', async (_name, start) => {
  const logger = new MemoryLogger();
  await (await start(logger)).close();
  expect(logger.of('error')).toEqual([]);
});

function startGlobalModulesFirst() {
  const { getModulesToTriggerHooksOn } = NestApplicationContext.prototype;
  const spy = vi.spyOn(NestApplicationContext.prototype, 'getModulesToTriggerHooksOn').mockImplementation(function () {
    return getModulesToTriggerHooksOn.call(this).toSorted((a, b) => b.isGlobal - a.isGlobal);
  });
  onTestFinished(() => spy.mockRestore());
}

it('a Nest that always starts global modules first fails the start of an application with handlers', async () => {
  startGlobalModulesFirst();
  const module = moduleOf({ imports: [rootOf(new MemoryLogger())], controllers: [handler(EventPattern('a'), String)] });
  await expect(NestFactory.createApplicationContext(module, { logger: false, abortOnError: false })).rejects.toThrow(
    /lifecycle hooks.*Upgrade nestjs-gwyh/,
  );
});

it('such a Nest draws one error in an application that only sends', async () => {
  startGlobalModulesFirst();
  const logger = new MemoryLogger();
  const app = await withNames(logger);
  onTestFinished(() => app.close());
  expect(logger.of('error')).toEqual([expect.stringMatching(/lifecycle hooks.*Upgrade nestjs-gwyh/)]);
  expect(app.get(GwyhServer).isListening).toBe(true);
});
