import { setTimeout as sleep } from 'node:timers/promises';
import { NestFactory } from '@nestjs/core';
import { expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache, GwyhCacheModule, GwyhInvalidates } from '../../../lib/cache/index.js';
import { GwyhModule } from '../../../lib/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';
import { moduleOf, startCluster } from '../nest/applications.js';

const hang = (cache, options) => cache.wrap('k', () => new Promise(() => {}), options);

class Orders {
  @GwyhInvalidates({ keysOf: () => [] })
  async place(work) {
    await work();
  }
}

const UNFOLLOWED = expect.stringMatching(/"k" has run for 10 s.*in cache\.transaction/);
const SECOND_CONNECTION = expect.stringMatching(/"k".*needs a second connection/);

/** They share one test, because the warning's timer takes a second of real time. */
const HANGS = [
  [[UNFOLLOWED], cache => hang(cache)],
  [[UNFOLLOWED], cache => cache.wrap('k', () => 1).then(() => hang(cache, { verify: 1 }))],
  [[SECOND_CONNECTION], cache => cache.transaction(() => hang(cache))],
  [[SECOND_CONNECTION], (cache, orders) => orders.place(() => hang(cache))],
  [[UNFOLLOWED, SECOND_CONNECTION], cache => Promise.all([hang(cache), cache.transaction(() => hang(cache))])],
  [[], cache => cache.transaction(() => cache.wrap('quick', () => 1))],
];

it('every kind of load that hangs draws a warning with its likely cause', async () => {
  const warnings = HANGS.map(() => []);
  const cluster = await startCluster(HANGS.length, i => {
    const logger = { warn: line => warnings[i].push(line) };
    const module = moduleOf({
      imports: [GwyhModule.forRoot(), GwyhCacheModule.forRoot({ logger })],
      providers: [Orders],
    });
    return NestFactory.createApplicationContext(module, { logger: false });
  });
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => vi.useRealTimers());
  for (const [i, app] of cluster.apps.entries()) void HANGS[i][1](app.get(GwyhCache), app.get(Orders));
  await cluster.network.run(10);
  vi.advanceTimersByTime(10_000);
  await expect.poll(() => warnings, { timeout: 10_000 }).toEqual(HANGS.map(([expected]) => expected));
});

it('a timeout in a transaction names the second connection', async () => {
  const { a, warnings } = await startPair({ loadTimeoutMs: 1 });
  await expect(a.transaction(() => hang(a))).rejects.toMatchObject({ name: 'GwyhLoadTimeoutError' });
  expect(warnings).toEqual([SECOND_CONNECTION]);
});

it.each([
  ['a shared load', (cache, work) => work()],
  ["its transaction's load", (cache, work) => cache.transaction(work)],
])('each reader that has joined %s runs its own loader after maxLoadMs', async (_name, enclose) => {
  const { a } = await startPair();
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  onTestFinished(() => vi.useRealTimers());
  const values = [];
  void enclose(a, () => {
    void hang(a);
    // The first of them has no connection either.
    void hang(a);
    return Promise.all([1, 2].map(async own => values.push(await a.wrap('k', () => own))));
  });
  await vi.advanceTimersByTimeAsync(59_999);
  await sleep(1);
  expect(values).toEqual([]);
  await vi.advanceTimersByTimeAsync(1);
  await sleep(10);
  expect(values).toEqual([1, 2]);
});

/** Lets 200 reads of one key run for a time. Returns how many have a value by then. */
async function readTogether(cache, loader, ms, optionsOf = _i => ({})) {
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  onTestFinished(() => vi.useRealTimers());
  let answered = 0;
  const count = () => answered++;
  for (let i = 0; i < 200; i++) void cache.wrap('k', () => loader(i), optionsOf(i)).then(count, () => {});
  for (let passed = 0; passed < ms; passed += 1_000) await vi.advanceTimersByTimeAsync(1_000).then(() => sleep(0));
  return answered;
}
const after = ms => new Promise(resolve => setTimeout(resolve, ms, 'value'));

it('a load of 65 s is repeated by few of its readers, and the others get its value', async () => {
  const { a } = await startPair();
  expect([await readTogether(a, () => after(65_000), 66_000), a.stats().loads]).toEqual([190, 11]);
});

it.each([
  ['was aborted', i => (i === 3 ? AbortSignal.abort().throwIfAborted() : after(65_000)), undefined, 11],
  ['has timed out', () => after(65_000), i => (i === 3 ? { loadTimeoutMs: 1_000 } : {}), 10],
])('a slow load keeps its readers if one that gives up %s', async (_name, loader, optionsOf, loads) => {
  const { a } = await startPair();
  expect([await readTogether(a, loader, 66_000, optionsOf), a.stats().loads]).toEqual([190, loads]);
});

it('the readers of a load that hangs get the value of its first repeat', async () => {
  const { a } = await startPair();
  const answered = await readTogether(a, i => after(i === 0 ? 1e9 : 100), 62_000);
  expect([answered, a.stats().loads]).toEqual([199, 11]);
});

it.each([
  ['is undefined', () => undefined, () => {}],
  ['follows an invalidation', () => 'value', cache => cache.invalidate('k')],
])(
  'the readers of a load that hangs all stop waiting, even if its first repeat %s',
  async (_name, result, meanwhile) => {
    const { a } = await startPair();
    const hangs = () =>
      after(1_000)
        .then(() => meanwhile(a))
        .then(() => after(1e9));
    expect(await readTogether(a, i => (i === 0 ? hangs() : after(100).then(result)), 63_000)).toBe(199);
  },
);

it('the last of 200 readers runs its own loader in the end, since it may hold the only connection', async () => {
  const { a } = await startPair();
  expect(await readTogether(a, i => after(i === 199 ? 100 : 1e9), 137_000)).toBe(1);
});

it.each(['1000h', Infinity])(
  'with a maxLoadMs of %s, a reader keeps waiting for the load that it has joined',
  async maxLoadMs => {
    const { a } = await startPair({ maxLoadMs });
    const slow = a.wrap('k', () => sleep(20, 'shared'));
    expect(await Promise.all([slow, a.wrap('k', () => 'own')])).toEqual(['shared', 'shared']);
  },
);

it('a test that runs all its fake timers at once does not end the wait for a shared load', async () => {
  const { a } = await startPair();
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  onTestFinished(() => vi.useRealTimers());
  const loader = vi.fn<() => unknown>(() => new Promise(resolve => setTimeout(resolve, 100, 'shared')));
  const reads = Promise.all([a.wrap('k', loader), a.wrap('k', loader)]);
  await sleep(1);
  vi.runAllTimers();
  await sleep(1);
  expect(loader).toHaveBeenCalledOnce();
  expect(await reads).toEqual(['shared', 'shared']);
});
