import { Test } from '@nestjs/testing';
import { createCache } from 'cache-manager';
import { Keyv } from 'keyv';
import { describe, expect, it, onTestFinished } from 'vitest';
import { GwyhCacheModule, GwyhInvalidates, GwyhKeyvStore } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { createTestCluster } from '../../../lib/testing/index.js';
import { startCaches, startPair } from '../../support/nodes/cache-cluster.js';

const TOKEN = 'f3A9c81bD04e77aa19Bc55d2';

const warning = (code, text = '') => expect.stringMatching(new RegExp(`${text}.*\\[${code}\\]$`));

function record() {
  const warnings = [];
  return { warnings, logger: { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) } };
}

async function startApps(size, createModule, providers = []) {
  const { warnings, logger } = record();
  const cluster = await createTestCluster(size, () =>
    Test.createTestingModule({ imports: [GwyhModule.forRoot({ logger }), createModule()], providers }).compile(),
  );
  onTestFinished(() => cluster.close());
  return { cluster, warnings, apps: cluster.apps, app: cluster.apps[0] };
}

async function startStores() {
  const { warnings, logger } = record();
  const create = node => createCache({ stores: [new Keyv(new GwyhKeyvStore(node, { logger }))] });
  return { a: (await startCaches(2, create, { service: 'shop' })).caches[0], warnings };
}

describe('an invalidation that was built from a wrong value', () => {
  const CODE = 'GWYH_CACHE_INVALIDATION_SUSPECT';

  describe.each(['undefined', `${{}}`])('%s', mark => {
    it.each([
      ['invalidate', startPair],
      ['invalidateTag', startPair],
      ['del', startStores],
    ])('draws one warning for each prefix in %s()', async (method, start) => {
      const { a, warnings } = await start();
      for (const key of ['book:1', `book:${mark}`, `book:2:${mark}`, `shop:${mark}`]) await a[method](key);
      expect(warnings).toEqual([warning(CODE, '"book:'), warning(CODE, '"shop:')]);
    });
  });

  it.each([
    ['undefined:7', 1],
    ['user-undefined-posts', 1],
    ['userundefined', 1],
    [`user:${Promise.resolve()}`, 1],
    [`user:${new Map()}`, 1],
    ['undefinedFields:7', 0],
    ['isUndefined', 0],
    ['user:null', 0],
    ['search:[object storage]', 0],
    [`list:${JSON.stringify({ page: undefined })}`, 0],
  ])('%s draws %i warnings', async (key, count) => {
    const { a, warnings } = await startPair();
    await a.invalidate(key);
    expect(warnings).toEqual(Array(count).fill(warning(CODE)));
  });

  it('is reported after many harmless tags', async () => {
    const { a, warnings } = await startPair();
    for (let i = 1; i <= 60; i++) await a.wrap(`${i}`, () => 1, { tags: [`${'a'.repeat(i)}_undefined`] });
    warnings.length = 0;
    await a.invalidate('book:undefined');
    expect(warnings).toEqual([warning(CODE)]);
  });

  it('is logged without its secret', async () => {
    const { a, warnings } = await startPair();
    await a.invalidate(`session:${TOKEN}:undefined`);
    expect(warnings).toEqual([expect.not.stringContaining(TOKEN.slice(4))]);
  });

  it('is noticed in keysOf', async () => {
    class Books {
      @GwyhInvalidates({ keysOf: book => [`book:${book.id}`] })
      async save(result) {
        return result;
      }
    }
    const { app, warnings } = await startApps(1, () => GwyhCacheModule.forRoot(), [Books]);
    await app.get(Books).save({ id: 1 });
    await app.get(Books).save({ affected: 1 });
    expect(warnings).toEqual([warning(CODE, '"book:undefined"')]);
  });
});
