import { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import { vi } from 'vitest';
import { GwyhServer } from '../../../lib/index.js';
import { SeededRandom } from '../../../lib/testing/seeded-random.js';
import { ModelDatabase } from './model-database.js';
import { Replicas } from './replicas.js';

const ROWS = 8;
const STEP_MS = 10;
/** Covers the way of an invalidation, and a load that was running. */
const SLACK_MS = 100;
const ROLLBACK = new Error('a planned rollback');
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
const inHandler = work => new InterceptorsConsumer().intercept([], [], {}, work, work);

/**
 * Instances write in transactions that their caches do not follow, while all read. The rules:
 *
 * - After a handler's end, nobody reads a row from before its commit.
 * - After any commit, that takes at most a second, or three times as long as the commit came after its invalidation.
 * - A handler reads its own write, and nobody else does before the commit.
 */
export async function runUnfollowedWorkload(seed, options = {}, replicas = new Replicas()) {
  const random = new SeededRandom(seed);
  const pick = list => list[random.below(list.length)];
  const database = new ModelDatabase(ROWS, () => sleep(STEP_MS));
  const { caches, network } = await replicas.start(node => {
    const server = new GwyhServer(node);
    return replicas.createCache(server.unwrap(), { commitLagMs: '16s', ...options });
  });
  const oldestValid = Array(ROWS).fill(0);
  const faults = [];

  function find(cache, row, depth = pick([0, 1])) {
    if (depth === 1) return cache.wrap(`page:${row}`, () => find(cache, row, 0));
    return cache.wrap(`row:${row}`, () => database.select(row), { tags: pick([[`${row}`], () => [`${row}`]]) });
  }

  function expectWithin(ms, { row, order = 0 }) {
    setTimeout(() => (oldestValid[row] = Math.max(oldestValid[row], order)), ms + SLACK_MS);
  }

  async function transact(cache, { readsBack }) {
    const row = random.below(ROWS);
    let version, invalidatedAt;
    async function work() {
      version = await database.update(row);
      invalidatedAt = performance.now();
      await (pick([true, false]) ? cache.invalidate(`row:${row}`) : cache.invalidateTag(`${row}`));
      if (readsBack && (await find(cache, row)).id !== version.id) faults.push("not the handler's own write");
      await sleep(pick([0, 200, 200, 1_500]));
      if (random.unit() < 0.2) throw ROLLBACK;
    }
    await database.transaction(work).catch(error => error === ROLLBACK || Promise.reject(error));
    expectWithin(Math.max(1_000, 3 * (performance.now() - invalidatedAt)), version);
    return version;
  }

  const writes = [
    cache => transact(cache, { readsBack: false }),
    async cache => expectWithin(0, await inHandler(() => transact(cache, { readsBack: true }))),
    // This handler never ends.
    cache => new Promise(done => inHandler(() => new Promise(() => done(transact(cache, { readsBack: true }))))),
  ];

  async function read(cache) {
    const row = random.below(ROWS);
    const oldest = oldestValid[row];
    const { order } = database.originalOf(await find(cache, row));
    if (order === undefined) faults.push('an uncommitted row');
    else if (order < oldest) faults.push('an old row');
  }

  function repeat(step, pauseMs) {
    const again = () => setTimeout(() => repeat(step, pauseMs), pauseMs);
    step().then(again, error => faults.push(String(error)));
  }

  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  try {
    for (const cache of caches) {
      repeat(() => read(cache), 2 * STEP_MS);
      repeat(() => pick(writes)(cache), 1_500);
    }
    for (let ms = 0; ms < 90_000; ms += STEP_MS) {
      network.advance(STEP_MS);
      await vi.advanceTimersByTimeAsync(STEP_MS);
    }
  } finally {
    vi.useRealTimers();
  }
  return { faults, commits: database.commits, stats: caches[0].stats() };
}
