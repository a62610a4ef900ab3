// What older releases of CacheModule do with the store. `npm run test:system -- cache-manager` runs the releases themselves.
import { Test } from '@nestjs/testing';
import { expect, it } from 'vitest';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { startCaches } from '../../../support/nodes/cache-cluster.js';
import { startCluster } from '../../nest/applications.js';

it("the store finds the module's namespace if CacheModule takes it for a Keyv and sets none", async () => {
  const namespaces = ['users', 'users', 'orders'];
  const optionsOf = node => ({ stores: [new GwyhKeyvStore(node)], namespace: namespaces.shift() });
  const providers = [
    { provide: 'OPTIONS', inject: [GwyhNode], useFactory: optionsOf },
    { provide: 'STORE', inject: ['OPTIONS'], useFactory: ({ stores }) => stores.find(store => 'stats' in store) },
  ];
  const imports = [GwyhModule.forRoot({ service: 'shop' })];
  const cluster = await startCluster(3, () => Test.createTestingModule({ imports, providers }).compile());
  const stores = cluster.apps.map(app => app.get('STORE'));
  for (const store of stores) await store.set('list', 1);
  await stores[0].delete('list');
  await cluster.settle();
  expect(await Promise.all(stores.map(store => store.get('list')))).toEqual([undefined, undefined, 1]);
});

it('the store names the remedy if Keyv 4 wraps it, which searches its URL', async () => {
  const { caches } = await startCaches(2, node => new GwyhKeyvStore(node), { service: 'shop' });
  expect(() => caches[0].opts.url.includes('redis')).toThrow('npm install keyv@5');
});
