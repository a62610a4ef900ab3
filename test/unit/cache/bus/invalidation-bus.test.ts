import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ALL, asParting, idOf, pathOf } from '../../../../lib/cache/base/invalidation.js';
import { BusClient } from '../../../../lib/cache/bus/bus-client.js';
import { decode, encode } from '../../../../lib/cache/bus/invalidation-codec.js';
import { collectKeys, hearFromAll } from '../../../../lib/cache/bus/key-listing.js';
import { watchInvalidations } from '../../../../lib/cache/bus/watch.js';
import { GwyhNoHandlerError, GwyhQueueFullError } from '../../../../lib/runtime/index.js';
import { follow, scriptNode, times } from '../scripted-node.js';

let node, clock, internals, handlers, logger, logs, warnings, raise, channel, client, cache;
beforeEach(() => {
  channel = {
    broadcast: vi.fn<(...args) => unknown>(async () => undefined),
    onBroadcast: listener => (channel.listener = listener),
  };
  const fields = { isRunning: true, freezeCount: 3, channel: (_, options) => Object.assign(channel, options) };
  ({ node, clock, internals, handlers, logger, logs, warnings, raise } = scriptNode(fields));
  internals.trackGaps = () => channel.gaps;
  channel.gaps = { settleAll: vi.fn<() => void>() };
  [client, cache] = connect();
});

function connect(settings = {}, topic = 'cache') {
  const subscriber = {
    topic,
    apply: vi.fn<() => void>(),
    flush: vi.fn<() => void>(),
    uses: path => path === '4:shop',
    stats: () => ({ hits: 1 }),
  };
  return [
    new BusClient(
      node,
      { logger, bypassWhenIsolated: false, crashTtlMs: 30_000, partitionTtlMs: Infinity, ...settings },
      subscriber,
    ),
    subscriber,
  ];
}
const keyOf = (name, namespace) => ({ kind: 'key', id: idOf(namespace ? pathOf('', namespace) : '', name) });
const receive = (invalidation, topic = 'cache') =>
  channel.listener(encode(topic, invalidation), { origin: { id: 'a' } });
const sent = () => channel.broadcast.mock.calls.map(([payload]) => decode(payload).invalidation);
const flushes = subscriber => subscriber.flush.mock.calls.map(([reason]) => reason);
const codes = () => warnings.map(line => line.split(' ')[0]);

const broadcast = invalidation => void client.bus.broadcast('cache', invalidation);

describe('an invalidation', () => {
  it('reaches each cache of its type once, and is counted unless it is an alias or a request', async () => {
    const [[, second], [, store]] = [connect(), connect({}, 'keyv')];
    await client.invalidate(ALL);
    receive(ALL);
    const aliasFlags = 0b101;
    channel.listener(Uint8Array.of(...encode('cache', ALL), aliasFlags), { origin: { id: 'a' } });
    handlers.invalidate({ payload: encode('cache', ALL), from: { id: 'b' }, end() {} });
    expect([cache, second, store].map(each => each.apply.mock.calls.map(([, from]) => from))).toEqual([
      [undefined, 'a', 'b'],
      ['self', 'a', 'b'],
      [],
    ]);
    expect(client.bus.totals.cache).toMatchObject({ invalidationsSent: 1, invalidationsReceived: 1 });
  });

  it.each([
    ['unreadable', () => channel.listener(Uint8Array.of(9), { origin: { id: 'a' } })],
    ['missed', () => channel.onMissed()],
  ])('that is %s flushes the caches, and ends all gaps', (reason, act) => {
    client.freshness.opened({});
    act();
    expect([flushes(cache), client.freshness.isBehind, channel.gaps.settleAll.mock.calls.length]).toEqual([
      [reason],
      false,
      1,
    ]);
  });

  it('that is not sent rejects, is counted, and is logged once in 30 s', async () => {
    channel.broadcast.mockRejectedValue(new Error('closed'));
    for (const ms of [29_999, 1, 0]) {
      await expect(client.invalidate(ALL)).rejects.toThrow('closed');
      clock.advance(ms);
    }
    expect([client.sendErrors, codes()]).toEqual([3, times(2, () => 'GWYH_CACHE_INVALIDATION_FAILED')]);
  });

  it('that is confirmed does not depend on its broadcast, and has 10 s by default', async () => {
    channel.broadcast.mockRejectedValue(new Error('closed'));
    node.requestAll = vi.fn<(...args) => unknown>(async () => []);
    for (const timeoutMs of [undefined, 50]) await client.invalidate(ALL, { confirm: true, timeoutMs });
    expect(node.requestAll.mock.calls.map(([, , { timeoutMs }]) => timeoutMs)).toEqual([10_000, 50]);
  });

  it('that the full queue refuses is replaced, with all others, by one clear after 100 ms', async () => {
    for (let round = 0; round < 2; round++) {
      channel.broadcast.mockClear();
      times(2, () => channel.broadcast.mockRejectedValueOnce(new GwyhQueueFullError()));
      const done = follow(Promise.all(['x', 'y'].map(name => client.invalidate(keyOf(name)))));
      await clock.run(99);
      expect(done.isDone).toBe(false);
      await clock.run(1);
      expect([done.isDone, sent().map(({ kind }) => kind)]).toEqual([true, ['key', 'key', 'all']]);
    }
    expect([client.sendErrors, codes()]).toEqual([0, ['GWYH_CACHE_INVALIDATION_QUEUE_FULL']]);
  });

  it('of an isolated node is repeated once after the join: the first 1,000, and none with a digest', () => {
    broadcast(keyOf('joined'));
    internals.joinState.isAlone = true;
    broadcast({ ...keyOf('fill'), digest: 'd' });
    times(1_001, i => broadcast(keyOf(String(i))));
    channel.broadcast.mockClear();
    raise('join', 'isolated');
    expect(sent()).toEqual([]);
    times(2, () => raise('join', 'joined'));
    expect(
      sent()
        .map(({ id }) => id)
        .join(),
    ).toBe(times(1_000, i => `/${i}`).join());
  });

  it.each([
    ['leaves afterwards', () => undefined, () => raise('leave', 'a')],
    ['goes silent', () => undefined, () => raise('departure', { id: 'a' })],
    ['has left before', () => raise('leave', 'a'), () => undefined],
  ])('of a parting member that %s is repeated once, a second later', (_, before, after) => {
    before();
    for (const each of [asParting(keyOf('x')), keyOf('y'), asParting(keyOf('z'))]) receive(each);
    after();
    cache.apply.mockClear();
    clock.advance(999);
    expect(cache.apply).not.toHaveBeenCalled();
    clock.advance(1);
    expect(cache.apply.mock.calls).toMatchObject([
      [{ id: '/x' }, 'a'],
      [{ id: '/z' }, 'a'],
    ]);
    raise('leave', 'a');
    clock.advance(1_000);
    expect(cache.apply).toHaveBeenCalledTimes(2);
  });

  it('of a parting member is not repeated while that member stays', () => {
    receive(asParting(ALL));
    clock.advance(5_000);
    expect(cache.apply).toHaveBeenCalledTimes(1);
  });
});

const writeIn = count => times(count, i => receive(keyOf('k', `other${i}`)));
const writeWhileEnding = () => [(internals.connectivity = { isEnding: () => true }), receive(ALL)];

describe('a cache', () => {
  it.each([
    ['nothing is amiss', false, {}, () => undefined],
    ['it is disabled', true, { enabled: false }, () => undefined],
    ['it is closed', true, {}, own => own.close()],
    ['its node is closed', true, {}, () => (node.isClosed = true)],
    ['its node is ending', true, {}, () => (internals.isEnding = true)],
    ['its node is alone', false, {}, () => (internals.joinState.isAlone = true)],
    ['it must not be alone, and is', true, { bypassWhenIsolated: true }, () => (internals.joinState.isAlone = true)],
    ['it must not be alone, and is not', false, { bypassWhenIsolated: true }, () => undefined],
  ])('is bypassed if %s: %s', (_, isBypassing, settings, act) => {
    const [own] = connect(settings);
    act(own);
    expect([own.isBypassing, own.canFill(), warnings]).toEqual([isBypassing, !isBypassing, []]);
  });

  it('stores nothing before its node has started, and says so', () => {
    node.isRunning = false;
    expect([client.canFill(), codes()]).toEqual([false, ['GWYH_CACHE_NODE_NOT_STARTED']]);
  });

  it('is flushed once for each freeze since it was created', () => {
    client.flushIfThawed();
    node.freezeCount++;
    times(2, () => client.flushIfThawed());
    expect(flushes(cache)).toEqual(['freeze']);
  });

  it('with bypassWhenIsolated is flushed when the node loses or finds its peers', () => {
    const [, own] = connect({ bypassWhenIsolated: true });
    for (const change of [
      ['isolated', 'joined'],
      ['alone', 'isolated'],
      ['joined', 'alone'],
    ])
      raise('join', ...change);
    expect([flushes(own), flushes(cache)]).toEqual([['isolation', 'isolation'], []]);
  });

  it('that is closed is emptied, counts once in the totals, and hears nothing more', () => {
    const [own, subscriber] = connect({ bypassWhenIsolated: true }, 'keyv');
    own.close();
    receive(keyOf('k'), 'keyv');
    raise('join', 'joined');
    raise('partition', 'Cause.');
    raise('departure', { id: 'a', isReplica: true });
    expect([subscriber.apply.mock.calls, flushes(subscriber), own.crashes.count]).toEqual([[[ALL]], [], undefined]);
    expect(logs.join()).not.toContain('Keyv');
    own.close();
    connect({}, 'keyv');
    expect(own.bus.totals.keyv.stats()).toEqual({ hits: 2 });
  });

  it.each([
    [{ enabled: false }, undefined],
    [{ crashTtlMs: Infinity }, undefined],
    [{ bypassWhenIsolated: true }, 0],
  ])('with %j logs no crash while it is alone', (settings, count) => {
    const [own] = connect(settings, 'keyv');
    internals.joinState.isAlone = true;
    raise('departure', { id: 'a', isReplica: true, name: 'A' });
    expect([own.crashes.count, logs]).toEqual([
      count,
      [expect.stringMatching(/^GwyhCache .* 30000 ms .*A has gone.*staleMs/)],
    ]);
  });

  it.each([
    ['has written in 16 other namespaces, twice', false, {}, () => times(2, () => writeIn(16))],
    ['has written in 17 other namespaces', true, {}, () => writeIn(17)],
    ['has written in its namespace, and then in another', true, {}, () => [receive(keyOf('k', 'shop')), writeIn(1)]],
    ['has cleared the other type of cache', false, {}, () => receive(ALL, 'keyv')],
    ['has never written', true, {}, () => {}],
    ['has written before announcing its end', false, { hasAnnouncedEnd: true }, () => receive(ALL)],
    ['has written after that', true, { hasAnnouncedEnd: true }, () => [writeWhileEnding(), raise('leave', 'a')]],
  ])('expires after the crash of another service that %s: %s', (_, expires, departure, act) => {
    act();
    raise('departure', { id: 'a', ...departure });
    expect(client.crashes.count === 0).toBe(expires);
  });

  it('is refused on an observer', () => {
    node.isObserver = true;
    expect(connect).toThrow('a cache on an observer');
  });
});

describe('a tool', () => {
  it('can have an invalidation applied and sent, if it is readable', async () => {
    const end = vi.fn<() => void>();
    await handlers.broadcast({ payload: encode('cache', ALL), end });
    await expect(handlers.broadcast({ payload: Uint8Array.of(9), end })).rejects.toThrow('Upgrade this instance');
    expect([cache.apply.mock.calls, sent(), end.mock.calls]).toMatchObject([[[ALL, 'self']], [ALL], [[]]]);
  });

  it.each([
    [keyOf('k', 'shop'), { kind: 'key', name: 'k', namespace: ['shop'] }],
    [
      { ...keyOf('k'), digest: 'd' },
      { kind: 'set', name: 'k', namespace: [] },
    ],
    [
      { kind: 'tag', id: '/t' },
      { kind: 'tag', name: 't', namespace: [] },
    ],
    [
      { kind: 'tag', id: '4:shop' },
      { kind: 'clear', namespace: ['shop'] },
    ],
    [
      { kind: 'tag', id: '4:shop!null' },
      { kind: 'nulls', namespace: ['shop'] },
    ],
    [ALL, { kind: 'clear', namespace: [] }],
  ])('sees %j as %j', (invalidation, expected) => {
    const seen = [];
    watchInvalidations(node, each => seen.push(each));
    receive(invalidation);
    channel.listener(Uint8Array.of(9), {});
    expect(seen).toEqual([
      { type: 'GwyhCache', ...expected },
      { kind: 'unreadable', namespace: [] },
    ]);
  });
});

async function list(keys, request = {}) {
  const pages = [];
  cache.keysWithTag = tag => (tag === 't' ? keys : []);
  const write = page => pages.push(JSON.parse(page)) < 2;
  const payload = encode('keyv', { kind: 'tag', id: 't' });
  await handlers.keys(
    Object.assign(request, { payload, write, drained: () => pages.push('drained'), end: () => pages.push('end') }),
  );
  return pages;
}

describe('a list of keys', () => {
  it('is sent in pages of 900 bytes, as fast as the caller takes them', async () => {
    const [half, large] = [447, 2_000].map(length => 'x'.repeat(length));
    expect(await list([half, half, 'a', large])).toEqual([[half, half], ['a'], 'drained', [large], 'drained', 'end']);
    expect(await list(['a'], { isCancelled: true })).toEqual(['end']);
  });

  it('is complete only for the members that end it without 2 s of silence', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const observers = {};
    node.members = () => ['slow', 'silent', 'failed'].map(id => ({ id }));
    node.requestStream = (_name, _query, observer, { member, signal }) => {
      observers[member] = observer;
      signal.addEventListener('abort', () => [observer.error(), delete observers[member]]);
    };
    const keys = new Set();
    const collecting = collectKeys(node, 't', keys);
    observers.failed.error();
    await vi.advanceTimersByTimeAsync(1_999);
    observers.slow.next(Buffer.from('["a","b"]'));
    await vi.advanceTimersByTimeAsync(1_999);
    observers.slow.complete();
    expect([[...(await collecting)], [...keys], vi.getTimerCount()]).toEqual([['slow'], ['a', 'b'], 0]);
  });

  it.each([
    [true, async () => [{}, { error: new GwyhNoHandlerError('keys') }]],
    [false, async () => [{}, { error: new Error() }]],
    [false, () => Promise.reject(new Error())],
  ])('shows whether all members were heard: %s (%#)', async (expected, requestAll) => {
    Object.assign(node, { requestAll });
    expect(await hearFromAll(node, 100)).toBe(true);
    node.members = () => [{}];
    expect(await hearFromAll(node, 100)).toBe(expected);
  });
});
