import { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { GwyhCache } from '../../../lib/cache/index.js';
import { GwyhServer } from '../../../lib/index.js';
import { gate, startCaches } from '../../support/nodes/cache-cluster.js';

afterEach(() => vi.useRealTimers());

const STEP_MS = 100;
const LAG_MS = 600;
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));
const inHandler = work => new InterceptorsConsumer().intercept([], [], {}, work, work);
const directly = work => work();

/** An ORM that is tracked runs its transactions within `cache.transaction()`. */
const MODES = {
  'without transactions': { commitLagMs: 0, call: inHandler },
  'with transactions': { commitLagMs: 16_000, call: inHandler, isFollowed: true },
  'with commitLagMs, in handlers': { commitLagMs: 16_000, call: inHandler },
  'with commitLagMs, in jobs': { commitLagMs: 16_000, call: directly },
};

async function comment({ row, writer }) {
  row.comments++;
  await sleep(200);
  await writer.invalidateTag('lists');
}

const forget = async ({ row }) => row.comments++;

/** Each has the wrong code, and then the right code. `write` runs every 7.3 s. */
const MISTAKES = {
  'a forgotten invalidation': [{ write: forget }, { write: comment }],
  'a wildcard': [{ write: app => forget(app).then(() => app.writer.invalidate('list:*')) }, { write: comment }],
  'an invalidation before the commit': [
    { write: commitLate },
    { write: app => app.writer.transaction(() => commitLate(app)) },
  ],
  'a read before a rollback': [
    { write: app => readUncommitted(app) },
    { write: app => app.reader.transaction(() => app.reader.invalidateTag('lists').then(() => readUncommitted(app))) },
  ],
  'a writer that has not joined': [
    { write: app => comment({ ...app, writer: app.stranger }), hasStranger: true },
    { write: comment },
  ],
  'a key without the tenant': [{ tenants: 2, keyOf: () => 'list:0' }, { tenants: 2 }],
  'a modified object': [{ write: modify, options: { copy: false } }, { write: modify }],
  'a replica that lags': [
    { write: comment, lagMs: LAG_MS },
    { write: comment, lagMs: LAG_MS, options: { sourceLagMs: LAG_MS + 2 * STEP_MS } },
  ],
  'a value that only its TTL keeps fresh': [{ write: forget }, { write: forget, options: { verify: 0 } }],
};

async function commitLate({ row, writer }, delayMs = 700) {
  await writer.invalidateTag('lists');
  await sleep(delayMs);
  row.comments++;
}

function readUncommitted({ read, row, reader, mode }) {
  const work = () => read(0, { ...row, comments: -1 }).then(() => Promise.reject(new Error('a rollback')));
  return (mode.isFollowed ? reader.transaction(work) : work()).catch(() => undefined);
}

async function modify({ read }) {
  (await read(0)).comments = -1;
}

/** Runs for two minutes, or until the first finding. A like is the right write. */
async function run(
  mode,
  likeEveryMs,
  { write, tenants = 1, keyOf = tenant => `list:${tenant}`, lagMs = 0, hasStranger, options },
) {
  const warnings = [];
  const settings = {
    verify: 1,
    ttlMs: '1h',
    commitLagMs: mode.commitLagMs,
    logger: { warn: line => warnings.push(line) },
  };
  const create = node => new GwyhCache(new GwyhServer(node).unwrap(), settings);
  const { caches, network } = await startCaches(2, create);
  const [reader, writer] = caches;
  const elsewhere = hasStranger ? await startCaches(2, create) : undefined;
  const row = { likes: 0, comments: 0 };
  const past = [];
  const source = () => (lagMs === 0 ? row : past.slice(-lagMs / STEP_MS)[0]);
  const read = (tenant, seen = source()) =>
    reader.wrap(keyOf(tenant), () => ({ ...seen, tenant }), { tags: ['lists'], ...options });
  const app = { row, reader, writer, stranger: elsewhere?.caches[0], read, mode };
  const startWrite = work => void mode.call(() => (mode.isFollowed ? writer.transaction(work) : work()));
  function like() {
    row.likes++;
    return writer.invalidateTag('lists');
  }

  let wrongReads = 0;
  vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
  for (let step = 1; step * STEP_MS <= 120_000 && warnings.length === 0; step++) {
    past.push({ ...row });
    const { comments } = await mode.call(() => read(step % tenants));
    if (comments !== row.comments) wrongReads++;
    if ((step * STEP_MS) % likeEveryMs === 0) startWrite(like);
    if (step % 73 === 0 && write !== undefined) startWrite(() => write(app));
    await vi.advanceTimersByTimeAsync(STEP_MS);
    network.advance(STEP_MS);
  }
  return { warnings, wrongReads, ...reader.stats() };
}

const FINDING = [expect.stringMatching(/"list:0" differs from.*at "\.(likes|comments|tenant)"/)];
const SAME_REMEDY_AS_FIRST = ['a wildcard', 'a writer that has not joined'];
const MENDED_BY_TRANSACTIONS = ['an invalidation before the commit', 'a read before a rollback'];
const MENDED_BY_RECHECKS = [...MENDED_BY_TRANSACTIONS, 'a replica that lags'];

describe.each(Object.entries(MODES))('%s', (_name, mode) => {
  const names = Object.keys(MISTAKES);
  const remedied = names.filter(name => !SAME_REMEDY_AS_FIRST.includes(name));
  const harmful = names.filter(name => mode.commitLagMs === 0 || !MENDED_BY_RECHECKS.includes(name));

  describe.each([3_000, 30_000, Infinity])('and a right write every %d ms', everyMs => {
    it.each(harmful)('%s is reported within two minutes', async name => {
      expect((await run(mode, everyMs, MISTAKES[name][0])).warnings).toEqual(FINDING);
    });

    it.each(remedied)('the remedy for %s draws no warning', async name => {
      const { warnings, hits } = await run(mode, everyMs, MISTAKES[name][1]);
      expect(warnings).toEqual([]);
      expect(hits).toBeGreaterThan(500);
    });

    if (!mode.isFollowed) return;
    it.each(MENDED_BY_TRANSACTIONS)('%s gives no wrong read and no warning', async name => {
      const [code] = MISTAKES[name];
      expect(await run(mode, everyMs, { ...code, options: { verify: 0 } })).toMatchObject({ wrongReads: 0 });
      expect(await run(mode, everyMs, code)).toMatchObject({ warnings: [] });
    });
  });

  it('a key without the tenant is reported although it is invalidated every 800 ms', async () => {
    expect((await run(mode, 800, MISTAKES['a key without the tenant'][0])).warnings).toEqual(FINDING);
  });
});

it.each([3_000, 30_000])('a job that commits late draws no warning beside a right write every %i ms', async everyMs => {
  const { warnings, explainedChecks } = await run(MODES['with commitLagMs, in jobs'], everyMs, {
    write: app => commitLate(app, 1_500),
  });
  expect(warnings).toEqual([]);
  expect(explainedChecks).toBeGreaterThan(0);
});

it.each([
  ['before', 0],
  ['after', 1],
])('a difference in a handler that began %s the load causes %i findings', async (order, findings) => {
  const options = { verify: 1, commitLagMs: '16s', logger: { warn() {} } };
  const { caches, deployment } = await startCaches(2, node => new GwyhCache(new GwyhServer(node).unwrap(), options));
  const [cache] = caches;
  const { promise: loaded, open } = gate();
  const begin = () => inHandler(() => loaded.then(() => cache.wrap('k', () => 'old')));
  const early = order === 'before' ? begin() : undefined;
  await cache.transaction(() => cache.invalidate('k'));
  // Past the commit's recheck.
  const { now } = performance;
  performance.now = () => now.call(performance) + 1_000;
  onTestFinished(() => void delete performance.now);
  await cache.wrap('k', () => 'new');
  open();
  await (early ?? begin());
  await deployment.pass(5_000);
  expect(cache.stats()).toMatchObject({ findings, explainedChecks: 1 - findings });
});
