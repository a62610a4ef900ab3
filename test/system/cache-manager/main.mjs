// Runs the Keyv store on the lowest and the highest release of @nestjs/cache-manager 3 and 12, with cache-manager 7 and 8.
//
//   npm run test:system -- cache-manager
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { Module } from '@nestjs/common';
import { GwyhModule, GwyhNode } from 'nestjs-gwyh';
import { GwyhKeyvStore } from 'nestjs-gwyh/cache';
import { createTestCluster } from 'nestjs-gwyh/testing';
import { install } from '../../support/package-commands.mjs';

const SEVEN = ['cache-manager@7', 'keyv@5'];
const EIGHT = ['cache-manager@8', 'keyv@6'];
const INSTALLATIONS = [
  ...['3.0.0', '3', '12.0.0', '12'].map(version => [`@nestjs/cache-manager@${version}`, ...SEVEN]),
  ...['3', '12'].map(version => [`@nestjs/cache-manager@${version}`, ...EIGHT]),
  ['@nestjs/cache-manager@12', 'cache-manager@7', 'keyv@6'],
];

/** The invalidation of all Keyv entries, which stands for those that a full queue has refused. */
const DROP_ALL = Uint8Array.of(1, 2, 0xff, 0xff);

class Account {
  name = 'a';
}

async function check({ CacheModule, CACHE_MANAGER }) {
  const warnings = [];
  const logger = { log() {}, warn: line => warnings.push(line), error: line => warnings.push(line) };
  const namespaces = ['users', 'users', 'orders', undefined];
  const useFactory = node => ({
    stores: [new GwyhKeyvStore(node, { classes: [Account] })],
    namespace: namespaces.shift(),
    ttl: 60_000,
  });
  const root = class extends Object {};
  Module({
    imports: [
      GwyhModule.forRoot({ logger, service: 'shop' }),
      CacheModule.registerAsync({ inject: [GwyhNode], useFactory }),
    ],
  })(root);
  const cluster = await createTestCluster(namespaces.length, root);
  try {
    const caches = cluster.apps.map(app => app.get(CACHE_MANAGER));
    for (const drop of [cache => cache.del('list'), cache => cache.clear()]) {
      for (const cache of caches) await cache.wrap('list', async () => 'old');
      await cluster.settle();
      await drop(caches[0]);
      await cluster.settle();
      const held = await Promise.all(caches.map(async cache => (await cache.get('list')) ?? null));
      assert.deepEqual(held, [null, null, 'old', 'old']);
    }
    await caches[0].set('account', new Account());
    assert.deepEqual(await caches[1].get('account'), new Account());
    // A flush drops what wrap() has loaded, and no state.
    await caches[0].wrap('page', async () => 'loaded');
    if (!(await caches[0].ttl('cooldown'))) await caches[0].set('cooldown', 'state');
    await cluster.apps[0].get(GwyhNode).channel('gwyh.cache').broadcast(DROP_ALL);
    await cluster.settle();
    assert.deepEqual(await caches[1].mget(['page', 'cooldown']), [undefined, 'state']);
    // No shared store stands behind this one, so a value that is loaded right after a change stays.
    await caches[0].del('item');
    await cluster.network.run(100);
    await caches[1].wrap('item', async () => 'new');
    await cluster.network.run(5_000);
    assert.equal(await caches[1].get('item'), 'new');
    assert.deepEqual(warnings, []);
  } finally {
    await cluster.close();
  }
}

for (const packages of INSTALLATIONS) {
  // Inside the checkout, so that Nest resolves to the installed one.
  const folder = mkdtempSync(join(import.meta.dirname, '../../../dist/cache-manager-'));
  try {
    writeFileSync(join(folder, 'package.json'), JSON.stringify({ private: true }));
    await install(folder, [...packages, '--legacy-peer-deps', '--ignore-scripts']);
    await check(await import(pathToFileURL(createRequire(`${folder}/`).resolve('@nestjs/cache-manager'))));
    console.log(`ok ${packages.join(' ')}`);
  } finally {
    rmSync(folder, { recursive: true });
  }
}
