import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ALL, asParting, idOf, pathOf } from '../../../../lib/cache/base/invalidation.js';
import { decode, encode } from '../../../../lib/cache/bus/invalidation-codec.js';
import { collectKeys } from '../../../../lib/cache/bus/key-listing.js';
import { watchInvalidations } from '../../../../lib/cache/bus/watch.js';
import { GwyhCache, GwyhKeyvStore } from '../../../../lib/cache/index.js';
import { transportInternalsOf } from '../../../../lib/runtime/internal.js';
import { record } from '../../../support/nodes/node-cluster.js';
import { follow, partsOf, startLab, times } from '../cache-lab.js';

// The other instance belongs to another service, and has no cache: the tests send its invalidations themselves.
let cluster, clock, node, logs, warnings, cache, other, channel, heard;
beforeEach(async () => {
  ({ cluster, clock, node, logs, warnings } = await startLab(1, { maxSendQueueBytes: 65_536 }));
  other = await cluster.start({ service: 'mail' });
  cache = new GwyhCache(node);
  heard = [];
  channel = other.node.channel('gwyh.cache');
  channel.onBroadcast(payload => heard.push(decode(payload).invalidation));
  await cluster.converge();
});

const keyOf = (name, namespace) => ({ kind: 'key', id: idOf(namespace ? pathOf('', namespace) : '', name) });
const fill = (own = cache, key = 'k') => own.wrap(key, () => 'old');
const ask = (name, payload) =>
  cluster.outcome(other.node.request(name, payload, { namespace: 'gwyh.cache', member: node.id }));
const UNREADABLE = Uint8Array.of(9);

async function receive(invalidation, topic = 'cache') {
  void channel.broadcast(invalidation instanceof Uint8Array ? invalidation : encode(topic, invalidation));
  await clock.run(5);
}

describe('an invalidation', () => {
  it('reaches only the caches of its type, and is counted unless it is a request', async () => {
    const store = new GwyhKeyvStore(node);
    await store.set('k', 'old');
    const kept = [];
    for (const act of [() => cache.clear(), () => receive(ALL), () => ask('invalidate', encode('cache', ALL))]) {
      await fill();
      await act();
      kept.push(cache.has('k'));
    }
    expect([kept, await store.has('k')]).toEqual([[false, false, false], true]);
    expect(partsOf(cache).client.bus.status()[0]).toMatchObject({ invalidationsSent: 1, invalidationsReceived: 1 });
  });

  it('that is not sent is logged once in 30 s', async () => {
    await cluster.outcome(node.close());
    for (const ms of [29_999, 1, 0]) {
      await expect(cache.clear()).rejects.toThrow('closed');
      clock.advance(ms);
    }
    expect(warnings).toEqual(times(2, () => expect.stringContaining('GWYH_CACHE_INVALIDATION_FAILED')));
  });

  it('that the full queue refuses is replaced, with all others, by one clear after 100 ms', async () => {
    const filler = encode('keyv', keyOf('x'.repeat(250)));
    const own = node.channel('gwyh.cache', { ordered: false });
    for (const clears of [1, 2]) {
      const refused = node.metrics().broadcastsRefused;
      while (node.metrics().broadcastsRefused === refused) own.broadcast(filler).catch(() => {});
      const done = follow(Promise.all(['x', 'y'].map(name => cache.invalidate(name.repeat(250)))));
      await clock.run(99);
      expect(done.isDone).toBe(false);
      await clock.run(100);
      expect([done, heard.filter(({ kind }) => kind === 'all').length]).toMatchObject([{ isDone: true }, clears]);
    }
    expect(cache.stats().sendErrors).toBe(0);
  });

  it('of an isolated node is repeated once after the join: the first 1,000, and none with a digest', async () => {
    await cache.invalidate('joined');
    cluster.isolate(node);
    await cluster.until(() => !node.isReady);
    await new GwyhKeyvStore(node).set('fill', 'value');
    times(1_001, i => void cache.invalidate(String(i)));
    await clock.run(0);
    const broadcast = vi.spyOn(partsOf(cache).client.bus.channel, 'broadcast');
    clock.heal();
    await cluster.until(() => cluster.isWhole);
    const repeated = broadcast.mock.calls.map(([payload]) => decode(payload).invalidation.id);
    expect(repeated.join()).toBe(times(1_000, i => `/${i}`).join());
  });

  it.each([
    ['leaves', true, () => other.close()],
    ['crashes', true, () => other.crash()],
    ['stays', false, () => undefined],
  ])('of a parting member that %s is repeated: %s', async (_, isRepeated, act) => {
    const own = new GwyhCache(node, { crashTtlMs: Infinity, commitLagMs: 0 });
    for (const each of [asParting(keyOf('x')), keyOf('y'), asParting(keyOf('z'))]) await receive(each);
    act();
    await clock.run(900);
    for (const key of 'xyz') await fill(own, key);
    await cluster.pass(30_000, 1_000);
    expect([...'xyz'].map(key => own.has(key))).toEqual([!isRepeated, true, !isRepeated]);
  });
});

async function writeIn(count) {
  for (let i = 0; i < count; i++) await receive(keyOf('k', `other${i}`));
}

async function crash() {
  other.crash();
  await cluster.pass(30_000, 1_000);
}

describe('a cache', () => {
  it.each([
    ['nothing is amiss', true, {}, () => undefined],
    ['it is disabled', false, { enabled: false }, () => undefined],
    ['it is closed', false, {}, own => own.close()],
    ['its node is ending', false, {}, () => transportInternalsOf(node).shutdown.announceEnd()],
    ['its node is alone', true, {}, crash],
    ['it must not be alone, and is not', true, { bypassWhenIsolated: true }, () => undefined],
  ])('stores values if %s: %s', async (_, isStored, options, act) => {
    const own = new GwyhCache(node, options);
    await act(own);
    await fill(own);
    expect(own.has('k')).toBe(isStored);
  });

  it('with bypassWhenIsolated is flushed when the node loses its peers, and when it finds one', async () => {
    const own = new GwyhCache(node, { bypassWhenIsolated: true });
    await crash();
    expect(own.stats().flushes).toBe(1);
    await cluster.add(1);
    expect(own.stats().flushes).toBe(2);
  });

  it('that is closed is emptied, counts once in the totals, and hears nothing more', async () => {
    await fill();
    const own = new GwyhCache(node, { bypassWhenIsolated: true, partitionTtlMs: 500 });
    await fill(own);
    times(2, () => own.close());
    await crash();
    expect(own.stats()).toMatchObject({ entries: 0, flushes: 0 });
    expect([own.stats().crashExpiries, warnings.join()]).toEqual([undefined, expect.not.stringContaining('CACHE')]);
    expect(partsOf(cache).client.bus.status()).toMatchObject([{ loads: 2 }]);
  });

  it.each([
    [{}, 0, 1],
    [{ enabled: false }, undefined, 0],
    [{ crashTtlMs: Infinity }, undefined, 0],
    [{ bypassWhenIsolated: true }, 0, 0],
  ])(
    'with %j counts %s expiries after the crash of its last peer, and logs %i lines',
    async (options, count, lines) => {
      cache.close();
      const own = new GwyhCache(node, options);
      await crash();
      expect(own.stats().crashExpiries).toBe(count);
      expect(logs.filter(line => /GwyhCache .* 30000 ms .* has crashed/.test(line))).toHaveLength(lines);
    },
  );

  it.each([
    ['has written in 16 other namespaces, twice', false, () => writeIn(16).then(() => writeIn(16))],
    ['has written in 17 other namespaces', true, () => writeIn(17)],
    ['has written in its namespace, and then in another', true, () => receive(keyOf('k')).then(() => writeIn(1))],
    ['has cleared the other type of cache', false, () => receive(ALL, 'keyv')],
    [
      'has written before announcing its end',
      false,
      () => receive(ALL).then(() => (transportInternalsOf(other.node).shutdown.announceEnd(), clock.run(1_000))),
    ],
  ])('expires after the crash of another service that %s: %s', async (_, expires, act) => {
    await act();
    await crash();
    expect(cache.stats().crashExpiries === 0).toBe(expires);
  });
});

describe('a tool', () => {
  it('can have an invalidation applied and sent, if it is readable', async () => {
    await fill();
    await ask('broadcast', encode('cache', ALL));
    expect(await ask('broadcast', UNREADABLE)).toBeInstanceOf(Error);
    expect([cache.has('k'), heard]).toMatchObject([false, [ALL]]);
  });

  it('sees invalidations in the words of the application', async () => {
    const seen = [];
    const [tool] = await cluster.add(1, each => watchInvalidations(each, invalidation => seen.push(invalidation)));
    const rows = [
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
      [UNREADABLE, { type: undefined, kind: 'unreadable', namespace: [] }],
    ];
    for (const [invalidation] of rows) await receive(invalidation);
    await cluster.outcome(tool.close());
    expect(seen).toEqual(rows.map(([, expected]) => ({ type: 'GwyhCache', ...expected })));
  });
});

describe('a list of keys', () => {
  it('is sent in pages of 900 bytes', async () => {
    const keys = ['x'.repeat(447), 'y'.repeat(447), 'a', 'z'.repeat(2_000)];
    const store = new GwyhKeyvStore(node);
    for (const key of keys) await store.set(key, 1);
    const query = encode('keyv', { kind: 'tag', id: pathOf('', '') });
    const { replies, ends } = record(other.node, 'keys', query, { namespace: 'gwyh.cache', member: node.id });
    await clock.run(100);
    expect([replies.map(page => JSON.parse(page)), ends]).toEqual([
      [keys.slice(0, 2), [keys[2]], [keys[3]]],
      ['complete'],
    ]);
  });

  it('is complete for a slow member that is never silent for 2 s', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const [slow] = await cluster.add(1);
    const store = new GwyhKeyvStore(slow);
    for (let i = 0; i < 200; i++) await store.set(String(i).padEnd(800), 1);
    clock.conditions = () => ({ latencyMs: 20 });
    const collecting = follow(collectKeys(node, pathOf('', ''), [slow.id]));
    let pauses = 0;
    for (; !collecting.isDone; pauses++) {
      await clock.run(pauses === 0 ? 150 : 50);
      vi.advanceTimersByTime(1_999);
    }
    expect([pauses > 1, collecting.value.size, vi.getTimerCount()]).toEqual([true, 200, 0]);
  });
});
