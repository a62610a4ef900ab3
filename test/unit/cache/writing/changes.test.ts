import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ALL } from '../../../../lib/cache/base/invalidation.js';
import { HandlerChanges } from '../../../../lib/cache/writing/handler-changes.js';
import { HiddenReads } from '../../../../lib/cache/writing/hidden-reads.js';
import { PendingEntries } from '../../../../lib/cache/writing/pending-entries.js';
import { Repeats, sendRepeats } from '../../../../lib/cache/writing/repeats.js';
import { Transaction } from '../../../../lib/cache/writing/transaction.js';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { partsOf, startLab, times } from '../cache-lab.js';

const CONFIRM = { confirm: true };
const keyOf = id => ({ kind: 'key', id });
const waitForIo = () => new Promise(resolve => void setImmediate(resolve));

describe("a handler's invalidation", () => {
  let cluster, sent, client, changes;
  beforeEach(async () => {
    ({ cluster } = await startLab(1, { peers: [] }));
    await cluster.pass(6_000, 1_000);
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    ({ client } = partsOf(new GwyhCache(cluster.nodes[0])));
    sent = [];
    const send = client.invalidate.bind(client);
    client.invalidate = (invalidation, settings) => {
      const { id, isFollowed } = invalidation;
      sent.push([id, isFollowed && 'followed', settings?.confirm && 'confirmed'].filter(Boolean).join(' '));
      return send(invalidation, settings);
    };
    changes = new HandlerChanges(client, 5_000);
  });
  const invalidate = (id = 'k') => changes.invalidate(keyOf(id), CONFIRM);

  it.each([
    ['completed', ['k followed confirmed']],
    ['failed', ['k confirmed']],
  ])('is repeated after a wait, when the handler has %s, as %j', async (ending, repeats) => {
    await invalidate();
    await waitForIo();
    expect([sent.splice(0), changes.covers('k', []), changes.attempt === changes]).toEqual([
      ['k followed confirmed'],
      true,
      true,
    ]);
    await changes.end(ending);
    expect([sent, changes.covers('k', []), changes.attempt, vi.getTimerCount()]).toEqual([
      repeats,
      false,
      undefined,
      0,
    ]);
  });

  it('is repeated before the reply, and at the end only after a further wait', async () => {
    await invalidate();
    await waitForIo();
    await changes.beforeReply();
    await changes.beforeReply();
    expect(sent).toHaveLength(2);
    await waitForIo();
    await changes.end('completed');
    expect(sent).toHaveLength(3);
  });

  it('is no longer followed after a second, or after the end', async () => {
    await invalidate();
    vi.advanceTimersByTime(1_000);
    await invalidate('later');
    await waitForIo();
    await changes.beforeReply();
    expect(sent.slice(1)).toEqual(['k', 'later confirmed', 'k confirmed', 'later confirmed']);
    changes = new HandlerChanges(client, 5_000);
    await changes.end('completed');
    await invalidate('after');
    expect([sent.at(-1), changes.covers('after', [])]).toEqual(['after confirmed', false]);
  });

  it('counts as committed after commitLagMs', async () => {
    await invalidate();
    expect([4_999, 1].map(ms => [cluster.network.advance(ms), changes.isPastCommitLag][1])).toEqual([false, true]);
  });

  it('that has failed is repeated without a confirmation', async () => {
    await cluster.outcome(cluster.nodes[0].close());
    await expect(invalidate()).rejects.toThrow('closed');
    await waitForIo();
    await changes.end('completed');
    expect(sent[1]).toBe('k followed');
  });

  it('belongs to the outer handler too, until the inner one ends', async () => {
    const inner = new HandlerChanges(client, 5_000, changes);
    await Promise.all([inner.invalidate(keyOf('inner'), {}), invalidate()]);
    expect([changes.covers('inner', []), inner.covers('k', [])]).toEqual([true, true]);
    await inner.end('completed');
    expect(inner.covers('k', [])).toBe(false);
  });
});

it('a repeat keeps its confirmation, and a clear covers everything', () => {
  const repeats = new Repeats();
  for (const settings of [{}, CONFIRM, {}]) repeats.add(keyOf('k'), settings);
  repeats.add({ kind: 'tag', id: 'k' }, {});
  expect([repeats.list().map(([, settings]) => settings), repeats.covers('other', [])]).toEqual([[CONFIRM, {}], false]);
  repeats.add(ALL, {});
  expect(repeats.covers('other', [])).toBe(true);
  repeats.clear();
  expect([repeats.size, repeats.covers('k', ['k'])]).toEqual([0, false]);
});

it('repeats are sent 500 at a time, and without confirmations once one has failed', async () => {
  const confirms = [];
  const send = async (id, { confirm }) => {
    confirms.push(confirm);
    throw new Error(`no ${id}`);
  };
  const sending = sendRepeats(
    times(502, id => [id, id === 0 ? {} : CONFIRM]),
    send,
  );
  expect(confirms).toHaveLength(500);
  await expect(sending).rejects.toThrow(/^no 1$/);
  expect(confirms.slice(499)).toEqual([true, undefined, undefined]);
});

it('a transaction remembers its hits for 10,000 keys and tags', () => {
  const hits = new HiddenReads();
  hits.add({ id: 'a', key: 'first' }, times(9_998, String));
  for (const id of ['a', 'b', 'c']) hits.add({ id, key: id }, []);
  expect([keyOf('a'), { kind: 'tag', id: '5' }, keyOf('b'), keyOf('c')].map(each => hits.find(each))).toEqual([
    'first',
    'first',
    'b',
    undefined,
  ]);
});

const begin = (outer, traits = { isOrmMethod: true }) => new Transaction(outer, {}, traits);

describe('the values of a transaction', () => {
  let cache, store, entry;
  beforeEach(async () => {
    const { node } = await startLab(1);
    cache = new GwyhCache(node, { maxEntries: 3, maxBytes: 1_000 });
    store = partsOf(cache).entries;
    await cache.wrap('model', () => 1);
    entry = store.peek({ slot: 'model' });
  });

  it('are bounded like the cache, and served only while they are valid', async () => {
    const pending = new PendingEntries(store);
    pending.add('/a', { ...entry, bytes: 900 });
    const sizes = { a: 800, b: 300, invalid: 100, c: 100, d: 0 };
    for (const [key, bytes] of Object.entries(sizes)) pending.add(`/${key}`, { ...entry, bytes });
    await cache.invalidate('invalid');
    const held = Object.keys(sizes).map(key => pending.get({ id: `/${key}`, loadId: `/${key}` })?.bytes);
    expect([held, cache.stats().discardedLoads]).toEqual([[800, undefined, undefined, 100, undefined], 2]);
  });

  it.each([
    ['both succeed', 'stored', () => undefined],
    ['the inner one fails', 'discarded', inner => inner.noteFailure()],
    ['the outer one has failed', 'discarded', (_, outer) => outer.noteFailure()],
    ['the outer one, which is manual, has written', 'discarded', inner => inner.noteWrite()],
  ])('within another, if %s, are %s once', (_, outcome, act) => {
    const outer = begin(undefined, { isOrmMethod: false, isStrict: true });
    const inner = begin(outer);
    inner.pendingFor(store).add('/k', entry);
    inner.hits.add({ id: 'hit', key: 'hit' }, []);
    act(inner, outer);
    times(2, () => inner.end());
    expect([inner.running === outer, inner.isStrict, inner.attempt, outer.hits.find(keyOf('hit'))]).toEqual([
      true,
      true,
      undefined,
      'hit',
    ]);
    expect(outer.pendingFor(store) !== undefined).toBe(outcome === 'stored');
    outer.end();
    expect([cache.has('k'), cache.stats().discardedLoads]).toEqual(outcome === 'stored' ? [true, 0] : [false, 1]);
    expect([inner.running, outer.hits.find(keyOf('hit'))]).toEqual([undefined, undefined]);
  });

  it('are shared anew after a failure, but not after the end', () => {
    const transaction = begin();
    const { attempt } = transaction;
    transaction.noteFailure();
    expect(transaction.attempt).not.toBe(attempt);
    transaction.repeatAtEnd(keyOf('k'), {});
    expect([transaction.listOwed(), transaction.end().length]).toEqual([[keyOf('k')], 1]);
    transaction.noteFailure();
    expect([transaction.attempt, transaction.running, transaction.covers('k', [])]).toEqual([
      undefined,
      undefined,
      false,
    ]);
  });
});
