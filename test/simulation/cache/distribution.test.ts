import { Exclude, instanceToPlain } from 'class-transformer';
import { describe, expect, it } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { KEYS, startFleet } from '../../support/nodes/cache-fleet.js';

class User {
  name = 'Ada';
  passwordHash = 'secret';
}
Exclude()(User.prototype, 'passwordHash');
const revive = plain => Object.assign(new User(), plain);

class Account {
  #balance;
  constructor(balance = 0) {
    this.#balance = balance;
  }
  get balance() {
    return this.#balance;
  }
}

describe('distribute', () => {
  it.each([5, 300, 3_000])('runs one loader of %i ms for concurrent misses on all replicas', async ms => {
    const { cluster, caches, total, slowly } = await startFleet();
    const reads = caches.flatMap(cache => KEYS.map(key => cache.wrap(key, slowly(ms, key))));
    expect(await cluster.outcome(Promise.all(reads))).toEqual([...KEYS, ...KEYS, ...KEYS]);
    expect([total('loads'), total('fetches')]).toEqual([12, 24]);
    expect(cluster.warnings).toEqual([]);
  });

  it('serves a hit without a request', async () => {
    const { caches, readInTurn } = await startFleet();
    await readInTurn('a', () => 1);
    // The network stands still.
    expect(await Promise.all(caches.map(cache => cache.wrap('a', () => 2)))).toEqual([1, 1, 1]);
  });

  it.each([{ service: 'mail' }, { zone: 'far' }])('shares nothing with a member that has %o', async other => {
    const { readInTurn } = await startFleet({}, [{}, {}, other, other]);
    let loads = 0;
    expect(await readInTurn('a', () => ++loads)).toEqual([1, 1, 2, 2]);
  });

  it('counts the TTL from the original load', async () => {
    const { cluster, caches } = await startFleet({ ttlMs: 10_000 });
    const read = (index, value) => cluster.outcome(caches[index].wrap('a', () => value));
    await read(0, 'old');
    await cluster.pass(9_000);
    expect(await read(1, 'new')).toBe('old');
    await cluster.pass(1_100);
    expect([await read(1, 'new'), await read(2, 'newer')]).toEqual(['new', 'new']);
  });

  it('loads locally in a transaction and for a check of verify', async () => {
    const { cluster, caches } = await startFleet();
    await cluster.outcome(caches[0].wrap('a', () => 'shared'));
    expect(await cluster.outcome(caches[1].transaction(() => caches[1].wrap('a', () => 'own')))).toBe('own');
    expect(await cluster.outcome(caches[2].wrap('a', () => 'own', { verify: 1 }))).toBe('own');
  });

  it('does not fetch a value again that verify has found to be wrong', async () => {
    const { cluster, caches, readInTurn } = await startFleet();
    for (const key of KEYS) await readInTurn(key, () => 'old');
    for (const key of KEYS) await cluster.outcome(caches[0].wrap(key, () => 'new', { verify: 1 }));
    await cluster.pass(15_000, 10);
    for (const key of KEYS) expect(await cluster.outcome(caches[0].wrap(key, () => 'new'))).toBe('new');
  });

  it('lets each replica get the error of its own loader', async () => {
    const { cluster, caches } = await startFleet();
    const reads = caches.map((cache, i) => cache.wrap('a', () => cluster.sleep(20).then(() => Promise.reject(i))));
    expect(await cluster.outcome(Promise.all(reads.map(read => read.catch(error => error))))).toEqual([0, 1, 2]);
  });

  it.each([
    ['maxEntries', 'entries', 2],
    ['maxBytes', 'bytes', 3_000],
  ])('counts what a home holds towards %s', async (option, figure, limit) => {
    const { cluster, caches } = await startFleet({ [option]: limit });
    for (let i = 0; i < 50; i++) await cluster.outcome(caches[0].wrap(`row:${i}`, () => 'x'.repeat(1_000)));
    expect(caches[1].stats()[figure]).toBeGreaterThan(limit / 2);
    expect(caches[1].stats()[figure]).toBeLessThanOrEqual(limit);
  });

  it('warns of a second cache with the same keys, and shares nothing with it', async () => {
    const { cluster, readInTurn } = await startFleet();
    await readInTurn('a', () => 'first');
    const second = new GwyhCache(cluster.nodes[0], { distribute: true });
    expect(await cluster.outcome(second.wrap('a', () => 'second'))).toBe('second');
    expect(cluster.warnings).toEqual([expect.stringContaining('its own "namespace"')]);
  });
});

describe('a distributed value', () => {
  const cyclic = { children: [] };
  cyclic.children.push({ parent: cyclic });

  it.each([
    ['null', null, { revive }],
    [
      'built-in types',
      { at: new Date(5), map: new Map([[1n, new Set('ab')]]), bytes: Buffer.from('x'), no: undefined },
    ],
    ['a cycle', cyclic],
    ['an object that revive freezes again', Object.freeze({ id: 1 }), { revive: Object.freeze }],
    ['250 kB', 'x'.repeat(250_000)],
    ['a revived entity', new User(), { revive }],
  ])('arrives the same: %s', async (_, value, options = {}) => {
    const { cluster, readInTurn, total } = await startFleet();
    expect(await readInTurn('a', () => value, options)).toStrictEqual([value, value, value]);
    expect(total('loads')).toBe(1);
    expect(cluster.warnings).toEqual([]);
  });

  it.each([
    ['an entity without revive', 'class', new User()],
    ['a nested entity', 'class', Object.assign(new User(), { friend: new User() }), { revive }],
    ['a frozen object', 'class', Object.freeze({ id: 1 })],
    ['a private field', 'class', new Account(5), { revive: () => new Account() }],
    ['a hidden toJSON()', 'class', Object.defineProperty({ secret: 1 }, 'toJSON', { value: () => ({}) })],
    ['a revive that throws', 'class', new User(), { revive: plain => plain.no.such }],
    ['270 kB', 'size', 'x'.repeat(270_000)],
  ])('stays local, with one warning on each replica: %s', async (_, reason, value, options = {}) => {
    const { cluster, readInTurn } = await startFleet({ copy: false });
    for (const key of KEYS.slice(0, 3)) {
      expect((await readInTurn(key, () => value, options)).filter(each => each === value)).toHaveLength(3);
    }
    expect(cluster.warnings).toEqual(Array.from({ length: 3 }, () => expect.stringContaining(`(reason: ${reason})`)));
  });

  it('keeps an excluded field hidden, also from a reader without revive', async () => {
    const { cluster, caches, total } = await startFleet();
    for (const [index, options] of [{ revive }, { revive }, {}].entries()) {
      const user = await cluster.outcome(caches[index].wrap('a', () => new User(), options));
      expect(instanceToPlain(user)).toEqual({ name: 'Ada' });
    }
    expect(total('fetches')).toBe(1);
  });
});

describe('a reader with distribute', () => {
  it.each([
    ['frozen', (_, instance) => instance.stall()],
    ['killed', (_, instance) => instance.crash()],
    ['cut off', (cluster, instance) => cluster.isolate(instance.node)],
    ['closing', (_, instance) => instance.close()],
  ])('waits at most 100 ms, and only once, for a home that is %s', async (_, fail) => {
    const { cluster, caches, time } = await startFleet();
    fail(cluster, cluster.instances[2]);
    const reads = [];
    for (const key of KEYS) reads.push(await time(caches[0].wrap(key, () => key)));
    expect(reads.map(({ value }) => value)).toEqual(KEYS);
    const [longestMs, secondMs] = reads.map(({ ms }) => ms).toSorted((a, b) => b - a);
    expect(longestMs).toBeLessThan(101);
    expect(secondMs).toBeLessThan(10);
  });

  it('asks a home again once it has recovered', async () => {
    const { cluster, caches, readInTurn, total } = await startFleet();
    cluster.instances[2].freeze(1_000);
    for (const key of KEYS) await cluster.outcome(caches[0].wrap(`early ${key}`, () => 1));
    await cluster.pass(6_000);
    for (const key of KEYS) await readInTurn(key, () => 1);
    expect(total('fetches')).toBe(24);
  });

  it.each([
    ['is killed', true, {}, 700],
    ['hangs', false, {}, 5_100],
    ['hangs, within its own timeout', false, { loadTimeoutMs: 8_000 }, 4_100],
  ])('loads for itself if the loading replica %s', async (_, isKilled, options, maxMs) => {
    const { cluster, caches, time } = await startFleet();
    for (const key of KEYS) void caches[0].wrap(key, () => new Promise(() => {}));
    await cluster.pass(20, 1);
    if (isKilled) cluster.instances[0].crash();
    const { value, ms } = await time(Promise.all(KEYS.map(key => caches[1].wrap(key, () => key, options))));
    expect(value).toEqual(KEYS);
    expect(ms).toBeLessThan(maxMs);
  });

  it('does not deadlock on nested entries with different homes', async () => {
    const { caches, time, slowly, total } = await startFleet();
    const read = (cache, depth) =>
      cache.wrap(KEYS[depth], depth === 0 ? slowly(5, 0) : async () => 1 + (await read(cache, depth - 1)));
    const { value, ms } = await time(Promise.all(caches.map((cache, i) => read(cache, 11 - 3 * i))));
    expect(value).toEqual([11, 8, 5]);
    expect(ms).toBeLessThan(100);
    expect(total('loads')).toBe(12);
  });

  it('does not wait for itself if its loader reads the same key', async () => {
    const { caches, time } = await startFleet();
    const { value, ms } = await time(caches[0].wrap('a', () => caches[0].wrap('a', () => 1)));
    expect(value).toBe(1);
    expect(ms).toBeLessThan(20);
  });

  it('sends a bounded number of requests in a burst of slow misses', async () => {
    const { cluster, caches, slowly } = await startFleet();
    const keys = Array.from({ length: 3_000 }, (_, i) => `row:${i}`);
    const reads = caches.map(cache => Promise.all(keys.map(key => cache.wrap(key, slowly(100, key)))));
    expect(await cluster.outcome(Promise.all(reads))).toEqual([keys, keys, keys]);
    expect(cluster.nodes[0].metrics().requestsSent).toBeLessThan(1_000);
  });
});
