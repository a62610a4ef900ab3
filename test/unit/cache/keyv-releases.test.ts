// What older releases do with the store. `npm run test:system -- cache-manager` runs the releases themselves.
import { Test } from '@nestjs/testing';
import { expect, it } from 'vitest';
import { GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../lib/index.js';
import { startCaches } from '../../support/nodes/cache-cluster.js';
import { startCluster } from '../nest/applications.js';

it("the store finds the module's namespace if CacheModule takes it for a Keyv and sets none", async () => {
  const namespaces = ['users', 'users', 'orders'];
  const optionsOf = node => ({ stores: [new GwyhKeyvStore(node)], namespace: namespaces.shift() });
  const providers = [
    { provide: 'OPTIONS', inject: [GwyhNode], useFactory: optionsOf },
    { provide: 'STORE', inject: ['OPTIONS'], useFactory: ({ stores }) => stores.find(store => 'stats' in store) },
  ];
  const imports = [GwyhModule.forRoot()];
  const cluster = await startCluster(3, () => Test.createTestingModule({ imports, providers }).compile());
  const stores = cluster.apps.map(app => app.get('STORE'));
  for (const store of stores) await store.set('list', 1);
  await stores[0].delete('list');
  await cluster.settle();
  expect(await Promise.all(stores.map(store => store.get('list')))).toEqual([undefined, undefined, 1]);
});

it('the store has the URL that Keyv 4 searches, and does not report the prefix that it adds', async () => {
  const { caches, instances } = await startCaches(2, node => new GwyhKeyvStore(node));
  expect(caches[0].opts.url.includes('redis')).toBe(false);
  await caches[0].delete('undefined:price');
  expect(instances[0].warnings).toEqual([]);
});
