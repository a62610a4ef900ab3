import { Test } from '@nestjs/testing';
import { expect, it, onTestFinished } from 'vitest';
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

it("MikroORM's begin() draws a warning outside cache.transaction()", async () => {
  const em = { config: {}, fork: () => Object.create(em), transactional() {}, begin() {} };
  const { cache, warnings } = await connect({ em });
  await cache.transaction(() => em.fork().begin());
  expect(warnings).toEqual([]);
  em.fork().begin();
  expect(warnings).toEqual([expect.stringContaining('begin() was called without a callback')]);
});
