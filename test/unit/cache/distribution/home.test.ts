import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Home } from '../../../../lib/cache/distribution/home.js';
import { Homes } from '../../../../lib/cache/distribution/homes.js';
import { decodePacket, encodePacket } from '../../../../lib/cache/distribution/messages.js';
import { OwnLease } from '../../../../lib/cache/distribution/own-lease.js';
import { Replicas } from '../../../../lib/cache/distribution/replicas.js';
import { keyTag } from '../../../../lib/cache/entries/dependencies.js';
import { scriptNode, times } from '../scripted-node.js';

let node, clock, internals, logger, warnings;
beforeEach(() => {
  ({ node, clock, internals, logger, warnings } = scriptNode({ zone: 'eu', instance: { service: 'shop' } }));
  performance.now = () => 5_000 + clock.now();
  onTestFinished(() => void delete performance.now);
});

const types = (...lists) => lists.map(answers => answers.map(({ type }) => type).join());
const answerAt = ms => [
  { type: 'value', body: 'v', age: { nodeMs: expect.closeTo(1.001 * ms), processMs: expect.closeTo(1.001 * ms) } },
];

describe('a home', () => {
  const HEADER = { own: [['tag'], 0, 0, 0], freshUntilMs: 900, trustedUntilMs: 800, recheckMs: 700 };
  let home, entries, client;
  beforeEach(() => {
    entries = { settings: { maxEntries: 100 }, table: new Map(), isFresh: () => true };
    client = { flushIfThawed: vi.fn<() => void>() };
    home = new Home(node, client, entries);
  });

  /** Returns the list of the answers. */
  function send(from, message, body = '') {
    const answers = [];
    const end = payload =>
      answers.push(
        payload && { ...decodePacket(payload).message, body: Buffer.from(decodePacket(payload).body).toString() },
      );
    home.serve({ from: { id: from }, payload: encodePacket({ id: '/k', ...message }, Buffer.from(body)), end });
    return answers;
  }
  const ask = (from, more) => send(from, { type: 'fetch', maxAgeMs: Infinity, ...more });
  const offer = (lease, body = 'v') => send('a', { type: 'offer', lease, header: HEADER }, body);

  it('gives the offered value to those that wait, and to later readers, with its age', () => {
    const [{ lease }] = ask('a');
    clock.advance(10);
    const waiting = ask('b');
    clock.advance(20);
    expect(offer(lease)).toEqual([undefined]);
    clock.advance(70);
    expect([waiting, ask('c')]).toMatchObject([answerAt(10), answerAt(100)]);
    expect(client.flushIfThawed).toHaveBeenCalledTimes(4);
  });

  it('holds a value under its own tags and times', () => {
    clock.advance(30);
    const at = clock.now();
    offer(ask('a')[0].lease);
    const [entry] = entries.table.values();
    const deadlines = { freshUntil: at + 5_900, trustedUntil: at + 800, recheckAt: at + 5_700 };
    expect([entry, entry.bytes > 1]).toMatchObject([{ tags: [keyTag('/k'), 'tag'], ...deadlines }, true]);
  });

  it.each([
    ['is too large', () => (entries.settings.maxBytes = 10)],
    ['has expired', () => (entries.isFresh = () => false)],
  ])('grants a new lease if the value %s', (_, act) => {
    act();
    offer(ask('a')[0].lease);
    expect(types(ask('b'))).toEqual(['granted']);
  });

  it('drops a value that is too old for a reader', () => {
    offer(ask('a')[0].lease);
    clock.advance(100);
    expect(types(ask('b', { maxAgeMs: 101 }), ask('b', { maxAgeMs: 100 }), ask('c'))).toEqual(['value', 'granted', '']);
  });

  it.each([
    [false, 50],
    [true, 250],
  ])('tells a reader that races (%s) after %i ms that the load goes on, and nothing more', (isRacing, ms) => {
    const [{ lease }] = ask('a');
    const waiting = ask('b', { isRacing });
    clock.advance(ms - 1);
    expect(waiting).toEqual([]);
    clock.advance(1);
    offer(lease);
    expect(types(waiting)).toEqual(['pending']);
  });

  it('declines those that wait when the lease is released, and grants no lease in a race', () => {
    const [{ lease }] = ask('a');
    const waiting = ask('b');
    send('a', { type: 'release', lease: lease + 1 });
    expect(waiting).toEqual([]);
    times(2, () => send('a', { type: 'release', lease }));
    expect(types(waiting, ask('b', { isRacing: true }), ask('b'))).toEqual(['declined', 'declined', 'granted']);
  });

  it.each([
    ['499 ms pass', '', () => clock.advance(499)],
    ['500 ms pass', 'granted', () => clock.advance(500)],
    ['it is renewed', '', lease => [clock.advance(400), send('a', { type: 'renew', lease }), clock.advance(499)]],
    ['its renewal expires', 'granted', lease => [send('a', { type: 'renew', lease }), clock.advance(500)]],
    ['the cache is flushed', 'granted', () => home.dropLeases()],
  ])('answers the next reader of a lease, if %s, with "%s"', (_, type, act) => {
    act(ask('a')[0].lease);
    expect(types(ask('b'))).toEqual([type]);
  });

  it.each([
    ['its holder', 'a', Infinity],
    ['a reader for whom it is too old', 'c', 0],
  ])('replaces a lease for %s, and keeps those that wait', (_, from, maxAgeMs) => {
    const [first] = ask('a');
    const waiting = ask('b');
    const [second] = ask(from, { maxAgeMs });
    offer(first.lease, 'old');
    offer(second.lease, 'new');
    expect(waiting).toMatchObject([{ body: 'new' }]);
  });

  it.each([
    [true, 'slow'],
    [false, 'new'],
  ])('passes on the value of an expired lease only if that is still fresh: %s', (isFresh, body) => {
    const [first] = ask('a');
    clock.advance(500);
    const [second] = ask('b');
    const waiting = ask('c');
    entries.isFresh = () => isFresh;
    offer(first.lease, 'slow');
    offer(second.lease, 'new');
    expect(waiting).toMatchObject([{ body }]);
  });
});

describe('a reader', () => {
  let homes, timeouts;
  beforeEach(() => {
    homes = new Homes(node, 'fetch');
    timeouts = [];
    node.request = (_name, _payload, { timeoutMs }) => [timeouts.push(timeoutMs), Promise.reject(new Error())][1];
  });
  const ask = (leftMs = 5_000, home = 'a') => homes.ask(home, {}, clock.now() + leftMs);

  it('avoids a home for 5 s if that had its full 100 ms to answer', async () => {
    for (const leftMs of [-5, 98.5, 5_000]) await ask(leftMs);
    clock.advance(4_999);
    await Promise.all([ask(), homes.askInRace('a', {}), ask(7, 'b')]);
    clock.advance(1);
    expect([await homes.askInRace('a', {}), timeouts]).toEqual([undefined, [1, 99, 100, 7, 1_000]]);
  });

  it('has up to 256 open questions, and as many in races', async () => {
    node.request = vi.fn<(...args) => unknown>(async () => ({ payload: encodePacket({ type: 'pending' }) }));
    for (let round = 0; round < 2; round++) {
      const answers = await Promise.all([...times(257, () => homes.askInRace('a', {})), ...times(257, () => ask())]);
      expect(answers.flatMap((answer, i) => (answer ? [] : i))).toEqual([256, 513]);
    }
    expect(decodePacket(node.request.mock.calls[0][1]).message).toEqual({ isRacing: true });
  });

  it.each([
    ['goes on', 25, () => undefined],
    ['ends', 2, lease => lease.end()],
    ['goes on, and the node closes', 3, () => (node.isClosed = true)],
  ])('renews its lease every 200 ms for up to 5 s: if the load %s, %i times', (_, count, act) => {
    const told = [];
    const tell = (_home, payload) => told.push(decodePacket(payload).message.type);
    const lease = new OwnLease(node, { tell }, 'a', { id: '/k', lease: 1 });
    clock.advance(400);
    act(lease);
    clock.advance(10_000);
    expect(told.filter(type => type === 'renew')).toHaveLength(count);
  });
});

describe('replicas', () => {
  it('count as apart after a minute in which each miss has found them only in other zones', () => {
    const replicas = new Replicas(node, { logger });
    function missAfter(ms, zone) {
      clock.advance(ms);
      internals.findReplicaByKey = (_namespace, _name, _id, zones) =>
        zone && zones?.includes(zone) !== false ? 'a' : undefined;
      replicas.findHome('/k');
      return replicas.areInOtherZones;
    }
    const steps = [[0, 'us'], [59_999, 'us'], [1, 'us'], [0, 'eu'], [60_000, 'us'], [60_000]];
    expect(steps.map(step => missAfter(...step))).toEqual([false, false, true, false, false, false]);
    times(2, () => replicas.warnOfZonesOnce());
    expect(warnings).toEqual([expect.stringMatching(/NOT_DISTRIBUTED .*"eu" \(reason: zone\).*distributeAcrossZones/)]);
  });

  it('share only with the same namespace and the same choice of zones', () => {
    const all = [{}, {}, { namespace: 'a' }, { distributeAcrossZones: true }].map(each => new Replicas(node, each));
    expect(new Set(all.map(({ requestName }) => requestName)).size).toBe(3);
    expect(all[3].describe()).toMatch(/"shop" in all zones\.$/);
  });
});
