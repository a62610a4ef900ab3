import { AsyncLocalStorage } from 'node:async_hooks';
import { EMPTY } from 'rxjs';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhCache, GwyhUnconfirmedError } from '../../../lib/cache/index.js';
import { gate, startLoad, startPair } from '../../support/nodes/cache-cluster.js';

const read = (cache, value, options) => cache.wrap('k', () => value, options);
const decline = () => Promise.reject(new Error('declined'));
const INVALIDATIONS = [['invalidate', 'k'], ['invalidateTag', 't'], ['clear']];

afterEach(() => vi.useRealTimers());

/** Begins a transaction. `run()` calls a function within it, also after its end. */
function begin(cache) {
  const end = gate();
  let run;
  const result = cache.transaction(() => {
    run = AsyncLocalStorage.snapshot();
    return end.promise;
  });
  return {
    run,
    commit: () => (end.open(), result),
    async rollback() {
      end.open(decline());
      await expect(result).rejects.toThrow('declined');
    },
  };
}

describe('an invalidation in a transaction', () => {
  it.each(['commit', 'rollback'])('is sent at once, and again after the %s', async end => {
    const { a, b, settle } = await startPair();
    await read(b, 'old');
    const transaction = begin(a);
    await transaction.run(() => a.invalidate('k'));
    await settle();
    expect(b.has('k')).toBe(false);
    await Promise.all([read(a, 'old'), read(b, 'old')]);
    await transaction[end]();
    expect(a.has('k')).toBe(false);
    await settle();
    expect(b.has('k')).toBe(false);
  });

  it.each(INVALIDATIONS)('by %s() hides what others load until the commit', async (method, ...args) => {
    const { a } = await startPair();
    const transaction = begin(a);
    await transaction.run(() => a[method](...args));
    await read(a, 'committed', { tags: () => ['t'] });
    expect(transaction.run(() => a.has('k'))).toBe(false);
    expect([await transaction.run(() => read(a, 'own')), await read(a, 'unused')]).toEqual(['own', 'committed']);
  });

  it('waits for its confirmation only after the commit', async () => {
    const { a, network, instances } = await startPair();
    network.partition([instances[1].host]);
    const transaction = begin(a);
    await transaction.run(() => a.invalidate('k', { confirm: true, timeoutMs: 500 }));
    await transaction.run(() => a.invalidate('k'));
    await expect(network.until(transaction.commit())).rejects.toThrow(GwyhUnconfirmedError);
  });

  it('does not fail the committed transaction if the node has closed', async () => {
    const { a, network, instances, warnings } = await startPair();
    const transaction = begin(a);
    await transaction.run(() => a.invalidate('k'));
    await network.until(instances[0].node.close());
    await transaction.commit();
    expect(warnings).toEqual([expect.stringContaining('was not sent')]);
  });

  it('is repeated for a second cache of the node too', async () => {
    const { a, instances } = await startPair();
    const second = new GwyhCache(instances[0].node, { namespace: 'x' });
    const transaction = begin(a);
    await transaction.run(() => second.invalidate('k'));
    await read(second, 'old');
    await transaction.commit();
    expect(second.has('k')).toBe(false);
  });

  it.each([
    [1_200, true],
    [100_001, false],
  ])('is repeated among %i others, and unrelated entries stay: %s', async (count, isKept) => {
    const { a, warnings } = await startPair();
    // Sending so many would take seconds.
    a.storage.client.invalidateOthers = async () => {};
    const keys = Array.from({ length: count }, (_, i) => `${i}`);
    const transaction = begin(a);
    await transaction.run(() => Promise.all(keys.map(key => a.invalidate(key))));
    const watched = [keys[0], keys.at(-1), 'unrelated'];
    for (const key of watched) await a.wrap(key, () => 'old');
    await transaction.commit();
    expect([...watched.map(key => a.has(key)), warnings.length]).toEqual([false, false, isKept, isKept ? 0 : 1]);
  });
});

describe('a load in a transaction', () => {
  it('is stored at the commit, and the next transaction hits', async () => {
    const { a } = await startPair();
    const transaction = begin(a);
    await transaction.run(() => read(a, 'first'));
    await a.invalidate('other');
    expect([a.has('k'), await transaction.run(() => read(a, 'unused'))]).toEqual([false, 'first']);
    await transaction.commit();
    expect(await a.transaction(() => read(a, 'unused'))).toBe('first');
  });

  it('is not stored after a rollback', async () => {
    const { a } = await startPair();
    await expect(a.transaction(() => read(a, 'uncommitted').then(decline))).rejects.toThrow('declined');
    expect(a.has('k')).toBe(false);
  });

  it('is not stored after a write, because the work may swallow a rollback', async () => {
    const { a } = await startPair();
    await a.transaction(async () => {
      await a.wrap('settings', () => 1);
      await a.invalidateTag('list');
      await read(a, 'a new row');
    });
    expect([a.has('settings'), a.has('k')]).toEqual([true, false]);
  });

  it.each(INVALIDATIONS)('is not stored if %s() came after the snapshot', async (method, ...args) => {
    const { a, b, settle } = await startPair();
    const transaction = begin(a);
    await b[method](...args);
    await settle();
    await transaction.run(() => a.transaction(() => read(a, 'old', { tags: ['t'] })));
    await transaction.commit();
    expect(a.has('k')).toBe(false);
  });

  it('is neither joined from outside, nor joins a load from there', async () => {
    const { a } = await startPair();
    const transaction = begin(a);
    const finishInside = await transaction.run(() => startLoad(a, 'k'));
    const finishOutside = await startLoad(a, 'k');
    expect(await a.transaction(() => read(a, 'own'))).toBe('own');
    expect([await finishInside('inside'), await finishOutside('outside')]).toEqual(['inside', 'outside']);
    await transaction.commit();
    expect(await read(a, 'unused')).toBe('outside');
  });

  it('replaces the stale value and its refresh', async () => {
    const { a } = await startPair({ ttlMs: 100, staleMs: Infinity });
    vi.useFakeTimers({ toFake: ['performance'] });
    await read(a, 'stale');
    vi.advanceTimersByTime(100);
    expect(await a.transaction(async () => [a.has('k'), await read(a, 'new')])).toEqual([false, 'new']);
  });

  it('counts sourceLagMs from the start of the transaction', async () => {
    const { a, network } = await startPair({ sourceLagMs: 500 });
    await a.invalidate('k');
    const transaction = begin(a);
    network.advance(600);
    await transaction.run(() => read(a, 'old'));
    await transaction.commit();
    expect(a.has('k')).toBe(false);
  });

  it.each([{ maxEntries: 2 }, { maxBytes: 20, sizeOf: () => 10 }])('is held within the limit %j', async limit => {
    const { a } = await startPair(limit);
    await a.transaction(() => Promise.all([...'abcd'].map(key => a.wrap(key, () => key))));
    expect(a.stats()).toMatchObject({ entries: 2, evictions: 0 });
  });
});

async function readDuringLoad(between, value = 'first') {
  const { a, b, settle } = await startPair();
  const transaction = begin(a);
  const finish = await transaction.run(() => startLoad(a, 'k', { tags: () => ['t'] }));
  await between({ a, b, transaction });
  await settle();
  const second = transaction.run(() => read(a, 'second'));
  await finish(value);
  return second;
}

const failSavepoint = ({ a, transaction }) => transaction.run(() => a.transaction(decline)).catch(() => {});

describe('parallel reads in a transaction', () => {
  it('share a load, also after an unrelated invalidation', async () => {
    expect(await readDuringLoad(({ b }) => b.invalidate('other'))).toBe('first');
  });

  it.each(INVALIDATIONS)('do not share a load that %s() has overtaken', async (method, ...args) => {
    expect(await readDuringLoad(({ b }) => b[method](...args))).toBe('second');
  });

  it('do not share a load from before a failed savepoint', async () => {
    expect(await readDuringLoad(failSavepoint)).toBe('second');
  });

  it('do not share a stream', async () => {
    expect(await readDuringLoad(() => {}, new ReadableStream())).toBe('second');
  });
});

it.each([
  ['invalidate', 'k', 1],
  ['invalidateTag', 't', 1],
  ['invalidate', 'other', 0],
])('transactions that get a hit and then call %s(%j) draw %i warnings', async (method, name, count) => {
  const { a, warnings } = await startPair();
  for (let i = 0; i < 3; i++) {
    await read(a, 1, { tags: ['t'] });
    await a.transaction(() => read(a, 1).then(() => a[method](name)));
  }
  expect(warnings).toEqual(Array(count).fill(expect.stringMatching(/"k" from the cache.*@GwyhInvalidates/)));
});

it('transaction() rejects an Observable, after it has repeated its invalidations', async () => {
  const { a } = await startPair();
  const work = () => a.invalidate('k').then(() => EMPTY);
  await expect(a.transaction(work)).rejects.toThrow(/Observable.*lastValueFrom/);
  expect(a.storage.client.bus.totals.cache.invalidationsSent).toBe(2);
});

describe('a nested transaction', () => {
  it.each([
    ['commit', 'commit', true],
    ['commit', 'rollback', false],
    ['rollback', 'commit', false],
  ])('with a %s, and then an outer %s, stores its loads: %s', async (innerEnd, outerEnd, isStored) => {
    const { a } = await startPair();
    const outer = begin(a);
    const inner = outer.run(() => begin(a));
    await inner.run(() => read(a, 1));
    await inner[innerEnd]();
    expect(a.has('k')).toBe(false);
    await outer[outerEnd]();
    expect(a.has('k')).toBe(isStored);
  });

  it('that fails discards what the outer one has loaded', async () => {
    const { a } = await startPair();
    await a.transaction(() => read(a, 1).then(() => a.transaction(decline).catch(() => {})));
    expect(a.has('k')).toBe(false);
  });

  it("repeats its invalidations at its own end and at the outer one's", async () => {
    const { a } = await startPair();
    const outer = begin(a);
    const inner = outer.run(() => begin(a));
    await inner.run(() => a.invalidate('k'));
    for (const transaction of [inner, outer]) {
      await read(a, 'old');
      await transaction.commit();
      expect(a.has('k')).toBe(false);
    }
  });
});

describe('work that outlives its transaction', () => {
  it('gets hits, but stores nothing that it loads', async () => {
    const { a } = await startPair();
    const transaction = begin(a);
    const finish = await transaction.run(() => startLoad(a, 'k'));
    await transaction.run(() => a.invalidate('changed'));
    await transaction.commit();
    await finish('late');
    await transaction.run(() => read(a, "from another request's connection"));
    expect(a.has('k')).toBe(false);
    await a.wrap('changed', () => 'new');
    expect(await transaction.run(() => a.wrap('changed', () => 'unused'))).toBe('new');
  });

  it('stores again a second after the end of the outermost transaction', async () => {
    const { a } = await startPair();
    vi.useFakeTimers({ toFake: ['performance'] });
    const outer = begin(a);
    const inner = outer.run(() => begin(a));
    const isStoredAfter = async delayMs => {
      vi.advanceTimersByTime(delayMs);
      await inner.run(() => read(a, 1));
      return a.has('k');
    };
    await inner.commit();
    expect(await isStoredAfter(1_000)).toBe(false);
    await outer.commit();
    expect([await isStoredAfter(999), await isStoredAfter(2)]).toEqual([false, true]);
  });

  it('can confirm an invalidation, and begin a transaction of its own', async () => {
    const { a, b, network } = await startPair();
    await read(b, 'old');
    const transaction = begin(a);
    await transaction.rollback();
    const confirmed = transaction.run(() => a.invalidate('k', { confirm: true }));
    expect(await network.until(confirmed.then(() => b.has('k')))).toBe(false);
    await transaction.run(() => a.transaction(() => read(a, 'new')));
    expect(a.has('k')).toBe(true);
  });
});

it('transaction() rejects a promise in place of a function', async () => {
  const { a } = await startPair();
  await expect(a.transaction(Promise.resolve())).rejects.toThrow(/"work".*use a function/);
});
