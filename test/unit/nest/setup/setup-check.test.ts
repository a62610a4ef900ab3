import 'reflect-metadata';
import { CacheModule } from '@nestjs/cache-manager';
import { Controller, createParamDecorator, Get, Logger, Next, Res, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Keyv } from 'keyv';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { gwyh, GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { internalsOf } from '../../../../lib/runtime/node-internals.js';
import { moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

const KEYS = [`hex:${'0123456789abcdef'.repeat(4)}`];

const withMethods = (...names) => Object.create(Object.fromEntries(names.map(name => [name, () => {}])));
const codesOf = logger => logger.of('warn').map(line => /\[(\w+)\]$/.exec(line)[1]);
const remote = () => new Keyv(withMethods('get', 'set', 'delete', 'clear'));
const cacheable = (primary, secondary) => ({ primary, secondary, nonBlocking: false, on() {}, disconnect() {} });
const withTtl = ttlMs => GwyhCacheModule.forRootAsync({ useFactory: () => ({ ttlMs }) });
const withLogger = context => GwyhCacheModule.forRoot({ logger: new Logger(context) });
const user = () => ({ provide: 'USER', inject: [GwyhCache], useFactory: () => ({}) });
const userOf = (...imports) => moduleOf({ imports, providers: [user()] });
const listen = app => app.listen(0, '127.0.0.1');

const instanceDecorator = value => (value?.constructor?.name.startsWith('Gwyh') ? new Proxy(value, {}) : value);

describe.each([
  ['plain providers', {}],
  ['providers behind a Proxy', { instrument: { instanceDecorator } }],
])('with %s', (_, appOptions) => {
  async function start({ imports = [GwyhCacheModule.forRoot()], ...metadata }) {
    const logger = new MemoryLogger();
    const root = moduleOf({ imports: [GwyhModule.forRoot({ logger, service: 'shop' }), ...imports], ...metadata });
    const { apps } = await startCluster(1, () =>
      NestFactory.createApplicationContext(root, { logger: false, abortOnError: false, ...appOptions }),
    );
    const forDoctor = internalsOf(apps[0].get(GwyhNode)).logger.setupWarnings.map(({ code }) => code);
    expect(forDoctor).toEqual(codesOf(logger));
    return { codes: forDoctor, text: logger.of('warn').join('\n') };
  }

  /** Resolves with the error of the start, or with its warnings. */
  const outcomeOf = metadata =>
    start(metadata).then(
      ({ codes }) => codes,
      error => error.message,
    );

  describe('GwyhCacheModule', () => {
    const refusal = expect.stringMatching(/different options.*Import it once/);

    class Prices {
      @GwyhCached({ key: 'prices' })
      async findAll() {}
    }

    it.each([
      ['leaves a module to their order', () => [userOf(withTtl('1h')), withTtl('1m'), userOf()], refusal],
      [
        'leaves a decorator to their order',
        () => [withTtl('1h'), withTtl('1m'), moduleOf({ providers: [Prices] })],
        refusal,
      ],
      ['gives one module both', () => [userOf(withTtl('1h'), withTtl('1m'))], refusal],
      ['has the same options', () => [userOf(withTtl('1h')), withTtl(3_600_000), userOf()], []],
      ['differs only in its logger', () => [withLogger('Orders'), withLogger('Stock'), userOf()], []],
      ['is the choice of each module', () => [userOf(withTtl('1h')), userOf(withTtl('1m'))], []],
      [
        'is the choice of a module that exports it',
        () => [userOf(withTtl('1h')), userOf(moduleOf({ imports: [withTtl('1m')], exports: [GwyhCacheModule] }))],
        [],
      ],
    ])('that is imported twice, and %s', async (_name, createImports, expected) => {
      expect(await outcomeOf({ imports: createImports() })).toEqual(expected);
    });

    it.each([
      ['request-scoped', { scope: Scope.REQUEST }, expect.stringMatching(/request-scoped.*Inject only singletons/)],
      ['durable', { scope: Scope.REQUEST, durable: true }, []],
      ['singleton', {}, []],
    ])('with options from a %s provider', async (_name, scope, expected) => {
      const settings = moduleOf({
        providers: [{ provide: 'TTL', useFactory: () => '1m', ...scope }],
        exports: ['TTL'],
      });
      const options = { imports: [settings], inject: ['TTL'], useFactory: ttlMs => ({ ttlMs }) };
      expect(await outcomeOf({ imports: [GwyhCacheModule.forRootAsync(options)] })).toEqual(expected);
    });

    it('draws no warning for a shared import, an alias or a second cache from a factory', async () => {
      const shared = GwyhCacheModule.forRoot();
      const providers = [
        { provide: 'ALIAS', useExisting: GwyhCache },
        { provide: GwyhCache, inject: [GwyhNode], useFactory: node => new GwyhCache(node) },
      ];
      const features = providers.map(provider => moduleOf({ imports: [shared], providers: [provider] }));
      expect((await start({ imports: [...features, shared] })).codes).toEqual([]);
    });
  });

  describe('a GwyhKeyvStore', () => {
    const ignored = expect.stringMatching(/ignores its option "store".*Write "stores:/);
    const behindMemory = expect.stringMatching(/in memory before.*Remove it/);

    it.each([
      ['as "store"', store => ({ store }), ignored],
      ['in a Keyv as "store"', store => ({ store: new Keyv(store) }), ignored],
      ['behind memory', store => ({ stores: [new Keyv(), store] }), behindMemory],
      [
        'as the second tier of a Cacheable',
        store => ({ stores: cacheable(new Keyv(), new Keyv(store)) }),
        behindMemory,
      ],
      ['as the only store', store => ({ stores: store }), []],
      ['under both names', store => ({ store, stores: [store] }), []],
      ['in front of memory', store => ({ stores: [store, new Keyv()] }), []],
      ['behind a shared store', store => ({ stores: [remote(), store] }), []],
    ])('%s', async (_place, optionsWith, expected) => {
      const useFactory = node => optionsWith(new GwyhKeyvStore(node));
      const imports = [CacheModule.registerAsync({ inject: [GwyhNode], useFactory })];
      expect(await outcomeOf({ imports })).toEqual(expected);
    });

    it('draws no warning if a service uses it beside a CacheModule', async () => {
      const service = {
        provide: 'SERVICE',
        inject: [GwyhNode],
        useFactory: node => ({ store: new GwyhKeyvStore(node) }),
      };
      expect((await start({ imports: [CacheModule.register()], providers: [service] })).codes).toEqual([]);
    });

    it('does not fail the start if a store refuses inspection', async () => {
      const store = {
        get store() {
          throw new Error('Not connected.');
        },
      };
      expect((await start({ imports: [CacheModule.register({ store })] })).codes).toEqual([]);
    });
  });

  describe('a route', () => {
    @Controller()
    class Reports {
      @Get('own')
      @GwyhCached({ key: 'own' })
      async own(@Res() _response) {}

      @Get('passthrough')
      @GwyhCached({ key: 'passthrough' })
      async passthrough(@Res({ passthrough: true }) _response) {}

      @Get('next')
      @GwyhCached({ key: 'next' })
      async next(@Next() _next) {}

      @Get('returned')
      @GwyhCached({ key: 'returned' })
      async returned() {}

      @Get('uncached')
      async uncached(@Res() _response) {}
    }

    it('fails the start only if it is cached and takes @Res() or @Next()', async () => {
      class Inherited extends Reports {}
      class Overridden extends Reports {
        @Get('own')
        override async own(@Res() _response) {}
      }
      expect(await outcomeOf({ controllers: [Reports] })).toMatch(
        ': Reports.own(), Reports.passthrough(), Reports.next(). A cache hit',
      );
      expect(await outcomeOf({ controllers: [Inherited] })).toMatch(/Inherited.own\(\).*to the service method/);
      expect(await outcomeOf({ controllers: [Overridden] })).toMatch(
        ': Overridden.passthrough(), Overridden.next(). A',
      );
    });

    it("may be cached if it takes a parameter of the application's own", async () => {
      // Nest gives each such decorator a random id. One in twenty begins as those of @Res() and @Next() do.
      const controllers = Array.from({ length: 500 }, () => {
        const CurrentUser = createParamDecorator(() => 'ada');
        @Controller()
        class Orders {
          @Get()
          @GwyhCached({ key: user => `orders:${user}` })
          async list(@CurrentUser() _user: string) {}
        }
        return Orders;
      });
      expect((await start({ controllers })).codes).toEqual([]);
    });
  });
});

describe('an application that does not listen for SIGTERM', () => {
  afterEach(() => {
    vi.useRealTimers();
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
  });

  it.each([
    { title: 'draws a warning if it serves HTTP and has a key', isTold: true },
    {
      title: 'draws a warning if it is a microservice',
      create: root => NestFactory.createMicroservice(root, { ...gwyh, logger: false }),
      run: app => app.listen(),
      isTold: true,
    },
    {
      title: 'draws no warning if it is an application context',
      create: root => NestFactory.createApplicationContext(root, { logger: false }),
      run: () => {},
    },
    { title: 'draws no warning without a key', keys: [] },
    { title: 'draws no warning in a test', worker: '1' },
    { title: 'draws no warning if it serves no HTTP', run: app => app.init() },
    { title: 'draws no warning once it shuts down', run: app => listen(app).then(() => app.close()) },
    {
      title: 'may enable its hooks after listen()',
      async run(app) {
        await listen(app);
        vi.advanceTimersByTime(2_900);
        app.enableShutdownHooks(['SIGTERM']);
      },
    },
  ])(
    '$title',
    async ({
      keys = KEYS,
      worker,
      create = root => NestFactory.create(root, { logger: false }),
      run = listen,
      isTold,
    }) => {
      vi.stubEnv('VITEST_WORKER_ID', worker);
      const ofRunner = process.listenerCount('SIGTERM');
      vi.spyOn(process, 'listenerCount').mockImplementation(name => process.listeners(name).length - ofRunner);
      const logger = new MemoryLogger();
      const options = { logger, bind: '127.0.0.1:0', peers: [], ...(keys.length > 0 && { keys }) };
      vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
      const app = await create(moduleOf({ imports: [GwyhModule.forRoot(options)] }));
      onTestFinished(() => app.close());
      await run(app);
      vi.advanceTimersByTime(3_000);
      expect(codesOf(logger)).toEqual(isTold ? ['GWYH_SHUTDOWN_HOOKS_DISABLED'] : []);
    },
  );
});
