import { afterEach, describe, expect, it, vi } from 'vitest';
import { GwyhLoadTimeoutError } from '../../../lib/cache/index.js';
import { startLoad, startPair } from '../../support/nodes/cache-cluster.js';

async function start(options = {}) {
  const pair = await startPair(options);
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  return pair;
}
const read = (cache, value, options) => cache.wrap('k', () => value, options);
const pass = ms => vi.advanceTimersByTimeAsync(ms);

/** The ways in which the key `k` with the tag `t` becomes invalid on `a`. */
const INVALIDATIONS = [
  ['its own invalidate()', ({ a }) => a.invalidate('k')],
  ['invalidate() elsewhere', ({ b }) => b.invalidate('k')],
  ['invalidateTag()', ({ b }) => b.invalidateTag('t')],
  ['clear()', ({ b }) => b.clear()],
  ['a flush', ({ instances }) => instances[1].node.channel('gwyh.cache').broadcast(Uint8Array.of(9))],
];

afterEach(() => vi.useRealTimers());

async function startStale(options) {
  const lab = await start({ ttlMs: 100, staleMs: '1s', ...options });
  await read(lab.a, 'old', { tags: ['t'] });
  await pass(100);
  return lab;
}

describe('staleMs', () => {
  it('serves the old value while one load runs', async () => {
    const { a } = await startStale();
    const finish = await startLoad(a, 'k');
    expect([a.has('k'), await read(a, 'unused')]).toEqual([true, 'old']);
    expect(await finish('new')).toBe('old');
    await pass(0);
    expect(await read(a, 'unused')).toBe('new');
    expect(a.stats()).toMatchObject({ loads: 2, hits: 3, staleHits: 2, misses: 1 });
  });

  it('serves the old value while loads fail, with one warning, until the time ends', async () => {
    const { a, warnings } = await startStale();
    const fail = () => a.wrap('k', () => Promise.reject(new Error('down')));
    for (const ms of [0, 500, 499]) {
      await pass(ms);
      expect(await fail()).toBe('old');
    }
    await pass(1);
    await expect(fail()).rejects.toThrow('down');
    expect(warnings).toEqual([expect.stringMatching(/"k" failed.*down/)]);
  });

  it('drops the old value when the source no longer has one', async () => {
    const { a } = await startStale();
    await read(a, undefined);
    await pass(0);
    expect(a.has('k')).toBe(false);
  });

  it.each(INVALIDATIONS)('serves neither the old value nor its refresh after %s', async (_name, invalidate) => {
    const lab = await startStale();
    const finish = await startLoad(lab.a, 'k', { tags: ['t'] });
    await invalidate(lab);
    await lab.settle();
    await finish('old');
    expect(await read(lab.a, 'new')).toBe('new');
  });

  it('serves no old value after a freeze', async () => {
    const { a, network } = await startStale();
    vi.spyOn(network, 'wallClock').mockReturnValue(network.wallClock() + 60_000);
    expect(await read(a, 'new')).toBe('new');
  });

  it('serves no old value once the cache is bypassed', async () => {
    const { a, instances } = await startStale();
    instances[0].close();
    await pass(0);
    expect(await read(a, 'new')).toBe('new');
  });

  it('can be turned off for one call', async () => {
    const { a } = await start({ ttlMs: 100, staleMs: Infinity });
    await read(a, 'old', { staleMs: 0 });
    await pass(100);
    expect(await read(a, 'new')).toBe('new');
  });
});

/** Starts a load, and lets it time out. Returns the function that ends it. */
async function timeOut(cache, options) {
  let finish;
  const result = cache.wrap('k', () => new Promise(resolve => (finish = resolve)), options).catch(error => error);
  await pass(100);
  expect(await result).toBeInstanceOf(GwyhLoadTimeoutError);
  return value => (finish(value), pass(0));
}

describe('loadTimeoutMs', () => {
  it('rejects all readers of a hung load, warns, and lets the next reader load', async () => {
    const { a, warnings } = await start({ loadTimeoutMs: 100 });
    const errors = [];
    for (const ms of [50, 49]) {
      a.wrap('k', () => new Promise(() => {})).catch(error => errors.push(error));
      await pass(ms);
    }
    expect(errors).toEqual([]);
    await pass(1);
    expect(errors).toMatchObject(Array(2).fill({ name: 'GwyhLoadTimeoutError', key: 'k', timeoutMs: 100 }));
    expect(warnings).toEqual([expect.stringMatching(/"k" did not end within 100 ms/)]);
    expect(await read(a, 'new')).toBe('new');
    expect([a.stats().loadTimeouts, vi.getTimerCount()]).toEqual([1, 0]);
  });

  it('caches the value of a source that is always too slow', async () => {
    const { a } = await start({ loadTimeoutMs: 100 });
    const finishFirst = await timeOut(a);
    await timeOut(a);
    await finishFirst('late');
    expect(await read(a, 'unused')).toBe('late');
  });

  it('does not replace a newer value with a late one', async () => {
    const { a } = await start({ loadTimeoutMs: 100 });
    const finish = await timeOut(a);
    await read(a, 'new');
    await finish('old');
    expect(await read(a, 'unused')).toBe('new');
  });

  it.each([
    ['the same tags', ['t']],
    ['other tags', []],
  ])('discards a late value that was invalidated, if the next load has %s', async (_name, tags) => {
    const { a } = await start({ loadTimeoutMs: 100 });
    const finish = await timeOut(a, { tags: ['t'] });
    await timeOut(a, { tags });
    await a.invalidateTag('t');
    await timeOut(a, { tags });
    await finish('old');
    expect(a.has('k')).toBe(false);
  });

  it('applies while the cache is bypassed', async () => {
    const { a } = await start();
    a.close();
    await timeOut(a, { loadTimeoutMs: 100 });
    expect(a.stats().loadTimeouts).toBe(1);
  });

  it('is named in a warning when a load outlasts maxLoadMs', async () => {
    const { a, warnings } = await start();
    await startLoad(a, 'k');
    await pass(60_000);
    await read(a, 'new');
    expect(warnings).toEqual([expect.stringMatching(/"k" has run for over 60000 ms.*"loadTimeoutMs"/)]);
  });
});

async function startTwo() {
  const lab = await start();
  const finishFirst = await startLoad(lab.a, 'k', { tags: ['t'] });
  await pass(60_000);
  return { ...lab, finishFirst, finishSecond: await startLoad(lab.a, 'k', { tags: ['t'] }) };
}

const fail = finish => expect(finish(Promise.reject(new Error('busy')))).rejects.toThrow('busy');

describe('a load that outlasts maxLoadMs', () => {
  it('is cached', async () => {
    const { a, finishFirst, warnings } = await startTwo();
    await finishFirst('first');
    expect(a.has('k')).toBe(true);
    expect(warnings).toEqual([expect.stringContaining('"maxLoadMs"')]);
  });

  it('is cached although its repeats have failed, whose errors no later read gets', async () => {
    const { a, finishFirst, finishSecond } = await startTwo();
    await fail(finishSecond);
    await fail(await startLoad(a, 'k', { tags: ['t'] }));
    await finishFirst('first');
    expect(await read(a, 'unused')).toBe('first');
  });

  it.each(INVALIDATIONS)('is not cached after %s', async (_name, invalidate) => {
    const lab = await startTwo();
    await invalidate(lab);
    lab.network.advance(200);
    await startLoad(lab.a, 'k', { tags: ['t'] });
    await lab.finishFirst('first');
    expect(lab.a.has('k')).toBe(false);
  });

  it.each(['second', undefined])('does not replace the later result %s', async value => {
    const { a, finishFirst, finishSecond } = await startTwo();
    await finishSecond(value);
    await finishFirst('first');
    expect(await read(a, undefined)).toBe(value);
  });

  it('does not replace the later result of a transaction', async () => {
    const { a, finishFirst } = await startTwo();
    await a.transaction(() => read(a, 'later'));
    await finishFirst('first');
    expect(await read(a, 'unused')).toBe('later');
  });
});

describe('sourceLagMs', () => {
  it.each(INVALIDATIONS)(
    'keeps a value that was loaded soon after %s until the lag ends',
    async (_name, invalidate) => {
      const lab = await start({ sourceLagMs: 500, staleMs: Infinity });
      await invalidate(lab);
      lab.network.advance(100);
      await read(lab.a, 'old', { tags: () => ['t'] });
      lab.network.advance(399);
      expect(await read(lab.a, 'new')).toBe('old');
      lab.network.advance(101);
      expect(await read(lab.a, 'new')).toBe('new');
      lab.network.advance(1_000);
      expect(lab.a.has('k')).toBe(true);
    },
  );

  it('does not shorten the life of other keys', async () => {
    const { a, network } = await start({ sourceLagMs: 500 });
    await a.invalidate('t');
    await a.invalidateTag('k');
    await read(a, 'kept', { tags: ['t'] });
    network.advance(1_000);
    expect(a.has('k')).toBe(true);
  });

  it('of one call covers an invalidation from before its first use', async () => {
    const { a, network } = await start();
    await a.invalidate('k');
    network.advance(300);
    await a.invalidate('another key');
    await read(a, 'old', { sourceLagMs: 500 });
    expect(a.has('k')).toBe(true);
    network.advance(200);
    expect(a.has('k')).toBe(false);
  });

  it.each([0, 1])(
    'gives an early load to no reader that comes after the lag, with %i later invalidations',
    async count => {
      const { a, network } = await start({ sourceLagMs: 500 });
      await a.invalidate('k');
      const finish = await startLoad(a, 'k');
      network.advance(500);
      const late = read(a, 'new');
      if (count === 1) await a.invalidate('k');
      expect([await finish('old'), await late, await read(a, 'unused')]).toEqual(['old', 'new', 'new']);
    },
  );
});

describe('tags that are computed from the value', () => {
  const options = { tags: user => [`user:${user.id}`] };

  it('drop the entry in its namespace', async () => {
    const { a, b, settle } = await start();
    const views = [a, a.namespace('x')];
    for (const view of views) await read(view, { id: 1 }, options);
    await b.namespace('x').invalidateTag('user:1');
    await settle();
    expect(views.map(view => view.has('k'))).toEqual([true, false]);
  });

  it.each([
    ['an old value', { id: 1, name: 'old' }],
    ['no value', undefined],
  ])('keep %s from the cache and from later readers, if invalidated during the load', async (_name, old) => {
    const { a } = await start();
    const finish = await startLoad(a, 'k', options);
    const before = read(a, 'unused', options);
    await a.invalidateTag('user:1');
    const after = [read(a, { id: 1, name: 'new' }, options), read(a, 'unused', options)];
    expect([await finish(old), await before]).toEqual([old, old]);
    expect(await Promise.all(after)).toMatchObject([{ name: 'new' }, { name: 'new' }]);
    expect(a.stats().loads).toBe(2);
  });

  it('let readers share a load during which other tags are invalidated', async () => {
    const { a } = await start();
    await read(a, undefined, options);
    await a.invalidateTag('user:1');
    const finish = await startLoad(a, 'k', options);
    await a.invalidateTag('user:2');
    const joined = read(a, 'unused', options);
    await finish({ id: 1 });
    expect([await joined, a.has('k')]).toEqual([{ id: 1 }, true]);
  });

  it('discard the value also after more invalidations than the cache remembers', async () => {
    const { a } = await start();
    const finish = await startLoad(a, 'k', options);
    for (let id = 1; id <= 10_001; id++) a.storage.apply({ kind: 'tag', id: `/user:${id}` });
    await finish({ id: 1 });
    expect([a.has('k'), a.storage.recent.sequences.tags.size]).toEqual([false, 10_000]);
  });

  it('fail the read if they are not strings', async () => {
    const { a } = await start();
    await expect(read(a, { id: 1 }, { tags: user => [user.id] })).rejects.toThrow(/"tags\(\)".*array of strings/);
    expect(await read(a, 'next')).toBe('next');
  });
});

const computeTags = () => ['t'];
const notFound = () => Promise.reject(new Error('not found'));

describe('a load that finds nothing', () => {
  it('gives its error only to the readers that came before the invalidation of a computed tag', async () => {
    const { a } = await start();
    const finish = await startLoad(a, 'k', { tags: computeTags });
    const before = read(a, 'unused', { tags: computeTags });
    await a.invalidateTag('t');
    const after = [read(a, 'new', { tags: computeTags }), read(a, 'unused', { tags: computeTags })];
    const results = await Promise.allSettled([finish(notFound()), before, ...after]);
    expect(results.map(each => each.value ?? each.reason.message)).toEqual(['not found', 'not found', 'new', 'new']);
    expect(a.stats().loads).toBe(2);
  });

  it.each([
    ['an error', 'fixed', notFound, ['t']],
    ['an error', 'computed', notFound, computeTags],
    ['undefined', 'computed', () => undefined, computeTags],
  ])('gives %s to no reader that comes after the lag, with %s tags', async (_name, _kind, outcome, ownTags) => {
    const { a, network } = await start({ sourceLagMs: 500 });
    await a.invalidateTag('t');
    const finish = await startLoad(a, 'k', { tags: ownTags });
    network.advance(499);
    const early = read(a, 'unused');
    network.advance(1);
    const late = read(a, 'new');
    const results = await Promise.allSettled([finish(outcome()), early, late]);
    expect(results.map(each => each.value)).toEqual([undefined, undefined, 'new']);
  });

  it('is not repeated for a reader that has timed out', async () => {
    const { a } = await start({ loadTimeoutMs: 100 });
    a.wrap('k', () => new Promise(() => {}), { tags: computeTags }).catch(() => undefined);
    await a.invalidateTag('t');
    const joined = read(a, 'unused').catch(error => error);
    await pass(100);
    expect(await joined).toBeInstanceOf(GwyhLoadTimeoutError);
  });
});

describe('maxBytes', () => {
  it('evicts the least recently used values, and keeps maxEntries', async () => {
    const { a } = await start({ maxBytes: '1KiB', maxEntries: 3, sizeOf: value => value });
    const fill = (key, bytes) => a.wrap(key, () => bytes);
    const held = () => [...'abcdef'].filter(key => a.has(key)).join('');
    for (const key of 'aba') await fill(key, 512);
    await fill('c', 0.5);
    expect([held(), a.stats().bytes]).toEqual(['ac', 513]);
    for (const key of 'de') await fill(key, 0);
    expect([held(), a.stats().evictions]).toEqual(['cde', 2]);
  });

  it('returns a value that is too large, with a warning, and evicts nothing for it', async () => {
    const { a, warnings } = await start({ maxBytes: 1_000 });
    await a.wrap('small', () => 1);
    expect(await read(a, 'x'.repeat(1_000))).toHaveLength(1_000);
    expect([a.has('k'), a.has('small')]).toEqual([false, true]);
    expect(warnings).toEqual([expect.stringMatching(/"k" is not cached.*"maxBytes"/)]);
  });

  const text = 'x'.repeat(100_000);
  const cycle = { text };
  cycle.self = cycle;
  it.each([
    ['a string', text],
    ['a Buffer', Buffer.from(text)],
    ['nested collections', [new Map([[1n, new Set([{ text }])]])]],
    ['a cycle', cycle],
    ['an object with a getter', Object.defineProperty({ text }, 'lazy', { enumerable: true, get: expect.unreachable })],
  ])('estimates the size of %s', async (_name, value) => {
    const { a } = await start({ maxBytes: '1MiB', copy: false });
    await read(a, value);
    expect(Math.floor(a.stats().bytes / 1_000)).toBe(100);
  });

  it('fails the read if sizeOf returns no size', async () => {
    const { a } = await start({ maxBytes: 100, sizeOf: value => value.length });
    await expect(read(a, 5)).rejects.toThrow('return a number of bytes');
  });
});

describe('ttlOf', () => {
  it.each([
    [50, 50],
    ['2s', 2_000],
    [undefined, 100],
  ])('with the result %j keeps a value for %i ms', async (expiresIn, lifetime) => {
    const { a } = await start({ ttlMs: 100 });
    await read(a, { expiresIn }, { ttlOf: token => token.expiresIn });
    await pass(lifetime - 1);
    expect(a.has('k')).toBe(true);
    await pass(1);
    expect(a.has('k')).toBe(false);
  });

  it.each([0, -5])('with the result %i stores nothing, and drops a stale value', async result => {
    const { a } = await startStale();
    await read(a, 'new', { ttlOf: () => result });
    await pass(0);
    expect(await a.transaction(() => read(a, 'newer', { ttlOf: () => result }))).toBe('newer');
    expect(a.has('k')).toBe(false);
  });

  it("of the cache gets the call's ttlMs", async () => {
    const { a } = await start({ ttlOf: (_value, ttlMs) => ttlMs / 2 });
    await read(a, 'old', { ttlMs: 100 });
    await pass(50);
    expect(a.has('k')).toBe(false);
  });

  it('fails the read if it returns no lifetime', async () => {
    const { a } = await start();
    await expect(read(a, {}, { ttlOf: token => token.expiresIn * 1_000 })).rejects.toThrow('"ttlOf()" cannot be NaN');
  });
});

it('a failed refresh is followed by a growing pause, which a success ends', async () => {
  const { a } = await startStale({ staleMs: Infinity });
  const startedAt = performance.now();
  const loadTimes = [];
  async function load() {
    loadTimes.push(performance.now() - startedAt);
    if (loadTimes.length !== 7) throw new Error('down');
    return 'new';
  }
  for (let ms = 0; ms < 26_500; ms += 100) await a.wrap('k', load).then(() => pass(100));
  expect(loadTimes).toEqual([0, 500, 1_500, 3_500, 7_500, 15_500, 25_500, 25_600, 26_100]);
  await a.invalidate('k');
  expect(await read(a, 'newer')).toBe('newer');
});

describe('a key that is invalidated again and again', () => {
  it.each([
    ['500 ms', 3, () => 500, 6_000],
    ['5 s', 5, () => 5_000, Infinity],
    ['5 s and a timeout of 6 s', 9, () => 5_000, 6_000],
    ['varying length', 4, version => 100 + ((version * 370) % 900), 6_000],
  ])(
    'has, with loads of %s, at most %i at once, and no reader gets an old value',
    async (_name, limit, msOf, loadTimeoutMs) => {
      const { a } = await start({ commitLagMs: 0 });
      const loads = { running: 0, peak: 0 };
      const ages = [];
      let version = 0;
      async function load() {
        const loaded = version;
        loads.peak = Math.max(loads.peak, ++loads.running);
        await new Promise(resolve => setTimeout(resolve, msOf(loaded)));
        loads.running--;
        return loaded;
      }
      for (let written = 1; written <= 200; written++) {
        version = written;
        await (written % 2 ? a.invalidateTag('t') : a.invalidate('k'));
        void a.wrap('k', load, { tags: ['t'], loadTimeoutMs }).then(loaded => ages.push(written - loaded));
        await pass(50);
      }
      await pass(10_000);
      expect(loads.peak).toBeLessThanOrEqual(limit);
      expect([ages.length, Math.max(...ages), await read(a, 'unused'), vi.getTimerCount()]).toEqual([200, 0, 200, 0]);
    },
  );

  it('is delayed once by loads that hang, and other keys not at all', async () => {
    const { a } = await start();
    for (let i = 0; i < 3; i++) await startLoad(a, 'k').then(() => a.invalidate('k'));
    const waiting = read(a, 'new');
    expect([await a.wrap('other', () => 1), a.stats().loads]).toEqual([1, 4]);
    await pass(1_000);
    expect(await waiting).toBe('new');
    await a.invalidate('k');
    await startLoad(a, 'k').then(() => a.invalidate('k'));
    expect(await read(a, 'newer')).toBe('newer');
  });
});
