// Real memory can be measured only in a process that does nothing else.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

const MAX_BYTES = 8 * 2 ** 20;

const PRELUDE = `
  import { AsyncResource } from 'node:async_hooks';
  import { randomBytes } from 'node:crypto';
  import { GwyhCache, GwyhKeyvStore } from 'nestjs-gwyh/cache';
  import { GwyhNode } from 'nestjs-gwyh/node';
  import { VirtualNetwork } from 'nestjs-gwyh/testing';
  const node = new GwyhNode({ network: new VirtualNetwork(), peers: [], service: 'shop', logger: { log() {}, warn() {}, error() {} } });
  await node.start();
  const options = { maxBytes: ${MAX_BYTES}, maxEntries: 10_000_000 };
  function usedBytes() {
    gc();
    gc();
    const { heapUsed, arrayBuffers } = process.memoryUsage();
    return heapUsed + arrayBuffers;
  }
  async function growthOf(count, step) {
    const before = usedBytes();
    for (let i = 0; i < count; i++) await step(i);
    return usedBytes() - before;
  }`;

async function run(program, ...flags) {
  const args = [...flags, '--expose-gc', '--input-type=module', '--eval', PRELUDE + program];
  const { stdout } = await promisify(execFile)(process.execPath, args, { cwd: join(import.meta.dirname, '../../..') });
  return JSON.parse(stdout);
}

it('a full cache takes at most 1.3 times maxBytes, whatever its values are', async () => {
  const sizes = await run(`
    const text = (end, length = 4_000) => Buffer.from(randomBytes(length).toString('hex') + end).toString();
    const row = id => ({ id, name: text('', 10), about: text('€', 100), price: id / 3, createdAt: new Date() });
    const values = {
      ascii: () => text(''),
      latin1: () => text('é'.repeat(2_000)),
      twoByte: () => text('€'),
      buffers: () => Buffer.alloc(8_000, 1),
      rows: () => Array.from({ length: 15 }, (_, id) => row(id)),
    };
    const sizes = {};
    // All stay open: a closed cache that is collected late would offset the growth of the next.
    globalThis.caches = [];
    for (const [name, load] of Object.entries(values)) {
      const cache = new GwyhCache(node, { ...options, namespace: name });
      caches.push(cache);
      sizes[name] = await growthOf(1_500, i => cache.wrap('key:' + i, load));
    }
    const store = new GwyhKeyvStore(node, options);
    sizes.keyv = await growthOf(1_500, async i => (await store.getRaw('key:' + i)) ?? store.set('key:' + i, values.twoByte()));
    caches.push(store);
    console.log(JSON.stringify(sizes));`);
  expect(Object.keys(sizes)).toHaveLength(6);
  const shares = Object.entries(sizes).map(([name, bytes]) => [name, bytes / MAX_BYTES]);
  expect(shares.filter(([, share]) => share < 0.6 || share > 1.3)).toEqual([]);
});

it('an empty cache stops growing with further invalidations and misses, whatever maxEntries is', async () => {
  const growth = await run(`
    // Nothing is sent, so that only the caches grow.
    const open = node.channel.bind(node);
    node.channel = (...args) => ({ ...open(...args), broadcast: async () => {} });
    const [cache, store] = [new GwyhCache(node, options), new GwyhKeyvStore(node, options)];
    let count = 0;
    // Each step is a job of its own. One job remembers up to 100,000 of its misses.
    const step = AsyncResource.bind(key => Promise.all([cache.invalidate(key), store.delete(key), store.get(key)]));
    await growthOf(20_000, () => step('order:' + count++));
    console.log(await growthOf(20_000, () => step('order:' + count++)));`);
  expect(growth).toBeLessThan(2 ** 20);
});

it('a cached substring does not keep its source alive', async () => {
  const growth = await run(`
    const cut = length => randomBytes(250_000).toString('hex').slice(5, 5 + length);
    const reads = {
      text: () => [() => cut(40)],
      field: () => [() => ({ title: cut(40) })],
      frozen: () => [() => Object.freeze({ title: cut(40) })],
      map: () => [() => new Map([[cut(40), new Set([cut(40)])]])],
      uncopied: () => [() => ({ title: cut(40) }), { copy: false }],
      longText: () => [() => cut(20_000)],
      longField: () => [() => ({ body: cut(20_000) })],
    };
    const cache = (globalThis.cache = new GwyhCache(node));
    const growth = { key: await growthOf(50, () => cache.wrap(cut(40), () => 1)) };
    for (const [name, read] of Object.entries(reads)) growth[name] = await growthOf(50, i => cache.wrap(name + i, ...read()));
    console.log(JSON.stringify({ ...growth, entries: cache.stats().entries }));`);
  // The sources of each kind take 25 MB.
  expect([growth.entries, Object.entries(growth).filter(([, bytes]) => bytes > 4e6)]).toEqual([400, []]);
});

it('200 concurrent readers of 50,000 rows live in a heap of 512 MB', async () => {
  const program = `
    const cache = new GwyhCache(node);
    const load = async () => Array.from({ length: 50_000 }, (_, id) => ({ id, name: 'City ' + id, tags: ['a'] }));
    async function read(_, id) {
      const rows = await cache.wrap('cities', load);
      await new Promise(resolve => setTimeout(resolve, 5));
      return rows[id].id;
    }
    const readAll = async () => new Set(await Promise.all(Array.from({ length: 200 }, read))).size;
    console.log(JSON.stringify([await readAll(), await readAll(), cache.stats().loads]));`;
  expect(await run(program, '--max-old-space-size=512')).toEqual([200, 200, 1]);
});
