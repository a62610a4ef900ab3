import { CACHE_MANAGER, CacheModule } from '@nestjs/cache-manager';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { expect, it } from 'vitest';
import { GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { GwyhModule, GwyhNode } from '../../../../lib/index.js';
import { moduleOf, startCluster } from '../../nest/applications.js';

it.each([
  ['the only store of a CacheModule', true, node => [new GwyhKeyvStore(node)]],
  ['the only store, inside a Keyv', true, node => [new Keyv(new GwyhKeyvStore(node))]],
  ['the only store, with sharedStoreLagMs', false, node => [new GwyhKeyvStore(node, { sharedStoreLagMs: 500 })]],
  ['a store in front of another', false, node => [new GwyhKeyvStore(node), new Keyv()]],
  ['a store that no provider lists', false, undefined],
])('%s keeps a value that it loads right after a change: %s', async (_name, isKept, storesOf) => {
  const useFactory = node => ({ stores: storesOf?.(node) });
  const imports = [
    GwyhModule.forRoot({ service: 'shop' }),
    CacheModule.registerAsync({ inject: [GwyhNode], useFactory }),
  ];
  const cluster = await startCluster(2, moduleOf({ imports }));
  const [writer, reader] = cluster.apps.map(app =>
    storesOf ? app.get(CACHE_MANAGER) : createCache({ stores: [new Keyv(new GwyhKeyvStore(app.get(GwyhNode)))] }),
  );
  await writer.del('k');
  await cluster.network.run(50);
  await reader.wrap('k', () => 'new');
  await cluster.network.run(5_000);
  expect(await reader.stores[0].has('k')).toBe(isKept);
});
