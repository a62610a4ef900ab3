import 'reflect-metadata';
import { AsyncResource } from 'node:async_hooks';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { gate, startPair } from '../../support/nodes/cache-cluster.js';
import { importExamples } from './import-examples.js';

const { FrameworkCache, ProductReader } = await importExamples('docs/guides/recipes.md');

const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

afterEach(() => vi.useRealTimers());

/** A query reads at once, and answers when `delay` has resolved. */
const databaseOf = names => ({
  names,
  batches: [],
  delay: undefined,
  async query(_sql, [ids]) {
    this.batches.push(ids);
    const rows = Object.entries(names).map(([id, name]) => ({ id: Number(id), name }));
    await this.delay;
    return rows.filter(({ id }) => ids.includes(id));
  },
});

async function startReader() {
  const pair = await startPair();
  const reader = new ProductReader(pair.a);
  const pool = databaseOf({ 1: 'one', 2: 'two', 3: 'three' });
  const read = async (ids, db = pool) => (await reader.findMany(db, ids)).map(row => row && row.name);
  const changeElsewhere = async (id, name) => {
    pool.names[id] = name;
    await pair.b.invalidate(`product:${id}`);
    await pair.settle();
  };
  return { cache: pair.a, reader, pool, read, changeElsewhere };
}

describe('the DataLoader recipe', () => {
  it('loads only the misses of concurrent callers, in one query', async () => {
    const { pool, read } = await startReader();
    await read([2]);
    expect(await Promise.all([read([3, 2, 9]), read([1, 3])])).toEqual([
      ['three', 'two', null],
      ['one', 'three'],
    ]);
    await read([1, 2, 3, 9]);
    expect(pool.batches).toEqual([[2], [3, 9, 1]]);
  });

  it("sees another instance's update and insert", async () => {
    const { read, changeElsewhere } = await startReader();
    await read([1, 2, 9]);
    await changeElsewhere(1, 'updated');
    await changeElsewhere(9, 'inserted');
    expect(await read([1, 2, 9])).toEqual(['updated', 'two', 'inserted']);
  });

  it('discards only the row that changed during a query', async () => {
    const { pool, read, changeElsewhere } = await startReader();
    const answer = gate();
    pool.delay = answer.promise;
    const early = read([1, 2]);
    await vi.waitUntil(() => pool.batches.length === 1);
    await changeElsewhere(1, 'new');
    answer.open();
    expect(await early).toEqual(['one', 'two']);
    expect(await read([1, 2])).toEqual(['new', 'two']);
    expect(pool.batches).toEqual([[1, 2], [1]]);
  });

  it('rejects every read of a failed query, and then queries again', async () => {
    const { pool, read } = await startReader();
    vi.spyOn(pool, 'query').mockRejectedValueOnce('down');
    expect(await Promise.all([read([1]).catch(String), read([2]).catch(String)])).toEqual(['down', 'down']);
    expect(await read([1, 2])).toEqual(['one', 'two']);
  });

  it('keeps uncommitted rows within their transactions', async () => {
    const { cache, read } = await startReader();
    const readAndRollBack = name =>
      cache.transaction(async () => Promise.reject(await read([1], databaseOf({ 1: name })))).catch(names => names);
    expect(await Promise.all([readAndRollBack('x'), read([1]), readAndRollBack('y')])).toEqual([['x'], ['one'], ['y']]);
    expect(await read([1])).toEqual(['one']);
  });

  it('gives two loads of one key in a batch separate objects', async () => {
    const { cache, reader, pool, read } = await startReader();
    const modify = async () => {
      (await reader.findOne(pool, 1)).name = 'unsaved';
      throw new Error('Rolled back');
    };
    await Promise.allSettled([cache.transaction(modify), read([1])]);
    expect(pool.batches).toEqual([[1, 1]]);
    expect(await read([1])).toEqual(['one']);
  });
});

/** Returns the adapter's methods, bound to one request. */
const requestOn = adapter =>
  adapter.run(() => ({
    get: AsyncResource.bind(() => adapter.get('k')),
    set: AsyncResource.bind((value, options) => adapter.set('k', value, options)),
    delete: AsyncResource.bind(() => adapter.delete('k')),
  }));

async function fill(adapter, value, options) {
  const request = requestOn(adapter);
  expect(await request.get()).toBeUndefined();
  await request.set(value, options);
}

async function startAdapters(options) {
  vi.useRealTimers();
  const { caches, settle } = await startPair(options);
  const [a, b] = caches.map(cache => new FrameworkCache(cache));
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  const held = async () => {
    await settle();
    return Promise.all([a.get('k'), b.get('k')]);
  };
  return { a, b, settle, held };
}

describe('the recipe for get, set and tags', () => {
  it.each([{ list: [1] }, null, false, 0, ''])('keeps a fill of %j on both instances until its ttl', async value => {
    const { a, b, held } = await startAdapters({ staleMs: 1_000, verify: 1 });
    await fill(a, value, { ttl: 100 });
    await fill(b, value);
    await vi.advanceTimersByTimeAsync(99);
    expect(await held()).toEqual([value, value]);
    await vi.advanceTimersByTimeAsync(2);
    const reads = Promise.all([a, a, b].map(adapter => requestOn(adapter).get()));
    await vi.advanceTimersByTimeAsync(30);
    expect(await reads).toEqual([undefined, undefined, value]);
  });

  it('shares no object with its callers', async () => {
    const { a } = await startAdapters();
    const value = [1];
    await fill(a, value);
    value.push(2);
    (await a.get('k')).push(3);
    expect(await a.get('k')).toEqual([1]);
  });

  describe.each([
    ['set() in another request', adapter => requestOn(adapter).set('new')],
    ['set() outside a request', adapter => adapter.set('k', 'new')],
    ['delete()', adapter => adapter.delete('k')],
    ['invalidateTags()', adapter => adapter.invalidateTags(['other', 'tag'])],
  ])('%s', (_name, change) => {
    it.each(['a', 'b'])("on %s discards a's waiting fill and b's entry", async writer => {
      const { held, settle, ...adapters } = await startAdapters();
      await fill(adapters.b, 'old', { tags: ['tag'] });
      const slow = requestOn(adapters.a);
      await slow.get();
      await change(adapters[writer]);
      await settle();
      await slow.set('old', { tags: ['tag'] });
      expect(await held()).toEqual([undefined, undefined]);
    });
  });

  it.each([
    ['a hit', (request, a) => fill(a, 'old').then(request.get)],
    ['its fill', request => request.get().then(() => request.set('old'))],
    ['a miss and a delete()', request => request.get().then(request.delete)],
  ])("invalidates on a request's set() after %s", async (_name, prepare) => {
    const { a, b, held, settle } = await startAdapters();
    const request = requestOn(a);
    await prepare(request, a);
    await settle();
    await fill(b, 'old');
    await request.set('new');
    expect(await held()).toEqual([undefined, undefined]);
  });

  it.each([
    { queryMs: 24, queries: 1, stored: 'value' },
    { queryMs: 26, queries: 20, stored: 'value' },
    { queryMs: 999, queries: 20, stored: 'value' },
    { queryMs: 1_001, queries: 20, stored: undefined },
  ])(
    'invalidates nothing when 20 requests miss, and a query takes $queryMs ms',
    async ({ queryMs, queries, stored }) => {
      const { a, b, held } = await startAdapters();
      await fill(b, 'value');
      const query = vi.fn<() => Promise<string>>(() => sleep(queryMs).then(() => 'value'));
      const read = async () => (await a.get('k')) ?? a.set('k', await query());
      const reads = Array.from({ length: 20 }, () => a.run(read));
      await Promise.all([...reads, vi.advanceTimersByTimeAsync(1_100)]);
      expect(query).toHaveBeenCalledTimes(queries);
      expect(await held()).toEqual([stored, 'value']);
    },
  );

  it('does not fill a load that began after get() had returned', async () => {
    const { a, held } = await startAdapters();
    const [first, second] = [requestOn(a), requestOn(a)];
    await first.get();
    await a.invalidateTags(['tag']);
    await Promise.all([second.get(), vi.advanceTimersByTimeAsync(30)]);
    await a.invalidateTags(['tag']);
    await first.set('oldest', { tags: ['tag'] });
    await vi.advanceTimersByTimeAsync(1);
    await second.set('old', { tags: ['tag'] });
    expect(await held()).toEqual([undefined, undefined]);
  });

  it("does not fill a request's second miss with the value of its first", async () => {
    const { a, held } = await startAdapters();
    const request = requestOn(a);
    await request.get();
    await a.delete('k');
    await request.get();
    await request.set('old');
    expect(await held()).toEqual([undefined, undefined]);
  });

  it('returns no value from before an invalidation that has arrived, however requests overlap', async () => {
    const step = fc.record({
      instance: fc.constantFrom('a', 'b'),
      action: fc.constantFrom('read', 'read', 'read', 'abandon', 'set', 'tag'),
      queryMs: fc.constantFrom(1, 10, 40, 200, 1_200),
      pauseMs: fc.constantFrom(0, 5, 30, 300),
    });
    const versionsBehind = [];
    const run = async steps => {
      const cluster = await startAdapters();
      let version = 0;
      const read = async (adapter, { action, queryMs }) => {
        const oldestAllowed = version;
        const hit = await adapter.get('k');
        if (hit !== undefined) return versionsBehind.push(oldestAllowed - hit);
        const loaded = version;
        await sleep(queryMs);
        if (action === 'read') await adapter.set('k', loaded, { tags: ['tag'] });
      };
      for (const each of steps) {
        const adapter = cluster[each.instance];
        if (each.action === 'set' || each.action === 'tag') {
          version++;
          await (each.action === 'set' ? requestOn(adapter).set(version) : adapter.invalidateTags(['tag']));
          await cluster.settle();
        } else {
          void adapter.run(() => read(adapter, each));
        }
        await vi.advanceTimersByTimeAsync(each.pauseMs);
      }
    };
    for (const steps of await fc.sample(fc.array(step, { minLength: 300, maxLength: 300 }), 4)) await run(steps);
    expect(versionsBehind.length).toBeGreaterThan(20);
    expect(Math.max(...versionsBehind)).toBe(0);
  });
});
