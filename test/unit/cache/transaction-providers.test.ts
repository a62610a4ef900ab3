import { AsyncLocalStorage } from 'node:async_hooks';
import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCacheModule } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';

// These objects have the shapes of the ORMs that only the release check installs.

async function connect(database) {
  const warnings = [];
  const options = { transactions: [database], logger: { warn: line => warnings.push(line) } };
  const cluster = await createTestCluster(1, () =>
    Test.createTestingModule({ imports: [GwyhModule.forRoot(), GwyhCacheModule.forRoot(options)] }).compile(),
  );
  onTestFinished(() => cluster.close());
  await cluster.settle();
  return { warnings, cache: cluster.apps[0].get(GwyhCache) };
}

it('an extended Prisma client connects the other extensions of its original', async () => {
  const original = { $transaction: work => work() };
  original['_originalClient'] = original;
  const { cache } = await connect(Object.create(original));
  await Object.create(original).$transaction(async () => {
    await cache.wrap('key', () => 1);
    expect(cache.stats().entries).toBe(0);
  });
  expect(cache.has('key')).toBe(true);
});

it.each([
  ['SERIALIZABLE', 'loaded'],
  [{ isolationLevel: 'RepeatableRead' }, 'loaded'],
  [{ isolationLevel: 'repeatable read' }, 'loaded'],
  ['READ COMMITTED', 'cached'],
  [null, 'cached'],
])('a savepoint in a transaction with %j gets the %s value', async (level, expected) => {
  const database = { transaction: (_level, work) => work() };
  const { cache } = await connect(database);
  await cache.wrap('stock', () => 'cached');
  const read = async () => [cache.has('stock'), await cache.wrap('stock', () => 'loaded')];
  const result = await database.transaction(level, () => database.transaction(undefined, read));
  expect(result).toEqual([expected === 'cached', expected]);
});

it('a callback that runs again does not get what the failed attempt has loaded', async () => {
  const database = { transaction: work => work('rolled back').then(() => work('committed')) };
  const { cache } = await connect(database);
  expect(await database.transaction(row => cache.wrap('row', () => row))).toBe('committed');
  expect(await cache.wrap('row', () => 'committed')).toBe('committed');
});

it('a transaction that resolves after rollback() stores nothing', async () => {
  const database = { transaction: work => work({ rollback() {} }) };
  const { cache } = await connect(database);
  await database.transaction(handle => cache.wrap('row', () => 1).then(() => handle.rollback()));
  expect(cache.has('row')).toBe(false);
});

it("the ORM's own code is in the transaction until its end, and the callback's work for good", async () => {
  let inOrm;
  const database = {
    async transaction(work) {
      inOrm = AsyncLocalStorage.snapshot();
      await cache.wrap('hook', () => 1);
      expect(cache.stats().entries).toBe(0);
      return work();
    },
  };
  const { cache } = await connect(database);
  const inCallback = await database.transaction(() => AsyncLocalStorage.snapshot());
  await inOrm(() => cache.wrap('streamed', () => 1));
  await inCallback(() => cache.wrap('left over', () => 1));
  expect(['hook', 'streamed', 'left over'].map(key => cache.has(key))).toEqual([true, true, false]);
});

it.each([true, false])(
  'a transaction is followed by late rechecks if it is a savepoint: %s',
  async isTransactionActive => {
    const database = { queryRunner: { isTransactionActive }, transaction: work => work() };
    const { cache } = await connect(database);
    vi.useFakeTimers({ toFake: ['performance'] });
    onTestFinished(() => vi.useRealTimers());
    await database.transaction(() => cache.invalidate('row'));
    vi.advanceTimersByTime(2_000);
    await cache.wrap('row', () => 1);
    vi.advanceTimersByTime(2_000);
    expect(cache.has('row')).toBe(!isTransactionActive);
  },
);

it("a callback that runs after transaction() has returned, as in better-sqlite3, has its caller's transaction", async () => {
  const database = { transaction: work => work };
  const { cache } = await connect(database);
  const outside = AsyncLocalStorage.snapshot();
  const prepared = database.transaction(() => void cache.invalidate('row'));
  await cache.transaction(() => {
    prepared();
    return outside(() => cache.wrap('row', () => 'old'));
  });
  expect(cache.has('row')).toBe(false);
});
