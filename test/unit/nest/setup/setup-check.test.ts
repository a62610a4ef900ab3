import 'reflect-metadata';
import { CacheModule } from '@nestjs/cache-manager';
import { Controller, Get, Res, Scope } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { Keyv } from 'keyv';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { gwyh, GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { internalsOf } from '../../../../lib/runtime/node-internals.js';
import { moduleOf, startCluster } from '../applications.js';
import { MemoryLogger } from '../memory-logger.js';

const KEYS = [`hex:${'0123456789abcdef'.repeat(4)}`];

const valueOf = useValue => ({ provide: Symbol('provider'), useValue });
const withMethods = (...names) => Object.create(Object.fromEntries(names.map(name => [name, () => {}])));
const codesOf = logger => logger.of('warn').map(line => /\[(\w+)\]$/.exec(line)[1]);
const remote = () => new Keyv(withMethods('get', 'set', 'delete', 'clear'));
const cacheable = (primary, secondary) => ({ primary, secondary, nonBlocking: false, disconnect() {} });
const listen = app => app.listen(0, '127.0.0.1');

const ORMS = {
  TypeORM: () => ({ manager: withMethods('transaction', 'getRepository') }),
  Prisma: () => withMethods('$transaction', '$extends'),
  Drizzle: () => withMethods('transaction', '$with', 'select'),
  MikroORM: () => ({ em: withMethods('transactional', 'fork') }),
  Mongoose: () => withMethods('transaction', 'startSession', 'model'),
  Sequelize: () => withMethods('transaction', 'getQueryInterface', 'define'),
};

const instanceDecorator = value => (value?.constructor?.name.startsWith('Gwyh') ? new Proxy(value, {}) : value);

describe.each([
  ['plain providers', {}],
  ['providers behind a Proxy', { instrument: { instanceDecorator } }],
])('with %s', (_, appOptions) => {
  async function start({ imports = [GwyhCacheModule.forRoot()], ...metadata }) {
    const logger = new MemoryLogger();
    const root = moduleOf({ imports: [GwyhModule.forRoot({ logger }), ...imports], ...metadata });
    const { apps } = await startCluster(1, () =>
      NestFactory.createApplicationContext(root, { logger: false, abortOnError: false, ...appOptions }),
    );
    const forDoctor = internalsOf(apps[0].get(GwyhNode)).logger.setupWarnings.map(({ code }) => code);
    expect(forDoctor).toEqual(codesOf(logger));
    return { codes: forDoctor, text: logger.of('warn').join('\n') };
  }

  describe('an ORM', () => {
    it.each(Object.keys(ORMS))('that the cache does not follow draws a warning: %s', async name => {
      expect(await start({ providers: [valueOf(ORMS[name]())] })).toEqual({
        codes: ['GWYH_CACHE_ORM_UNLISTED'],
        text: expect.stringContaining(`uses ${name},`),
      });
    });

    it.each([{ transactions: ['ORM'] }, { transactions: [] }, { commitLagMs: '16s' }, { commitLagMs: 0 }])(
      'draws no warning with %j',
      async options => {
        const providers = [{ provide: 'ORM', useValue: ORMS.Prisma() }];
        expect((await start({ imports: [GwyhCacheModule.forRoot(options)], providers })).codes).toEqual([]);
      },
    );

    it.each([
      ['Prisma', class DatabaseService extends Map {}, '[DatabaseService]'],
      ['Sequelize', 'ordersConnection', "['ordersConnection']"],
    ])("%s is named by the application's own token", async (name, provide, list) => {
      const { text } = await start({ providers: [{ provide, useValue: ORMS[name]() }] });
      expect(text).toContain(`"transactions: ${list}"`);
    });

    it('draws no warning without the cache', async () => {
      expect((await start({ imports: [], providers: [valueOf(ORMS.Prisma())] })).codes).toEqual([]);
    });

    it('is not mistaken for a service with transaction(), or for an automatic mock', async () => {
      const providers = [withMethods('transaction'), new Proxy({}, { has: () => true })].map(valueOf);
      expect((await start({ providers })).codes).toEqual([]);
    });

    it('is found among providers that refuse inspection, and no getter of theirs runs', async () => {
      const refuse = vi.fn<() => never>(() => {
        throw new Error('Only within a request.');
      });
      const getter = vi.fn<() => void>();
      const withGetters = Object.defineProperties({}, { manager: { get: getter }, em: { get: getter } });
      const values = [new Proxy({}, { has: refuse, getOwnPropertyDescriptor: refuse }), withGetters, null, 'text'];
      const providers = [...values, ORMS.Mongoose()].map(valueOf);
      expect((await start({ providers })).codes).toEqual(['GWYH_CACHE_ORM_UNLISTED']);
      expect(refuse).toHaveBeenCalled();
      expect(getter).not.toHaveBeenCalled();
    });
  });

  describe('GwyhCacheModule', () => {
    it('draws one warning if it is configured twice', async () => {
      const feature = moduleOf({ imports: [GwyhCacheModule.forRootAsync({ useFactory: () => ({ ttlMs: '1h' }) })] });
      const { codes } = await start({ imports: [feature, GwyhCacheModule.forRoot()] });
      expect(codes).toEqual(['GWYH_CACHE_IMPORTED_TWICE']);
    });

    it.each([
      ['request-scoped', { scope: Scope.REQUEST }, ['GWYH_CACHE_REQUEST_SCOPED']],
      ['durable', { scope: Scope.REQUEST, durable: true }, []],
      ['singleton', {}, []],
    ])('with options from a %s provider draws %j', async (_name, scope, codes) => {
      const settings = moduleOf({
        providers: [{ provide: 'TTL', useFactory: () => '1m', ...scope }],
        exports: ['TTL'],
      });
      const options = { imports: [settings], inject: ['TTL'], useFactory: ttlMs => ({ ttlMs }) };
      expect((await start({ imports: [GwyhCacheModule.forRootAsync(options)] })).codes).toEqual(codes);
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
    it.each([
      ['as "store"', store => ({ store }), ['GWYH_KEYV_STORE_IGNORED']],
      ['in a Keyv as "store"', store => ({ store: new Keyv(store) }), ['GWYH_KEYV_STORE_IGNORED']],
      ['behind memory', store => ({ stores: [new Keyv(), store] }), ['GWYH_KEYV_BEHIND_MEMORY_STORE']],
      [
        'as the second tier of a Cacheable',
        store => ({ stores: cacheable(new Keyv(), new Keyv(store)) }),
        ['GWYH_KEYV_BEHIND_MEMORY_STORE'],
      ],
      ['as the only store', store => ({ stores: store }), []],
      ['under both names', store => ({ store, stores: [store] }), []],
      ['in front of memory', store => ({ stores: [store, new Keyv()] }), []],
      ['behind a shared store', store => ({ stores: [remote(), store] }), []],
    ])('%s', async (_place, optionsWith, codes) => {
      const useFactory = node => optionsWith(new GwyhKeyvStore(node));
      const imports = [CacheModule.registerAsync({ inject: [GwyhNode], useFactory })];
      expect((await start({ imports })).codes).toEqual(codes);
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

      @Get('returned')
      @GwyhCached({ key: 'returned' })
      async returned() {}

      @Get('uncached')
      async uncached(@Res() _response) {}
    }

    it('draws a warning only if it is cached and responds through @Res()', async () => {
      class Inherited extends Reports {}
      class Overridden extends Reports {
        @Get('own')
        override async own(@Res() _response) {}
      }
      expect(await start({ controllers: [Reports, Inherited, Overridden] })).toEqual({
        codes: ['GWYH_CACHE_ROUTE_USES_RES'],
        text: expect.stringContaining('@Res(): Reports.own(), Inherited.own(). A'),
      });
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
