import { Injectable, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { EventPattern, MessagePattern, Transport } from '@nestjs/microservices';
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { gwyh, GWYH_TRANSPORT, GwyhModule, GwyhServer } from '../../../../lib/index.js';
import { VirtualNetwork } from '../../../../lib/testing/index.js';
import { handler, moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

const QUIET = { logger: false, abortOnError: false };
const classWith = decorator => handler(decorator, () => {});
const Paid = classWith(EventPattern('paid'));
const instanceDecorator = value => (value?.constructor?.name.match(/^(Gwyh|Handler)/) ? new Proxy(value, {}) : value);

describe.each([
  ['plain providers', QUIET],
  ['providers behind a Proxy', { ...QUIET, instrument: { instanceDecorator } }],
])('with %s', (_, appOptions) => {
  const context = module => NestFactory.createApplicationContext(module, appOptions);
  const http = async module => (await NestFactory.create(module, appOptions)).init();

  async function microservice(module) {
    const app = await NestFactory.createMicroservice(module, { ...gwyh, ...appOptions });
    await app.listen();
    return app;
  }

  async function warningsOf(metadata, options = {}, size = 1) {
    const logger = new MemoryLogger();
    await startCluster(size, () =>
      context(moduleOf({ imports: [GwyhModule.forRoot({ logger, ...options })], ...metadata })),
    );
    return logger.of('warn');
  }

  describe('an undefined pattern', () => {
    it.each([
      ['an event', EventPattern(undefined)],
      ['a list', EventPattern(['paid', null])],
      ['a request', MessagePattern(undefined)],
    ])('of %s fails the start, and names the method', async (_kind, decorator) => {
      class Prices extends classWith(decorator) {}
      await expect(warningsOf({ controllers: [Paid, Prices] }, { requests: true })).rejects.toThrow(
        'Prices.handle() has no pattern',
      );
    });

    it('is named by a standalone server', async () => {
      const strategy = new GwyhServer({ network: new VirtualNetwork() });
      const module = moduleOf({ controllers: [classWith(EventPattern(undefined))] });
      const app = await NestFactory.createMicroservice(module, { strategy, ...appOptions });
      onTestFinished(() => app.close());
      await expect(app.listen()).rejects.toThrow('Handler.handle() has no pattern');
    });

    it('does not fail the start if the handler is not served', async () => {
      const warnings = await warningsOf({ controllers: [classWith(MessagePattern(undefined))] });
      expect(warnings).toEqual([expect.stringContaining('does not serve')]);
    });

    it.each(['undefined.paid', { cmd: undefined }])('draws a warning as a part of %o', async pattern => {
      const warnings = await warningsOf({ controllers: [classWith(EventPattern(pattern))] });
      expect(warnings).toEqual([expect.stringContaining('A part of these patterns is undefined')]);
    });
  });

  describe('a handler on a provider', () => {
    it.each([
      ['a class with an alias', [Paid, { provide: 'alias', useExisting: Paid }]],
      ['a factory', [{ provide: 'paid', useFactory: () => new Paid() }]],
      ['a request-scoped class', [{ provide: 'paid', useClass: Paid, scope: Scope.REQUEST }]],
      ['a bound request', [classWith(MessagePattern('sum', GWYH_TRANSPORT))]],
    ])('draws a warning if it is a controller, listed as %s', async (_kind, providers) => {
      expect(await warningsOf({ providers })).toEqual([
        expect.stringContaining('on providers: Handler.handle(). Move'),
      ]);
    });

    it('only draws a warning, because another application may serve the class', async () => {
      @Injectable()
      class Billing {
        @EventPattern('paid')
        book() {}
      }
      expect(await warningsOf({ providers: [Billing] })).toEqual([
        expect.stringContaining('on providers: Billing.book(). Move'),
      ]);
    });

    it.each([
      ['a controller inherits it', { providers: [Paid], controllers: [class extends Paid {}] }, {}],
      ['it names another transport', { providers: [classWith(EventPattern('paid', Transport.TCP))] }, {}],
      ['only bound handlers are served', { providers: [Paid] }, { handlers: 'explicit' }],
      ['no handlers are served', { providers: [Paid] }, { handlers: 'none' }],
    ])('draws no warning if %s', async (_reason, metadata, options) => {
      expect(await warningsOf(metadata, options)).toEqual([]);
    });
  });

  async function importTwice(controller, second = {}) {
    const logger = new MemoryLogger();
    const imports = [{}, { ...second, tags: { copy: 'yes' } }].map(own => GwyhModule.forRoot({ logger, ...own }));
    await startCluster(1, () => context(moduleOf({ imports, controllers: [controller] })));
    return logger.of('warn');
  }

  describe('a second import', () => {
    it('fails the start if each event would run twice', async () => {
      await expect(importTwice(Paid)).rejects.toThrow(/imported 2 times.*Import it once/);
    });

    it.each([
      ['it only sends', Paid, { handlers: 'none' }],
      ['it has other seeds', Paid, { peers: ['10.0.0.9:6969'] }],
      ['the handlers are in queue groups', classWith(EventPattern('paid', { queue: 'billing' })), {}],
      ['the handlers are for another transport', classWith(EventPattern('paid', Transport.TCP)), {}],
    ])('only draws a warning if %s', async (_reason, controller, second) => {
      expect(await importTwice(controller, second)).toEqual([expect.stringContaining('GWYH_MODULE_IMPORTED_TWICE')]);
    });
  });

  describe('a second application of the process', () => {
    class AppModule {}

    async function start(options = {}, controller = Paid, create = context, module = AppModule) {
      const logger = new MemoryLogger();
      const imports = [GwyhModule.forRoot({ bind: '127.0.0.1:0', peers: [], logger, ...options })];
      const app = await create({ module, imports, controllers: [controller].flat() });
      onTestFinished(() => app.close());
      return { app, warnings: logger.of('warn') };
    }

    it.each([
      ['context', context],
      ['microservice', microservice],
    ])('warns once of shared handlers as a %s', async (_kind, create) => {
      await start();
      const { warnings } = await start({}, Paid, create);
      expect(warnings).toEqual([expect.stringContaining('of this process already runs Handler.handle()')]);
      expect(warnings[0]).toContain('a request can bypass the guards');
    });

    it.each([
      ['has closed', async () => (await start()).app.close()],
      ['serves no handlers', () => start({ handlers: 'none' })],
      ['is in another cluster', () => start({ cluster: 'other' })],
      ['has other controllers', () => start({}, class extends Paid {})],
    ])('does not warn if the first %s', async (_reason, startFirst) => {
      await startFirst();
      expect((await start()).warnings).toEqual([]);
    });

    describe('outside tests', () => {
      const Asked = classWith(MessagePattern('price'));
      const Queued = classWith(EventPattern('paid', { queue: 'billing' }));
      const REFUSAL = /already runs Handler.*"mutedWarnings"/;

      beforeEach(() => void vi.stubEnv('VITEST_WORKER_ID', undefined));
      afterEach(() => void vi.unstubAllEnvs());

      it.each([
        ['each event would run in a context and an HTTP application', Paid, context, http],
        ['each event would run in an HTTP application and a microservice', Paid, http, microservice],
        ["requests would bypass a microservice's guards", Asked, microservice, http],
      ])('fails the start if %s', async (_reason, controller, first, second) => {
        await start({ requests: true }, controller, first);
        await expect(start({ requests: true }, controller, second)).rejects.toThrow(REFUSAL);
      });

      it('only warns if two different root modules share their only controller', async () => {
        await start({}, Paid, context, class WorkerModule {});
        expect((await start({}, Paid, http)).warnings).toEqual([expect.stringContaining('IN_TWO_APPLICATIONS')]);
      });

      it('starts while the first is closing', async () => {
        const closing = (await start()).app.close();
        expect((await start({}, Paid, http)).warnings).toEqual([]);
        await closing;
      });

      it.each([
        ['both are of one kind', Paid, http, Paid],
        ['the handlers are in queue groups', Queued, context, Queued],
        ['they have only some handlers in common', Paid, context, [Paid, Queued]],
      ])('only warns if %s', async (_reason, controller, create, second) => {
        await start({}, controller, create);
        expect((await start({}, second, http)).warnings).toEqual([expect.stringContaining('IN_TWO_APPLICATIONS')]);
      });
    });

    it('does not warn in a test cluster', async () => {
      expect(await warningsOf({ controllers: [Paid] }, {}, 2)).toEqual([]);
    });
  });
});
