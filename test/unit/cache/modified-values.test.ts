import { Injectable, Module } from '@nestjs/common';
import { expect, it, onTestFinished } from 'vitest';
import { GwyhCached, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';

it.each(['keysOf', 'tagsOf'])('a method with %s cannot modify a cached object', async option => {
  @Injectable()
  class Users {
    @GwyhCached({ key: id => `user:${id}`, tags: user => [`user:${user.id}`] })
    async find(id) {
      return { id, name: 'saved' };
    }
    @GwyhInvalidates({ [option]: user => [`user:${user.id}`] })
    async rename(id) {
      (await this.find(id)).name = 'refused';
      throw new Error('taken');
    }
  }
  @Module({ imports: [GwyhModule.forRoot(), GwyhCacheModule.forRoot()], providers: [Users] })
  class AppModule {}
  const cluster = await createTestCluster(1, AppModule);
  onTestFinished(() => cluster.close());
  const users = cluster.apps[0].get(Users);
  await users.find('cached');
  for (const id of ['cached', 'uncached']) {
    await expect(users.rename(id)).rejects.toThrow('taken');
    expect(await users.find(id)).toEqual({ id, name: 'saved' });
  }
});

class Account {
  hash = 'secret';
}
const cycle = {};
cycle.self = cycle;

it.each([
  ['an entity', 1, new Account(), structuredClone],
  ['a page of entities', 1, { items: Array.from({ length: 500 }, () => ({ owner: new Account() })) }, structuredClone],
  ['a Map of entities', 1, new Map([[1, new Account()]]), structuredClone],
  ['an entity that keeps its class', 0, new Account(), account => Object.assign(new Account(), account)],
  ['plain data', 0, [new Date(), new Set([1]), Object.create(null), cycle], structuredClone],
])('the copies of %s draw %i warnings', async (_name, count, value, copy) => {
  const { a, warnings } = await startPair({ copy });
  for (const key of ['first', 'second']) await a.wrap(key, () => value);
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/"copy".*"Account".*"first"/)));
});
