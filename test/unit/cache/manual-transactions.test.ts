import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { Injectable } from '@nestjs/common';
import { Test } from '@nestjs/testing';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCached, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';

/** Runs the work as another job. */
const outside = AsyncLocalStorage.snapshot();

/** These classes have the shapes of TypeORM's. The real libraries run in test/system/orm. */
class QueryRunner {
  isTransactionActive = false;
  isReleased = false;
  manager = { queryRunner: this, query: sql => this.announce('beforeQuery', sql) };

  constructor(private readonly source) {}

  async startTransaction(level = 'READ COMMITTED') {
    this.isTransactionActive = true;
    await this.announce('beforeTransactionStart');
    await this.manager.query(`SET TRANSACTION ISOLATION LEVEL ${level}`);
    await this.announce('afterTransactionStart');
  }

  end(how = 'Commit') {
    this.isTransactionActive = false;
    return this.announce(`afterTransaction${how}`);
  }

  private announce(event, query) {
    return Promise.all(this.source.subscribers.map(each => each[event]({ queryRunner: this, query })));
  }
}

class EntityManager {
  constructor(readonly connection) {}

  getRepository() {}

  async transaction(work) {
    await Promise.resolve();
    const runner = this.connection.createQueryRunner();
    await runner.startTransaction();
    return Promise.resolve(work(runner.manager)).finally(() => runner.end());
  }

  /** @param listener stands for the application's entity subscribers. */
  async save(listener) {
    await Promise.resolve();
    const runner = this.connection.createQueryRunner();
    await runner.startTransaction();
    await listener();
    await runner.end();
  }
}

class DataSource {
  subscribers = [];
  manager = new EntityManager(this);

  createQueryRunner() {
    return new QueryRunner(this);
  }

  async initialize() {
    this.subscribers = [];
  }
}

@Injectable()
class Rows {
  @GwyhCached({ key: () => 'row' })
  async find(value, _manager) {
    return value;
  }
}

async function start(options) {
  const source = new DataSource();
  const imports = [GwyhModule.forRoot(), GwyhCacheModule.forRoot(options)];
  const providers = [Rows, { provide: DataSource, useValue: source }];
  const cluster = await createTestCluster(1, () => Test.createTestingModule({ imports, providers }).compile());
  await cluster.settle();
  vi.useFakeTimers({ toFake: ['performance'] });
  const runners = [];
  onTestFinished(async () => {
    await Promise.all(runners.map(each => each.end('Rollback')));
    vi.useRealTimers();
    await cluster.close();
  });
  const cache = cluster.apps[0].get(GwyhCache);
  const begin = async level => {
    const runner = source.createQueryRunner();
    runners.push(runner);
    await runner.startTransaction(level);
    return runner;
  };
  return {
    source,
    cache,
    rows: cluster.apps[0].get(Rows),
    begin,
    /** Its context does not reach its caller. */
    beginInHelper: level => Promise.resolve(level).then(begin),
    read: value => cache.wrap('row', () => value),
    readOutside: value => outside(() => cache.wrap('row', () => value)),
    pass: ms => vi.advanceTimersByTime(ms) && cluster.network.advance(ms),
  };
}

describe.each(['begin', 'beginInHelper'])('a transaction from %s()', how => {
  it('repeats its invalidation at a late commit', async () => {
    const app = await start();
    const runner = await app[how]();
    await app.cache.invalidate('row');
    app.pass(100_000);
    await app.readOutside('old');
    await runner.end();
    expect(await app.readOutside('new')).toBe('new');
  });

  it.each([
    ['Commit', 'inside'],
    ['Rollback', 'later'],
  ])('shows its load to nobody, and after a %s readers get the value from %s', async (end, expected) => {
    const app = await start();
    const runner = await app[how]();
    await app.read('inside');
    expect(outside(() => app.cache.has('row'))).toBe(false);
    await runner.end(end);
    expect(await app.readOutside('later')).toBe(expected);
  });

  it.each([
    ['READ COMMITTED', 'cached'],
    ['SERIALIZABLE', 'loaded'],
  ])('at %s gets the %s value', async (level, expected) => {
    const app = await start();
    await app.read('cached');
    await app[how](level);
    expect(await app.read('loaded')).toBe(expected);
  });

  it('is tracked for as long as it queries', async () => {
    const app = await start();
    await app.read('cached');
    const runner = await app[how]('SERIALIZABLE');
    app.pass(30_000);
    await runner.manager.query('SELECT');
    expect(await app.read('loaded')).toBe('loaded');
  });

  it('loads a key once for all methods that get its manager', async () => {
    const app = await start();
    const { manager } = await app[how]();
    expect([await app.rows.find(1, manager), await app.rows.find(2, manager)]).toEqual([1, 1]);
  });
});

it.each([
  [undefined, 15_900, 'loaded'],
  [undefined, 16_000, 'cached'],
  [5_000, 4_900, 'loaded'],
  [5_000, 5_000, 'cached'],
  [0, 900, 'loaded'],
  [0, 1_000, 'cached'],
])('with commitLagMs %s, a transaction %i ms after a write gets the %s value', async (commitLagMs, ms, expected) => {
  const app = await start({ commitLagMs });
  await app.cache.transaction(() => app.cache.invalidate('row'));
  app.pass(ms);
  await app.read('cached');
  expect(await app.source.manager.transaction(() => app.read('loaded'))).toBe(expected);
});

it('a transaction loads a row again that it has read before the previous writer committed', async () => {
  const app = await start();
  await app.cache.invalidate('row');
  const readTwice = async () => [await app.read('before the lock'), await app.read('under the lock')];
  expect(await app.source.manager.transaction(readTwice)).toEqual(['before the lock', 'under the lock']);
});

it('jobs that may be in a transaction get no value from each other', async () => {
  const app = await start();
  await app.beginInHelper();
  expect([await app.read('uncommitted'), await app.readOutside('committed')]).toEqual(['uncommitted', 'committed']);
});

it.each([
  ['Commit', 'inside'],
  ['Rollback', 'later'],
])('a value that may be from either of two transactions waits for the second one: %s', async (end, expected) => {
  const app = await start();
  const [first, second] = [await app.beginInHelper(), await app.beginInHelper()];
  await app.read('inside');
  await first.end();
  expect(app.cache.stats().entries).toBe(0);
  await second.end(end);
  expect(await app.read('later')).toBe(expected);
});

it('other jobs are left alone once the job that has begun a transaction uses the cache', async () => {
  const app = await start();
  await app.begin('SERIALIZABLE');
  await app.cache.invalidate('other');
  expect([await app.readOutside(1), await app.readOutside(2)]).toEqual([1, 1]);
});

/** Returns a function that runs a middleware in an HTTP request. */
async function serve() {
  let work;
  const server = createServer(async (_request, response) => response.end(JSON.stringify(await work())));
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return async middleware => {
    work = middleware;
    return (await fetch(`http://127.0.0.1:${server.address().port}`)).json();
  };
}

describe('the middleware and guards of an HTTP request', () => {
  it.each(['begin', 'beginInHelper'])("are no part of a job's transaction from %s()", async how => {
    const [app, request] = [await start(), await serve()];
    const runner = await app[how]('SERIALIZABLE');
    await runner.manager.query('SELECT');
    expect([await request(() => app.read(1)), await request(() => app.read(2))]).toEqual([1, 1]);
  });

  it("are part of their own helper's transaction, unlike the next request and the jobs", async () => {
    const [app, request] = [await start(), await serve()];
    await (await app.begin()).end();
    await app.read('cached');
    expect(await request(() => app.beginInHelper('SERIALIZABLE').then(() => app.read('loaded')))).toBe('loaded');
    expect([await request(() => app.read('next')), await app.read('job')]).toEqual(['cached', 'cached']);
  });
});

it('a transaction that is never ended stops costing other jobs loads', async () => {
  const app = await start();
  await app.beginInHelper('SERIALIZABLE');
  app.pass(10_000);
  expect([await app.read(1), await app.read(2)]).toEqual([1, 1]);
});

it('a runner that is released without a commit caches nothing, and costs no loads', async () => {
  const app = await start();
  const runner = await app.begin();
  await app.read('uncommitted');
  runner.isReleased = true;
  expect([await app.read(1), await app.read(2)]).toEqual([1, 1]);
});

it.each([
  ['Commit', 'no key', 'loaded'],
  ['Rollback', 'no key', 'again'],
  ['Commit', 'row', 'again'],
])(
  'a load whose query reveals a transaction waits for its %s, after %s was invalidated',
  async (end, key, expected) => {
    const app = await start({ commitLagMs: 0 });
    const runner = await app.beginInHelper();
    app.pass(30_000);
    // The transaction's snapshot may be older than this.
    await app.cache.invalidate(key);
    await app.cache.wrap('row', () => runner.manager.query('SELECT').then(() => 'loaded'));
    expect(app.cache.stats().entries).toBe(0);
    await runner.end(end);
    expect(await app.read('again')).toBe(expected);
  },
);

it('a loader that has a transaction of its own is cached', async () => {
  const app = await start();
  await app.cache.wrap('row', async () => {
    const runner = await app.beginInHelper();
    await runner.manager.query('SELECT');
    return runner.end().then(() => 'loaded');
  });
  expect(await app.read('again')).toBe('loaded');
});

it("the transaction of save() includes TypeORM's subscribers, and no other job", async () => {
  const app = await start();
  await app.source.manager.save(async () => {
    expect([await app.readOutside('old'), await app.readOutside('again')]).toEqual(['old', 'old']);
    await app.cache.invalidate('row');
    await app.readOutside('old');
  });
  expect(await app.read('new')).toBe('new');
});

it("the transaction of Sequelize's findOrCreate() includes its hooks, and no other job", async () => {
  const Book = {
    async findOrCreate(hook) {
      const transaction = await sequelize.transaction();
      await hook();
      await transaction.commit();
    },
  };
  const sequelize = {
    models: { Book },
    transaction: async () => ({ commit() {} }),
    getQueryInterface() {},
    define() {},
  };
  const app = await start({ transactions: [sequelize] });
  await Book.findOrCreate(async () => {
    expect([await app.readOutside('old'), await app.readOutside('again')]).toEqual(['old', 'old']);
    await app.cache.invalidate('row');
    await app.readOutside('old');
  });
  expect(await app.read('new')).toBe('new');
});

it('the rollback of a manual transaction within a callback discards what it has loaded', async () => {
  const app = await start();
  await app.source.manager.transaction(async () => {
    const runner = await app.begin();
    await app.read('uncommitted');
    await runner.end('Rollback');
  });
  expect(await app.read('committed')).toBe('committed');
});

it('a manual transaction within cache.transaction() caches what it has loaded before its write', async () => {
  const app = await start();
  await app.cache.transaction(async () => {
    const runner = await app.begin();
    await app.read('loaded');
    await app.cache.invalidate('other');
    await runner.end();
  });
  expect(await app.read('again')).toBe('loaded');
});

it('the commit of a manual transaction invalidates at once, although cache.transaction() goes on', async () => {
  const app = await start();
  await app.cache.transaction(async () => {
    const runner = await app.begin();
    await app.cache.invalidate('row');
    await app.readOutside('old');
    await runner.end();
    expect(await app.readOutside('new')).toBe('new');
  });
});

it('a DataSource that is initialized again is still tracked', async () => {
  const app = await start();
  await app.source.initialize();
  await app.read('cached');
  await app.begin('SERIALIZABLE');
  expect(await app.read('loaded')).toBe('loaded');
});

it("a handle whose commit fails rejects with the library's error, and caches nothing", async () => {
  const database = { transaction: async () => ({ commit: () => Promise.reject(new Error('conflict')) }) };
  const app = await start({ transactions: [database] });
  const handle = await database.transaction();
  await app.read('uncommitted');
  await expect(handle.commit()).rejects.toThrow('conflict');
  expect([await app.read(1), await app.read(2)]).toEqual([1, 1]);
});
