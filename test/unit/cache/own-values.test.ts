import { Controller, Get, Inject, Injectable, Logger, mixin as withRandomName, Scope, UseGuards } from '@nestjs/common';
import { APP_GUARD, ContextIdFactory, LazyModuleLoader, ModuleRef, ModulesContainer } from '@nestjs/core';
import { Test } from '@nestjs/testing';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { startCaches, startLoad, startPair } from '../../support/nodes/cache-cluster.js';
import { KEYS, startFleet } from '../../support/nodes/cache-fleet.js';

async function start(metadata, { size = 1, ...options } = {}) {
  const warnings = [];
  const logger = { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) };
  const imports = () => [GwyhModule.forRoot({ logger, service: 'shop' }), GwyhCacheModule.forRoot(options)];
  const cluster = await createTestCluster(size, () => {
    const own = typeof metadata === 'function' ? metadata() : metadata;
    return Test.createTestingModule({ ...own, imports: [...imports(), ...(own.imports ?? [])] }).compile();
  });
  onTestFinished(() => cluster.close());
  await cluster.settle();
  const caches = cluster.apps.map(app => app.get(GwyhCache));
  const loads = () => caches.reduce((sum, cache) => sum + cache.stats().loads, 0);
  return { cluster, warnings, loads, caches, cache: caches[0], apps: cluster.apps, app: cluster.apps[0] };
}

const key = id => `user:${id}`;

class Users {
  @GwyhCached({ key })
  async findForLogin(_id) {
    return 'login';
  }

  @GwyhCached({ key })
  async findProfile(_id) {
    return 'profile';
  }

  @GwyhCached({ key })
  async findLabel(id) {
    return `label of ${await this.findProfile(id)}`;
  }
}

class Rows {
  @GwyhCached({ key })
  async find(_id) {
    return this.table;
  }
}
class Orders extends Rows {
  table = 'orders';
}
class Invoices extends Rows {
  table = 'invoices';
}

/** Its classes share their name. */
function mixin(table) {
  @Controller()
  class Host extends Rows {
    table = table;
  }
  return Host;
}

const findIn = async (app, token) => (await app.resolve(token, ContextIdFactory.create(), { strict: false })).find(7);

describe('methods with one key', () => {
  const readAll = (app, id) => [
    app.get(Users).findForLogin(id),
    app.get(Users).findProfile(id),
    app.get(Users).findLabel(id),
    app.get(Orders).find(id),
    app.get(Invoices).find(id),
  ];
  const VALUES = ['login', 'profile', 'label of profile', 'orders', 'invoices'];
  const providers = [Users, Orders, Invoices];

  it.each([
    [false, 15],
    [true, 5],
  ])('each have their own entry, until the key is invalidated (distribute: %s)', async (distribute, loadsOfKey) => {
    const options = { size: 3, distribute, commitLagMs: 0 };
    const { apps, caches, cluster, loads, warnings } = await start({ providers }, options);
    async function readEverywhere() {
      for (const app of [...apps, ...apps]) {
        expect(await Promise.all(readAll(app, 7))).toEqual(VALUES);
        await cluster.settle();
      }
    }
    await readEverywhere();
    expect(loads()).toBe(loadsOfKey);
    await caches[1].invalidate('user:7');
    await cluster.settle();
    expect(caches.map(cache => cache.stats().entries)).toEqual([0, 0, 0]);
    await readEverywhere();
    expect([loads(), warnings]).toEqual([2 * loadsOfKey, []]);
  });

  it('store nothing that an invalidation of the key has overtaken', async () => {
    const { app, cache } = await start({ providers });
    await Promise.all([...readAll(app, 7), cache.invalidate('user:7')]);
    expect(cache.has('user:7')).toBe(false);
  });

  it('keep their values apart in a transaction, and after its commit', async () => {
    const { app, cache, loads } = await start({ providers });
    const read = () => Promise.all(readAll(app, 7));
    expect([...(await cache.transaction(async () => [await read(), await read()])), await read()]).toEqual(
      Array(3).fill(VALUES),
    );
    expect(loads()).toBe(5);
  });

  it('are seen by has(), also once the first entry has gone', async () => {
    class Tagged {
      @GwyhCached({ key, tags: ['first'] })
      async find(_id) {
        return 'tagged';
      }
    }
    const { app, cache } = await start({ providers: [Tagged, Users] });
    await app.get(Tagged).find(7);
    await app.get(Users).findProfile(7);
    await cache.invalidateTag('first');
    expect(cache.has('user:7')).toBe(true);
    expect(await app.get(Tagged).find(7)).toBe('tagged');
  });

  it.each([false, true])('share no entry with wrap(), in either order (distribute: %s)', async distribute => {
    const { apps, caches, cluster, loads } = await start({ providers }, { size: 2, distribute, commitLagMs: 0 });
    const wrap = (i, id) => caches[i].wrap(key(id), () => 'wrapped');
    const find = (i, id) => apps[i].get(Users).findProfile(id);
    for (const i of [0, 1, 0, 1]) {
      const values = [await wrap(i, 1), await find(i, 1), await find(i, 2), await wrap(i, 2)];
      expect(values).toEqual(['wrapped', 'profile', 'profile', 'wrapped']);
      await cluster.settle();
    }
    expect(loads()).toBe(distribute ? 4 : 8);
    await caches[0].invalidate([key(1), key(2)]);
    await cluster.settle();
    expect(caches.map(cache => cache.stats().entries)).toEqual([0, 0]);
  });

  @Injectable()
  class Table extends Rows {
    constructor(@Inject('TABLE') readonly table) {
      super();
    }
  }
  const moduleWith = (table, type = Table) => ({
    module: class Feature {},
    providers: [type, { provide: 'TABLE', useValue: table }, { provide: table, useExisting: type }],
  });
  const loadLazily = async (app, table, type) =>
    (await app.get(LazyModuleLoader).load(() => moduleWith(table, type))).get(table);

  it.each([false, true])('have an entry for each provider of their class (distribute: %s)', async distribute => {
    const metadata = {
      imports: [moduleWith('books'), moduleWith('films')],
      providers: [{ provide: 'songs', useFactory: () => new Table('songs') }],
    };
    const { apps, loads } = await start(metadata, { size: 2, distribute });
    const names = ['books', 'films', 'songs'];
    for (const app of apps) {
      const tables = names.map(name => app.get(name));
      const readAllTables = () => Promise.all(tables.map(table => table.find(7)));
      expect(await readAllTables()).toEqual(names);
      tables.push(await loadLazily(app, 'games'));
      expect(await readAllTables()).toEqual([...names, 'games']);
    }
    expect(loads()).toBe(distribute ? 7 : 8);
  });

  it('keep two lazy modules apart after a call on an instance that is no provider', async () => {
    const jobs = { provide: 'jobs', inject: [ModuleRef], useFactory: ref => ({ create: type => ref.create(type) }) };
    const { app } = await start({ providers: [jobs, { provide: 'TABLE', useValue: 'songs' }] });
    expect(await (await app.get('jobs').create(Table)).find(7)).toBe('songs');
    for (const name of ['books', 'films']) expect(await (await loadLazily(app, name)).find(7)).toBe(name);
  });

  it('keep two lazy modules apart if a Proxy calls the method on its target', async () => {
    @Injectable()
    class Traced extends Table {
      constructor(@Inject('TABLE') table) {
        super(table);
        return new Proxy(this, { get: (target, name) => (name === 'find' ? id => target.find(id) : target[name]) });
      }
    }
    const { app } = await start({});
    for (const name of ['books', 'films']) expect(await (await loadLazily(app, name, Traced)).find(7)).toBe(name);
  });

  it('stay on their instance if their module is lazy, since another replica may have loaded a namesake', async () => {
    const { apps, cluster, warnings } = await start({}, { size: 2, distribute: true });
    await (await loadLazily(apps[0], 'books', mixin('books'))).find(7);
    await cluster.settle();
    expect(await (await loadLazily(apps[1], 'films', mixin('films'))).find(7)).toBe('films');
    expect(warnings).toEqual(Array(2).fill(expect.stringContaining('(reason: lazy)')));
  });

  it('share an entry among the requests of a request-scoped provider, on all replicas', async () => {
    @Injectable({ scope: Scope.REQUEST })
    class PerRequest extends Orders {}
    const { apps, cluster, loads } = await start({ providers: [PerRequest] }, { size: 2, distribute: true });
    for (const app of [...apps, ...apps]) await (await app.resolve(PerRequest)).find(7).then(() => cluster.settle());
    expect(loads()).toBe(1);
  });

  it.each([
    [Scope.REQUEST, false],
    [Scope.REQUEST, true],
    [Scope.TRANSIENT, false],
    [Scope.TRANSIENT, true],
  ])('have an entry for each provider of a class in scope %s (distribute: %s)', async (scope, distribute) => {
    const names = ['books', 'films'];
    const imports = names.map(name => ({
      module: class Feature {},
      providers: [
        { provide: name, useClass: Table, scope },
        { provide: 'TABLE', useValue: name },
      ],
    }));
    const { apps, cluster, loads } = await start({ imports }, { size: 2, distribute });
    for (const app of [...apps, ...apps]) {
      expect(await Promise.all(names.map(name => findIn(app, name)))).toEqual(names);
      await cluster.settle();
    }
    expect(loads()).toBe(distribute ? 2 : 4);
  });

  @Injectable({ scope: Scope.TRANSIENT })
  class Repository extends Rows {}

  function consumerOf(table, scope) {
    @Injectable({ scope })
    class Consumer {
      constructor(@Inject(Repository) readonly repository) {
        repository.table = table;
      }

      find(id) {
        return this.repository.find(id);
      }
    }
    return { provide: table, useClass: Consumer };
  }

  it.each([
    [Scope.DEFAULT, ['books', 'films'], 2],
    [Scope.REQUEST, ['books', 'films'], 2],
    [Scope.DEFAULT, ['books'], 1],
  ])('have an entry for each consumer of a transient provider (scope %s, %j)', async (scope, names, expectedLoads) => {
    const metadata = { providers: [Repository, ...names.map(name => consumerOf(name, scope))] };
    const { apps, cluster, loads } = await start(metadata, { size: 2, distribute: true });
    for (const app of [...apps, ...apps]) {
      for (const name of app === apps[0] ? names : names.toReversed()) expect(await findIn(app, name)).toBe(name);
      await cluster.settle();
    }
    expect(loads()).toBe(expectedLoads);
  });

  it('stay on their instance if the consumers of a transient provider have one name', async () => {
    const shared = { module: class Shared {}, providers: [Repository], exports: [Repository] };
    const imports = ['books', 'films'].map(name => ({
      module: class Feature {},
      imports: [shared],
      providers: [
        { ...consumerOf(name), provide: 'consumer' },
        { provide: name, useExisting: 'consumer' },
      ],
    }));
    const { apps, cluster } = await start({ imports }, { size: 2, distribute: true });
    await apps[0].get('books').find(7);
    await cluster.settle();
    expect(await apps[1].get('films').find(7)).toBe('films');
  });

  it('stay with their provider if a factory returns another one on each replica', async () => {
    const names = ['books', 'films'];
    const choices = [0, 1];
    const active = { provide: 'active', inject: names, useFactory: (...tables) => tables[choices.shift()] };
    const tables = names.map(table => ({ provide: table, useFactory: () => Object.assign(new Rows(), { table }) }));
    const { apps, cluster } = await start({ providers: [active, ...tables] }, { size: 2, distribute: true });
    await apps[0].get('books').find(7);
    await cluster.settle();
    expect(await apps[1].get('films').find(7)).toBe('films');
  });

  it.each([
    ['a global guard', Guard => ({ provide: APP_GUARD, useClass: Guard })],
    ['a mixin', Guard => withRandomName(Guard)],
  ])('share their loads although Nest gives %s a random name', async (_, provide) => {
    const repositories = [];
    function createMetadata() {
      class Guard {
        canActivate = () => true;

        constructor(@Inject(Repository) repository) {
          repositories.push(Object.assign(repository, { table: 'roles' }));
        }
      }
      return { providers: [Repository, provide(Guard)] };
    }
    const { cluster, loads } = await start(createMetadata, { size: 2, distribute: true });
    for (const repository of repositories) await repository.find(7).then(() => cluster.settle());
    expect([repositories.length, loads()]).toEqual([2, 1]);
  });

  it('do not list the providers for each hit of a transient guard', async () => {
    const guards = [];
    @Injectable({ scope: Scope.TRANSIENT })
    class Guard extends Orders {
      position = guards.push(this);
      canActivate = () => true;
    }
    @Controller()
    @UseGuards(Guard)
    class Routes {
      @Get()
      list() {}
    }
    const { app } = await start({ controllers: [Routes] });
    await guards.at(-1).find(7);
    const listModules = vi.spyOn(app.get(ModulesContainer), 'values');
    expect(await guards.at(-1).find(7)).toBe('orders');
    expect(listModules).not.toHaveBeenCalled();
  });

  it('keep the consumers of a transient provider apart after a call on an instance that is no provider', async () => {
    const providers = [Repository, consumerOf('books', Scope.REQUEST), consumerOf('films', Scope.REQUEST)];
    const { app } = await start({ providers });
    await (await app.get(ModuleRef).create(Repository)).find(1);
    expect([await findIn(app, 'books'), await findIn(app, 'films')]).toEqual(['books', 'films']);
  });

  it('share an entry among the transient instances of a class that is created for each job', async () => {
    const jobs = { provide: 'jobs', inject: [ModuleRef], useFactory: ref => ({ create: type => ref.create(type) }) };
    const { app, loads } = await start({ providers: [Repository, consumerOf('books'), jobs] });
    const { useClass: Job } = consumerOf('films');
    expect(await app.get('books').find(7)).toBe('books');
    for (let job = 0; job < 3; job++) expect(await (await app.get('jobs').create(Job)).find(7)).toBe('films');
    expect(loads()).toBe(2);
  });

  it.each(['providers', 'controllers'])('stay on their instance if two %s share a name', async kind => {
    const [Books, Films] = [mixin('books'), mixin('films')];
    const { apps, cluster, warnings } = await start({ [kind]: [Books, Films] }, { size: 2, distribute: true });
    await apps[0].get(Books).find(7);
    await cluster.settle();
    expect([await apps[1].get(Films).find(7), await apps[1].get(Books).find(7)]).toEqual(['films', 'books']);
    expect(warnings).toEqual(Array(2).fill(expect.stringContaining('(reason: same-name)')));
  });

  it('share an entry among the objects that stand for one provider', async () => {
    const { app, loads } = await start({ providers });
    const orders = app.get(Orders);
    const proxy = new Proxy(orders, { get: (target, name) => (name === 'constructor' ? () => {} : target[name]) });
    for (const each of [orders, proxy, Object.create(orders)]) await each.find(1);
    expect(loads()).toBe(1);
  });
});

async function startCreating() {
  const jobs = { provide: 'jobs', inject: [ModuleRef], useFactory: ref => ({ create: type => ref.create(type) }) };
  const { app, ...rest } = await start({ providers: [jobs, Users] });
  return { ...rest, create: async (type, table?) => Object.assign(await app.get('jobs').create(type), { table }) };
}

describe('objects that are no providers', () => {
  class Job extends Rows {
    logger = new Logger('Job');

    constructor(@Inject(Users) readonly users) {
      super();
    }
  }

  it('share their entries only if their fields are identical', async () => {
    const { create, loads, warnings } = await startCreating();
    const tables = ['books', 'films', 1, '1', Symbol('table'), Symbol('table'), Symbol.for('table')];
    for (const table of [...tables, ...tables]) {
      const job = await create(Job, table);
      expect([await job.find(7), await job.find(7)]).toEqual([table, table]);
    }
    expect([loads(), warnings]).toEqual([tables.length, []]);
  });

  it('are kept apart by objects in their fields, which may be filled later', async () => {
    const { create } = await startCreating();
    const [books, films] = [await create(Job, []), await create(Job, [])];
    for (const job of [books, films]) await job.find(1);
    books.table.push('book');
    expect([await books.find(7), await films.find(7)]).toEqual([['book'], []]);
  });

  it('are kept apart by private fields', async () => {
    class Tenant extends Rows {
      #table;
      get table() {
        return this.#table;
      }
      set table(table) {
        this.#table = table;
      }
    }
    const { create } = await startCreating();
    for (const table of ['books', 'films']) expect(await (await create(Tenant, table)).find(7)).toBe(table);
  });

  it('get entries of their own when a field changes, and keep those through further changes', async () => {
    const { create, loads } = await startCreating();
    for (const table of ['books', 'films']) {
      const job = await create(Job, 'settings');
      await job.find(1);
      for (const calls of [1, 2, 3]) expect(await Object.assign(job, { table, calls }).find(7)).toBe(table);
    }
    expect(loads()).toBe(3);
  });

  it('draw a warning if each of thousands differs', async () => {
    const { create, warnings } = await startCreating();
    const first = await create(Job);
    for (let table = 0; table <= 10_000; table++) await Object.assign(new Job(first.users), first, { table }).find(7);
    expect(warnings).toEqual([expect.stringContaining('(reason: fields)')]);
  });

  it('draw that warning too if they begin alike, and each changes a field', async () => {
    const { create, warnings } = await startCreating();
    const first = await create(Job, 'books');
    for (let count = 0; count <= 10_000; count++) {
      const job = Object.assign(new Job(first.users), first);
      for (const steps of [0, 1]) await Object.assign(job, { steps }).find(7);
    }
    expect(warnings).toContainEqual(expect.stringContaining('(reason: fields)'));
  });
});

const notCached = cause => [expect.stringMatching(new RegExp(`${cause}.*reason: key.*default.*key: \\(\\) => 'all'`))];

const either = (first, second) => (first === undefined ? second : first);
const session = {};

function pathOf(team) {
  const names = [];
  for (let each = team; each; each = each.parent) names.push(each.name);
  return names.join('/');
}

function partsOf(list) {
  const parts = [];
  while (list[parts.length] !== undefined) parts.push(list[parts.length]);
  return parts.join();
}

async function startWithKey(keyOf) {
  class Reports {
    request = Object.freeze({ user: {} });
    context = new Map();

    idOf(user) {
      return user ? user.id : this.request.user.id;
    }

    textOf(filter) {
      return filter?.text;
    }

    @GwyhCached({ key: keyOf })
    async find(user, _optional) {
      return user.sub;
    }
  }
  const { app, warnings, loads } = await start({ providers: [Reports] });
  return { warnings, loads, read: (...users) => Promise.all(users.map(user => app.get(Reports).find(user))) };
}

describe('a key that cannot tell two calls apart', () => {
  it.each([
    ['the key contains "undefined"', (cache, user, load) => cache.wrap(`orders:${user.id}`, load)],
    ['the key contains "\\[object Object\\]"', (cache, user, load) => cache.wrap(`orders:${user}`, load)],
    ['the namespace contains', (cache, user, load) => cache.namespace(`${user.id}`).namespace('a').wrap('b', load)],
  ])('is neither cached nor shared if %s', async (cause, read) => {
    const { a, warnings } = await startPair();
    const visit = sub => read(a, { sub }, async () => sub);
    const inTransaction = () => a.transaction(async () => [await visit(4), await visit(5)]);
    const values = [...(await Promise.all([visit(1), visit(2)])), await visit(3), ...(await inTransaction())];
    expect([values, warnings]).toEqual([[1, 2, 3, 4, 5], notCached(cause)]);
  });

  it.each([
    ['orders:undefined', false],
    [`orders:${{}}`, false],
    ['tenant-undefined:/orders', false],
    ['/orders?page=undefined', true],
    [`tenant-7:/orders/${{}}`, true],
  ])('%s is stored in the Keyv store: %s', async (name, isStored) => {
    const warnings = [];
    const logger = { warn: line => warnings.push(line) };
    const create = node => createCache({ stores: [new Keyv(new GwyhKeyvStore(node, { logger }))] });
    const { caches } = await startCaches(2, create, { service: 'shop' });
    const values = [await caches[0].wrap(name, () => 1), await caches[0].wrap(name, () => 2)];
    expect([values, warnings]).toEqual(isStored ? [[1, 1], []] : [[1, 2], notCached('the key contains')]);
  });

  class Lists {
    calls = 0;

    @GwyhCached({ key: (shop, filter) => `list:${shop.id}:${filter}` })
    async list(_shop, _filter, _manager) {
      return ++this.calls;
    }

    @GwyhCached({ key: (page = 1, sort = 'name,(id', filter) => `page:${page}:${sort}:${filter?.text}` })
    async page(_page, _sort, _filter) {
      return ++this.calls;
    }

    @GwyhCached({ key: 'fixed' })
    async fixed(_page = 1) {
      return ++this.calls;
    }

    @GwyhCached({ key: 'parameterless' })
    async parameterless() {
      return ++this.calls;
    }

    @GwyhCached({ key: () => 'all' })
    async all(_manager) {
      return ++this.calls;
    }
  }

  it.each([
    ['an omitted filter', true, lists => lists.list({ id: 1 })],
    ['an omitted filter after a default', true, lists => lists.page()],
    ['a missing id beside an omitted filter', false, lists => lists.list({})],
    ['a missing id beside an argument that the key does not take', false, lists => lists.list({}, 'red', undefined)],
    ['a missing field beside parameters with defaults', false, lists => lists.page(undefined, undefined, {})],
    ['a fixed key without arguments', true, lists => lists.fixed(undefined)],
    ['a fixed key with an argument', false, lists => lists.fixed(2)],
    ['arguments for a method that takes none', true, lists => lists.parameterless({ context: 1 })],
    ['a function that ignores the arguments', true, lists => lists.all({})],
  ])('%s is cached: %s', async (_name, isCached, call) => {
    const { app, warnings } = await start({ providers: [Lists] });
    const values = [await call(app.get(Lists)), await call(app.get(Lists))];
    expect([values, warnings]).toEqual(isCached ? [[1, 1], []] : [[1, 2], notCached('because the key')]);
  });

  it.each([
    (user, page) => `orders:${user.id}:${page ?? 1}`,
    (user, page) => `orders:${user.id}:${page || 1}`,
    (user, page) => `orders:${user.id}${page ? `:${page}` : ''}`,
    (user, page) => ['orders', `${user.id}`, page].join(':'),
    (user, filter) => `orders:${user.id}:${filter?.page ?? 1}`,
    (user, filter) => `orders:${user.id}:${JSON.stringify(filter)}`,
    (user, _unused) => `orders:${user.id}`,
    (user, id) => `orders:${id ?? user.id}`,
    (user, other) => `orders:${other?.id ?? user.id}`,
    (user, other) => `orders:${other?.id.toString() || user.id}`,
    (user, other) => `orders:${other?.id ? other.id : user.id}`,
    (user, other) => `orders:${(other ?? user).id}`,
    (user, other) => `orders:${other ? other.id : user.id}`,
    (user, id) => `orders:${id === undefined ? user.id : id}`,
    (user, filter) => `orders:${filter?.owner ?? user.id}:${filter?.text}`,
    (user, other) => {
      if (!other) return `orders:${user.id}`;
      return `orders:${other.id}`;
    },
    (user, isAdmin) => (isAdmin ? 'orders' : `orders:${user.id}`),
    (user, id) => `orders:${either(id, user.id)}`,
    (user, id) => `orders:${pathOf(user.team)}:${either(id, user.id)}`,
    (user, team) => `orders:${pathOf(team)}:${user.id}`,
    (user, other) => `orders:${either(other, user).id}:${other?.text}`,
    (user, other) => `orders:${either(other, user.account)?.id}:${user.page ?? 1}`,
    (user, other) => `orders:${other?.role ?? 'guest'}:${other ? other.id : user.id}`,
    (_user, other) => `orders:${other?.role ?? 'guest'}:${other ? other.id : session.id}`,
    (_user, other) => `orders:${other?.role}:${(other ?? session).id}`,
    function (_user, other) {
      return `orders:${this.idOf(other)}`;
    },
    function (_user, id) {
      return `orders:${either(id, this.context.get('userId'))}`;
    },
  ])('is not excused by an omitted argument in %s', async keyOf => {
    const { read, warnings } = await startWithKey(keyOf);
    expect([await read({ sub: 1 }, { sub: 2 }), await read({ sub: 3 })]).toEqual([[1, 2], [3]]);
    expect(warnings).toEqual(notCached('the key contains "undefined"'));
  });

  it.each([
    (user, filter) => `orders:${user.sub}:${JSON.stringify(filter)}`,
    (user, filter) => `orders:${user.sub}:${encodeURIComponent(filter)}`,
    (user, filter) => `orders:${user.sub}:${JSON.stringify(filter?.ids)}`,
    (user, filter) => `orders:${filter?.owner ?? user.sub}:${filter?.text}`,
    (user, filter) => `orders:${user.sub}:${(filter ?? {}).text}`,
    (user, filter) => `orders:${user.sub}:${filter && filter.text}`,
    (user, filter) => `orders:${user.sub}:${filter ? filter.text : undefined}`,
    (user, filter) => `orders:${user.sub}:${filter ? 'some' : 'all'}:${filter?.text}`,
    (user, from) => `orders:${user.sub}:${from?.toISOString()}`,
    (user, filter) => `orders:${user.sub}:${filter?.ids.toSorted().join()}`,
    (user, filter) => `orders:${user.sub}:${filter?.page ?? 1}:${filter?.text}:${filter?.color}`,
    (user, filter) => `orders:${filter ? filter.owner : user.sub}:${filter?.text}`,
    (user, filter) => `orders:${either(filter?.owner, user.sub)}:${user.page ?? 1}:${filter?.text}`,
    (user, page) => `orders:${user.sub}:${pathOf(user)}:${page}`,
    (user, page) => `orders:${user.sub}:${partsOf(user)}:${page}`,
    (user, team) => `orders:${user.sub}:${pathOf(team)}:${team?.sort}`,
    (user, filter) => (user.team === undefined ? `orders:${user.sub}:${filter}` : `team:${user.team}`),
    function (user, filter) {
      return `orders:${JSON.stringify(user)}:${this.context.get('page') ?? 1}:${this.textOf(filter)}`;
    },
  ])('is not suspected in %s', async keyOf => {
    const { read, warnings, loads } = await startWithKey(keyOf);
    expect([await read({ sub: 1 }), await read({ sub: 1 }), loads(), warnings]).toEqual([[1], [1], 1, []]);
  });

  it('does not get the entry of a call that has the same text for a good reason', async () => {
    const { app } = await start({ providers: [Lists] });
    const lists = app.get(Lists);
    const good = [await lists.list({ id: 1 }), await lists.fixed()];
    expect([...good, await lists.list({ id: 1 }, 'undefined'), await lists.fixed(2)]).toEqual([1, 2, 3, 4]);
  });

  it('draws one warning for each method, also if its arguments follow an underscore', async () => {
    const { a, warnings } = await startPair();
    for (const name of ['products_tea_undefined', 'products_milk_undefined', `orders_${{}}`])
      await a.wrap(name, () => 1);
    expect(warnings).toEqual([expect.stringContaining('"products_'), expect.stringContaining('"orders_')]);
  });
});

describe('a tag that only the second reader names', () => {
  const tags = ['labels', 'datasets'];

  it.each([
    ['outside a transaction', (_cache, work) => work()],
    ['within a transaction', (cache, work) => cache.transaction(work)],
  ])('costs no load until it is invalidated, %s', async (_name, run) => {
    const { a, b, settle } = await startPair({ commitLagMs: 0 });
    let version = 0;
    const read = names => a.wrap('k', () => ++version, { tags: names });
    const values = await run(a, async () => {
      const before = [await read(['labels']), await read(tags)];
      await b.invalidateTag('other');
      await settle();
      before.push(await read(tags));
      // The transaction's scope belongs to the node of `a`.
      await b.invalidateTag('datasets');
      await settle();
      return [...before, await read(tags)];
    });
    expect(values).toEqual([1, 1, 1, 2]);
  });

  it('keeps that reader from a load that began before its invalidation', async () => {
    const { a } = await startPair();
    const end = await startLoad(a, 'k');
    await a.invalidateTag('datasets');
    const second = a.wrap('k', () => 'new', { tags });
    expect([await end('old'), await second]).toEqual(['old', 'new']);
  });

  it('keeps that reader from an older value that the first one has fetched since', async () => {
    const { cluster, caches } = await startFleet({ commitLagMs: 0 });
    const [a, b] = caches;
    await cluster.outcome(a.wrap(KEYS[0], () => 'old'));
    await cluster.pass(50);
    await a.invalidateTag('datasets');
    await cluster.pass(50);
    expect(await cluster.outcome(b.wrap(KEYS[0], () => 'unused'))).toBe('old');
    expect(await cluster.outcome(b.wrap(KEYS[0], () => 'new', { tags }))).toBe('new');
  });

  it('gives that reader the recheck after a late commit', async () => {
    const { a, deployment } = await startPair();
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => vi.useRealTimers());
    await a.invalidateTag('datasets');
    await a.wrap('k', () => 'before the commit');
    vi.advanceTimersByTime(1_000);
    await deployment.pass(1_000);
    expect(await a.wrap('k', () => 'committed', { tags })).toBe('committed');
  });
});
