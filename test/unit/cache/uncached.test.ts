import { expect, it } from 'vitest';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { startPair } from '../../support/nodes/cache-cluster.js';

async function start(options) {
  const pair = await startPair(options);
  const [{ node }] = pair.instances;
  const reasons = async () => (await pair.network.until(new GwyhInspector(node).status(node.id))).caches[0].uncached;
  return { ...pair, reasons };
}

async function repeat(count, step) {
  for (let index = 0; index < count; index++) await step(index);
}

const readUser = cache => cache.wrap('user', () => 1, { tags: ['users'] });
const logIn = cache =>
  readUser(cache)
    .then(() => cache.invalidate('user'))
    .then(() => 'session');
const fail = () => Promise.reject(new Error('rollback'));

it.each([
  ['undefined', 100, a => a.wrap('k', () => undefined)],
  ['overtaken', 100, a => a.wrap('k', () => a.invalidate('k').then(() => 1))],
  ['inner-overtaken', 20, a => a.wrap('k', () => logIn(a))],
  ['transaction', 100, a => a.transaction(() => a.wrap('k', () => 1).then(fail)).catch(() => undefined)],
])('the reason %s is counted, and draws one warning after %i loads in a row', async (reason, limit, read) => {
  const { a, warnings, reasons } = await start();
  await repeat(limit - 1, () => read(a));
  await a.wrap('k', () => 'stored');
  await a.invalidate('k');
  await repeat(limit - 1, () => read(a));
  expect(warnings).toEqual([]);
  await read(a);
  expect(warnings).toHaveLength(1);
  await repeat(limit, () => read(a));
  expect(warnings).toEqual([expect.stringMatching(`"k" is not cached.*reason: ${reason}`)]);
  expect(await reasons()).toEqual({ [reason]: 3 * limit - 1 });
});

it.each([
  ['ttl', { ttlOf: () => 0 }, readUser],
  ['bypass', { enabled: false }, readUser],
  ['writer', {}, a => a.transaction(() => a.invalidate('user').then(() => readUser(a)))],
  ['inherited', {}, a => a.wrap('page', () => readUser(a)).then(() => a.invalidateTag('users'))],
])('the reason %s is counted without a warning', async (reason, options, read) => {
  const { a, warnings, reasons } = await start(options);
  await repeat(101, () => read(a));
  expect(await reasons()).toEqual({ [reason]: 101 });
  expect(warnings).toEqual([]);
});

it.each([
  ['unknown-tags', a => a.wrap('inner', () => undefined, { tags: () => ['t'] })],
  ['too-many-tags', a => a.wrap('inner', () => 1, { tags: Array.from({ length: 10_001 }, (_, i) => `${i}`) })],
])(
  'entries that any tag drops are counted as %s, unless it names them or they do not inherit',
  async (reason, inner) => {
    const { a, warnings, reasons } = await start();
    const load = () => a.wrap('middle', () => inner(a).then(() => 1));
    await repeat(100, id => a.wrap(`page:${id}`, load));
    await a.wrap('named', load, { tags: ['other'] });
    await a.wrap('kept', load, { inherit: false });
    await a.invalidateTag('other');
    expect(await reasons()).toMatchObject({ [reason]: 101 });
    expect(warnings).toEqual([expect.stringMatching(`"page:.*reason: ${reason}.*inherit: false`)]);
    expect(a.has('kept')).toBe(true);
  },
);

it('with inherit: false, an entry survives what its loader invalidates, but not its own tag', async () => {
  const { a } = await start({ commitLagMs: '16s' });
  await a.wrap('page', () => a.wrap('session', () => logIn(a), { inherit: false, tags: ['sessions'] }));
  await a.invalidateTag('users');
  expect([a.has('session'), a.has('page')]).toEqual([true, true]);
  await a.invalidateTag('sessions');
  expect(a.stats().entries).toBe(0);
});
