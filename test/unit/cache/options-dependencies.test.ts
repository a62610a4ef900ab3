import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { forwardRef, Global, Inject, Injectable, Module, Scope } from '@nestjs/common';
import { ModuleRef } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';

/** A new class for each test, because a class stays known as a dependency of the options. */
function defineSettings(options = {}) {
  @Injectable(options)
  class Settings {
    loads = 0;

    @GwyhCached({ key: 'zone' })
    async findZone() {
      this.loads++;
      return 'eu';
    }

    @GwyhInvalidates({ keys: ['zone'] })
    async change() {}
  }
  return Settings;
}

function moduleOf(providers, imports = []) {
  @Module({ imports, providers, exports: [...providers, ...imports] })
  class Shared {}
  return Shared;
}

async function start(imports, size = 1) {
  const cluster = await createTestCluster(size, () => Test.createTestingModule({ imports }).compile());
  onTestFinished(() => cluster.close());
  return cluster.apps;
}

const zoneOf = async settings => ({ zone: await settings.findZone() });

async function expectCaching(settings) {
  settings.loads = 0;
  await settings.findZone();
  await settings.findZone();
  expect(settings.loads).toBe(1);
  await settings.change();
  await settings.findZone();
  expect(settings.loads).toBe(2);
}

it.each<[string, (Settings) => { token; providers; imports? }]>([
  ['itself', Settings => ({ token: Settings, providers: [Settings] })],
  ['by a custom token', Settings => ({ token: 'S', providers: [{ provide: 'S', useClass: Settings }] })],
  ['by an alias', Settings => ({ token: 'S', providers: [Settings, { provide: 'S', useExisting: Settings }] })],
  [
    'through a factory in another module',
    Settings => ({
      token: 'S',
      imports: [moduleOf([Settings])],
      providers: [{ provide: 'S', inject: [{ token: Settings, optional: true }], useFactory: settings => settings }],
    }),
  ],
  [
    'beside a factory whose "inject" is null',
    Settings => ({
      token: 'S',
      providers: [
        Settings,
        { provide: 'T', inject: null, useFactory: () => 1 },
        { provide: 'S', inject: [Settings, 'T'], useFactory: settings => settings },
      ],
    }),
  ],
  [
    'as a base class',
    Settings => {
      class Derived extends Settings {}
      return { token: Derived, providers: [Derived] };
    },
  ],
])('a cached service starts and caches if the options of the node inject it %s', async (_name, define) => {
  const { token, providers, imports } = define(defineSettings());
  const shared = moduleOf(providers, imports);
  const gossip = GwyhModule.forRootAsync({ imports: [forwardRef(() => shared)], inject: [token], useFactory: zoneOf });
  const [app] = await start([gossip, GwyhCacheModule.forRoot()]);
  expect(app.get(GwyhNode).zone).toBe('eu');
  await expectCaching(app.get(token));
});

it('a class of options can inject cached services of a global module, also transient ones', async () => {
  const [Settings, Flags] = [defineSettings(), defineSettings({ scope: Scope.TRANSIENT })];
  const shared = moduleOf([Settings, Flags]);
  Global()(shared);
  class Options {
    @Inject(Settings) settings;
    constructor(@Inject(Flags) readonly flags) {}
    createGwyhCacheOptions = () => ({});
  }
  const [app] = await start([shared, GwyhModule.forRoot(), GwyhCacheModule.forRootAsync({ useClass: Options })]);
  expect(app.get(Options).settings).toBe(app.get(Settings));
  await expectCaching(app.get(Options).flags);
  await app.get(Settings).change();
  await expectCaching(app.get(Settings));
});

it('such a service uses the cache of its own application, and not one that another module keeps private', async () => {
  const Settings = defineSettings();
  @Module({ providers: [{ provide: GwyhCache, useValue: {} }] })
  class Other {}
  const gossip = GwyhModule.forRootAsync({ imports: [moduleOf([Settings])], inject: [Settings], useFactory: zoneOf });
  const apps = await start([Other, gossip, GwyhCacheModule.forRoot()], 2);
  await expectCaching(apps[0].get(Settings));
  const other = apps[1].get(Settings);
  other.loads = 0;
  await other.findZone();
  expect(other.loads).toBe(1);
});

it('the factory of the options cannot call a write method, whose invalidation would be lost', async () => {
  const Settings = defineSettings();
  const gossip = GwyhModule.forRootAsync({
    imports: [moduleOf([Settings])],
    inject: [Settings],
    useFactory: each => each.change(),
  });
  await expect(start([gossip, GwyhCacheModule.forRoot()])).rejects.toThrow('Settings.change has no cache');
});

it('a cached service that the options do not inject still needs a cache at startup', async () => {
  const [Settings, Prices] = [defineSettings(), defineSettings()];
  const imports = [moduleOf([Settings, Prices])];
  const gossip = GwyhModule.forRootAsync({ imports, inject: [Settings], useFactory: () => ({}) });
  await expect(start([gossip])).rejects.toThrow('import GwyhCacheModule.forRoot()');
});

it('forRootAsync() remembers a factory only while the application can use it', async () => {
  const Settings = defineSettings();
  const gossip = GwyhModule.forRootAsync({ imports: [moduleOf([Settings])], inject: [Settings], useFactory: zoneOf });
  const unused = [GwyhModule, GwyhCacheModule].map(module => {
    const options = { useFactory: () => ({}) };
    module.forRootAsync(options);
    return new WeakRef(options.useFactory);
  });
  await setImmediate();
  setFlagsFromString('--expose-gc');
  runInNewContext('gc')();
  expect(unused.map(factory => factory.deref())).toEqual([undefined, undefined]);
  const [app] = await start([gossip, GwyhCacheModule.forRoot()]);
  await expectCaching(app.get(Settings));
});

const useFactory = settings => settings.change().then(() => zoneOf(settings));
const injecting = (token, providers) => ({ imports: [moduleOf(providers)], inject: [token], useFactory });
const optionsClass = Settings =>
  class extends Settings {
    createGwyhOptions = () => useFactory(this);
  };

describe('a mock of GwyhCache reaches a cached service that some options inject', () => {
  const mock = { wrap: async () => 'mocked', invalidate() {} };
  const mocker = token => (token === GwyhCache ? mock : undefined);

  it.each<[string, (Settings) => object]>([
    ['inject', Settings => injecting(Settings, [Settings])],
    ['a custom token', Settings => injecting('S', [{ provide: 'S', useClass: Settings }])],
    [
      'a transient provider',
      () => injecting('S', [{ provide: 'S', useClass: defineSettings({ scope: Scope.TRANSIENT }) }]),
    ],
    ['useClass', Settings => ({ useClass: optionsClass(Settings) })],
    [
      'useExisting',
      Settings => ({ imports: [moduleOf([{ provide: 'S', useClass: optionsClass(Settings) }])], useExisting: 'S' }),
    ],
  ])('from useMocker(), with %s', async (_name, optionsOf) => {
    const imports = [GwyhModule.forRootAsync(optionsOf(defineSettings()))];
    const cluster = await createTestCluster(1, () => Test.createTestingModule({ imports }).useMocker(mocker).compile());
    onTestFinished(() => cluster.close());
    expect(cluster.apps[0].get(GwyhNode).zone).toBe('mocked');
  });

  it.each([
    ['a singleton', Scope.DEFAULT, []],
    ['a request-scoped service', Scope.REQUEST, []],
    ['a service beside a mock of ModuleRef', Scope.DEFAULT, [{ provide: ModuleRef, useValue: {} }]],
  ])('in a unit test of %s, without those options', async (_name, scope, others) => {
    const Settings = defineSettings({ scope });
    const gossip = GwyhModule.forRootAsync(injecting(Settings, [Settings]));
    // The options are forgotten once nothing refers to them.
    onTestFinished(() => void gossip);
    const module = await Test.createTestingModule({ providers: [Settings, ...others] })
      .useMocker(mocker)
      .compile();
    expect(await (await module.resolve(Settings)).findZone()).toBe('mocked');
  });
});

it('a service waits for the cache again if overrideProvider() has detached it from the options', async () => {
  const Settings = defineSettings();
  const shared = moduleOf([
    Settings,
    { provide: 'S', useExisting: Settings },
    { provide: 'SEED', inject: [Settings], useFactory },
  ]);
  const gossip = GwyhModule.forRootAsync({ imports: [shared], inject: ['S'], useFactory: zoneOf });
  const builder = Test.createTestingModule({ imports: [gossip, GwyhCacheModule.forRoot()] });
  builder.overrideProvider('S').useValue({ findZone: async () => 'us' });
  const cluster = await createTestCluster(1, () => builder.compile());
  onTestFinished(() => cluster.close());
  expect([cluster.apps[0].get(GwyhNode).zone, cluster.apps[0].get('SEED').zone]).toEqual(['us', 'eu']);
});
