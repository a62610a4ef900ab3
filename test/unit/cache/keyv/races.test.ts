import { Keyv } from 'keyv';
import { describe, expect, it } from 'vitest';
import { gate } from '../../../support/nodes/cache-cluster.js';
import { createStoreCluster, readAll } from '../../../support/nodes/store-cluster.js';

async function fillByHand(cache, load) {
  if ((await cache.get('k')) === undefined) await cache.set('k', await load());
}

async function readLater(cache) {
  await undefined;
  return await cache.get('k');
}

async function fillWithHelper(cache, load) {
  if ((await readLater(cache)) === undefined) await cache.set('k', await load());
}

async function failLater(cache) {
  await undefined;
  await cache.wrap('k', () => Promise.reject(new Error('down'))).catch(() => undefined);
}

const wrap = (cache, load) => cache.wrap('k', load);
const del = cache => cache.del('k');
const clear = cache => cache.clear();
const set = cache => cache.set('k', 'new');

async function start(options = {}) {
  const cluster = createStoreCluster();
  const [a, b] = await cluster.startReplicas(2, options);
  const [admin] = await cluster.startReplicas(1, { ...options, service: 'admin' });
  /** Resolves with a function that lets the load return. */
  async function beginFill(instance, fill) {
    const load = gate();
    const done = instance.begin(cache => fill(cache, () => load.promise));
    await cluster.network.run(1);
    return value => (load.open(value), cluster.network.until(done));
  }
  return { cluster, a, b, admin, beginFill };
}

describe.each([
  ['wrap()', wrap, [del, clear, set]],
  ['get() and set()', fillByHand, [del, clear, set]],
  ['a helper that awaits before its get()', fillWithHelper, [del, clear]],
])('a load by %s', (_name, fill, changes) => {
  it.each(changes.map(change => [change.name, change]))('loses against %s() in its service', async (name, change) => {
    const { cluster, a, b, beginFill } = await start();
    const expected = Array(2).fill(name === 'set' ? 'new' : undefined);
    for (const writer of [a, b]) {
      const finish = await beginFill(a, fill);
      await writer.call(change);
      await finish('old');
      expect(await readAll([a, b], 'k')).toEqual(expected);
      await a.call(del);
    }
    // The two pass each other on the network.
    const finish = await beginFill(a, fill);
    await Promise.all([finish('old'), b.begin(change)]);
    await cluster.network.run(100);
    expect(await readAll([a, b], 'k')).toEqual(expected);
  });

  it("loses against another service's del(), and the next one is kept", async () => {
    const { cluster, a, b, admin, beginFill } = await start();
    const finish = await beginFill(a, fill);
    await admin.call(del);
    await cluster.network.run(10);
    await finish('old');
    expect(await readAll([a, b], 'k')).toEqual([undefined, undefined]);
    await a.call(cache => fill(cache, () => 'new'));
    expect(await readAll([a, b], 'k')).toEqual(['new', 'new']);
  });
});

it('a load inside a Keyv loses against del()', async () => {
  const { a, b, beginFill } = await start({ storesOf: store => [new Keyv(store)] });
  for (const fill of [wrap, fillByHand]) {
    const finish = await beginFill(a, fill);
    await b.call(del);
    await finish('old');
    expect(await readAll([a, b], 'k')).toEqual([undefined, undefined]);
  }
});

describe.each([
  ['the store', store => [store]],
  ['a Keyv', store => [new Keyv(store)]],
])('after more than maxLoadMs, in %s', (_name, storesOf) => {
  it('a load by wrap() still loses against a change', async () => {
    const { cluster, a, b, beginFill } = await start({ storesOf });
    const finish = await beginFill(a, wrap);
    await b.call(set);
    await cluster.pass(90_000, 1_000);
    await finish('old');
    expect(await readAll([a, b], 'k')).toEqual(['new', 'new']);
  });

  it('a load by wrap() is kept if nothing has changed since its miss, whatever has failed before', async () => {
    const { cluster, a, b, beginFill } = await start({ storesOf });
    await a.call(cache => wrap(cache, () => Promise.reject(new Error('down'))).catch(() => undefined));
    await b.call(del);
    const finish = await beginFill(a, wrap);
    await cluster.pass(90_000, 1_000);
    await finish('slow');
    expect(await readAll([a, b], 'k')).toEqual(['slow', 'slow']);
  });

  it('a set() by the caller of a wrap() that has failed is a write', async () => {
    const { cluster, a, b, beginFill } = await start({ storesOf });
    const finish = await beginFill(a, async (cache, load) => {
      await cache.wrap('k', () => Promise.reject(new Error('down'))).catch(() => undefined);
      await cache.set('k', await load());
    });
    await b.call(set);
    await cluster.pass(90_000, 1_000);
    await finish('newest');
    expect(await readAll([a, b], 'k')).toEqual(['newest', 'newest']);
  });

  it.each(['the same job', 'another job'])(
    "a set() in another key's loader is a write, although a wrap() has failed in %s",
    async where => {
      const { cluster, a, b, beginFill } = await start({ storesOf });
      if (where === 'another job') await a.call(cache => cache.wrap('page', () => failLater(cache)));
      const finish = await beginFill(a, (cache, load) =>
        cache.wrap('list', async () => {
          if (where === 'the same job') await failLater(cache);
          await cache.set('k', await load());
        }),
      );
      await b.call(set);
      await cluster.pass(90_000, 1_000);
      await finish('newest');
      expect(await readAll([a, b], 'k')).toEqual(['newest', 'newest']);
    },
  );
});

it("a replica refuses a load that another service's del() has overtaken without its loader's knowledge", async () => {
  const { cluster, a, b, admin, beginFill } = await start();
  const finish = await beginFill(a, wrap);
  cluster.cut(a, admin);
  await admin.call(del);
  await cluster.network.run(2);
  await finish('old');
  expect(await readAll([a, b], 'k')).toEqual(['old', undefined]);
});

it.each([
  ['directly', cache => cache.get('k')],
  ['through a helper', async cache => void (await readLater(cache))],
])("a set() after another request's miss %s and a del() is kept", async (_name, read) => {
  const { a, b } = await start();
  await a.call(read);
  await b.call(del);
  await a.call(set);
  expect(await readAll([a, b], 'k')).toEqual(['new', 'new']);
});

it.each([del, clear, set].map(change => [change.name, change]))(
  'a set() after its own misses and its own %s() is kept',
  async (_name, change) => {
    const { a, b } = await start();
    await a.call(async cache => {
      await cache.get('k');
      await cache.get('k');
      await change(cache);
      await cache.set('k', 'last');
    });
    expect(await readAll([a, b], 'k')).toEqual(['last', 'last']);
  },
);

it('a set() inside a Keyv is kept after a miss and a del() of the same function', async () => {
  const { a, b } = await start({ storesOf: store => [new Keyv(store)] });
  await a.call(async cache => {
    await cache.get('k');
    await cache.del('k');
    await cache.set('k', 'new');
  });
  expect(await readAll([a, b], 'k')).toEqual(['new', 'new']);
});

it('a set() is kept if its miss has waited for the copy, which brought a deletion', async () => {
  const { cluster, a } = await start();
  await a.call(del);
  const next = await cluster.start();
  await next.call(cache => fillByHand(cache, () => 'new'));
  expect(await readAll([a, next], 'k')).toEqual(['new', 'new']);
});

it('a set() is kept if its flow has hit the key since its miss', async () => {
  const { a, b, beginFill } = await start();
  const finish = await beginFill(a, async (cache, wait) => {
    await cache.get('k');
    await wait();
    await cache.set('k', `${await cache.get('k')}er`);
  });
  await b.call(set);
  await finish();
  expect(await readAll([a, b], 'k')).toEqual(['newer', 'newer']);
});

it("a set() is kept if its flow has missed the key again since another's del()", async () => {
  const { a, b, beginFill } = await start();
  const finish = await beginFill(a, async (cache, wait) => {
    await cache.get('k');
    await wait();
    await fillByHand(cache, () => 'new');
  });
  await b.call(del);
  await finish();
  expect(await readAll([a, b], 'k')).toEqual(['new', 'new']);
});

it('a busy key is stored again while an overtaken load of unknown origin still runs, and that load is refused', async () => {
  const { a, b, beginFill } = await start();
  const finishOld = await beginFill(a, fillWithHelper);
  await b.call(del);
  const finishers = [await beginFill(a, fillWithHelper), await beginFill(a, fillWithHelper)];
  for (const finish of finishers) await finish('new');
  await finishOld('old');
  expect(await readAll([a, b], 'k')).toEqual(['new', 'new']);
});
