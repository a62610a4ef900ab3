import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Homes } from '../../../../lib/cache/distribution/homes.js';
import { decodePacket, encodePacket } from '../../../../lib/cache/base/packet.js';
import { OwnLease } from '../../../../lib/cache/distribution/own-lease.js';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { partsOf, startLab, times } from '../cache-lab.js';

// The first node is the home. The tests send the requests of the other three themselves.
let cluster, clock, node, suspend, a, b, c, cache, name;
beforeEach(async () => {
  ({ cluster, clock, node, suspend } = await startLab(4));
  [, a, b, c] = cluster.nodes;
  cache = new GwyhCache(node, { distribute: true, maxBytes: 1_000 });
  name = partsOf(cache).distribution.requestName;
  await clock.run(100);
});

const types = (...lists) => lists.map(answers => answers.map(({ type }) => type).join());
const answerAt = ms => [
  { type: 'value', body: 'v', age: { nodeMs: expect.closeTo(1.001 * ms), processMs: expect.closeTo(1.001 * ms) } },
];

/** Sends a message to the home. Returns a list that gets the answer. */
async function send(from, message, body = '') {
  const answers = [];
  const payload = encodePacket({ id: '/k', ...message }, Buffer.from(body));
  void from.request(name, payload, { namespace: 'gwyh.cache', member: node.id }).then(reply => {
    if (message.type !== 'fetch') return;
    const packet = decodePacket(reply.payload);
    answers.push({ ...packet.message, body: Buffer.from(packet.body).toString() });
  });
  await clock.run(0);
  return answers;
}

const ask = (from, more) => send(from, { type: 'fetch', maxAgeMs: Infinity, ...more });

const HEADER = { own: [['/tag'], 0, 0, 0], freshUntilMs: 900, trustedUntilMs: 900, recheckMs: 900 };

const takeLease = async (from = a, more = {}) => (await ask(from, more))[0].lease;
const offer = (lease, body = 'v', more = {}) => send(a, { type: 'offer', lease, header: { ...HEADER, ...more } }, body);

describe('a home', () => {
  it('gives the offered value to those that wait, and to later readers, with its age', async () => {
    const lease = await takeLease();
    await clock.run(10);
    const waiting = await ask(b);
    await clock.run(20);
    await offer(lease);
    await clock.run(70);
    expect([waiting, await ask(c)]).toMatchObject([answerAt(10), answerAt(100)]);
  });

  it.each(['freshUntilMs', 'trustedUntilMs', 'recheckMs'])('holds a value until its %s', async deadline => {
    await offer(await takeLease(), 'v', { [deadline]: 100 });
    await clock.run(99);
    const early = await ask(b);
    await clock.run(1);
    expect(types(early, await ask(b))).toEqual(['value', 'granted']);
  });

  it.each([
    ['the value is too large', 'v'.repeat(1_000), () => undefined],
    ['its key is invalidated', 'v', () => cache.invalidate('k')],
    ['its tag is invalidated', 'v', () => cache.invalidateTag('tag')],
    ['the host was suspended', 'v', () => suspend()],
  ])('grants a new lease if %s', async (_, body, act) => {
    await offer(await takeLease(), body);
    await act();
    expect(types(await ask(b))).toEqual(['granted']);
  });

  it('drops a value that is too old for a reader', async () => {
    await offer(await takeLease());
    await clock.run(100);
    const answers = [await ask(b, { maxAgeMs: 101 }), await ask(b, { maxAgeMs: 100 }), await ask(c)];
    expect(types(...answers)).toEqual(['value', 'granted', '']);
  });

  it.each([
    [false, 50],
    [true, 250],
  ])('tells a reader that races (%s) after %i ms that the load goes on', async (isRacing, ms) => {
    await takeLease();
    const waiting = await ask(b, { isRacing });
    await clock.run(ms - 1);
    expect(waiting).toEqual([]);
    await clock.run(1);
    expect(types(waiting)).toEqual(['pending']);
  });

  it('declines those that wait when the lease is released, and grants no lease in a race', async () => {
    const lease = await takeLease();
    const waiting = await ask(b);
    await send(a, { type: 'release', lease: lease + 1 });
    expect(waiting).toEqual([]);
    for (let i = 0; i < 2; i++) await send(a, { type: 'release', lease });
    expect(types(waiting, await ask(b, { isRacing: true }), await ask(b))).toEqual(['declined', 'declined', 'granted']);
  });

  it.each([
    [[499], ''],
    [[500], 'granted'],
    [[400, 'renew', 499], ''],
    [['renew', 500], 'granted'],
    [['flush'], 'granted'],
  ])('answers the next reader of a lease after %j with "%s"', async (steps, type) => {
    const lease = await takeLease();
    for (const step of steps) {
      if (step === 'renew') await send(a, { type: 'renew', lease });
      else if (step === 'flush') suspend();
      else await clock.run(step);
    }
    expect(types(await ask(b))).toEqual([type]);
  });

  it.each([
    ['its holder', () => takeLease(a)],
    ['a reader for whom it is too old', () => takeLease(c, { maxAgeMs: 0 })],
  ])('replaces a lease for %s, and keeps those that wait', async (_, takeAnother) => {
    const first = await takeLease();
    const waiting = await ask(b);
    const second = await takeAnother();
    await offer(first, 'old');
    await offer(second, 'new');
    expect(waiting).toMatchObject([{ body: 'new' }]);
  });

  it.each([
    [501, 'slow'],
    [500, 'new'],
  ])('passes on the value of an expired lease only if that is still fresh: for %i ms', async (freshUntilMs, body) => {
    const first = await takeLease();
    await clock.run(500);
    const second = await takeLease(b);
    const waiting = await ask(c);
    await offer(first, 'slow', { freshUntilMs });
    await offer(second, 'new');
    expect(waiting).toMatchObject([{ body }]);
  });
});

describe('a reader', () => {
  const QUESTION = { type: 'fetch', id: '/k', maxAgeMs: 0 };
  let homes, request;
  beforeEach(() => {
    homes = new Homes(a, name);
    request = vi.spyOn(a, 'request');
  });
  const askHome = (leftMs = 5_000, home = node) => homes.ask(home.id, QUESTION, clock.now() + leftMs);
  const askInRace = () => homes.ask(node.id, { ...QUESTION, isRacing: true });

  it('avoids a home for 5 s if that had its full 100 ms to answer', async () => {
    cluster.instances[0].stall();
    for (const leftMs of [-5, 98.5, 5_000]) await clock.until(askHome(leftMs));
    cluster.instances[0].resume();
    clock.advance(4_999);
    const skipped = [askHome(), askInRace(), askHome(7, b)];
    clock.advance(1);
    await clock.until(Promise.all([...skipped, askInRace()]));
    expect(request.mock.calls.map(([, , { timeoutMs }]) => timeoutMs)).toEqual([1, 99, 100, 7, 1_000]);
  });

  it('has up to 256 open questions, and as many in races', async () => {
    for (let round = 0; round < 2; round++) {
      const answers = await clock.until(Promise.all([...times(257, askInRace), ...times(257, () => askHome())]));
      expect(answers.flatMap((answer, i) => (answer ? [] : i))).toEqual([256, 513]);
      expect(types([answers[0].message, answers[257].message])).toEqual(['declined,granted']);
    }
  });

  it.each([
    ['goes on', 25, () => undefined],
    ['ends', 2, lease => lease.end()],
    ['goes on, and the node closes', 3, () => void a.close()],
  ])('renews its lease every 200 ms for up to 5 s: if the load %s, %i times', async (_, count, act) => {
    const lease = new OwnLease(a, homes, node.id, { id: '/k', lease: 1 });
    await clock.run(400);
    act(lease);
    await cluster.pass(10_000, 200);
    expect(request.mock.calls.filter(([, payload]) => Buffer.from(payload).includes('renew'))).toHaveLength(count);
  });
});

describe('replicas', () => {
  it('count as apart after a minute in which each miss has found them only in other zones', async () => {
    const join = async zone => (await cluster.add([{ zone }], each => new GwyhCache(each, { distribute: true })))[0];
    const [far] = await cluster.add([{ zone: 'us' }]);
    const lone = new GwyhCache(far, { distribute: true });
    const { unshared } = partsOf(lone).client.bus.totals.cache;
    /** Whether the miss counts as one without a replica in its zone. */
    function missAfter(ms) {
      clock.advance(ms);
      const before = unshared.zone;
      void lone.wrap(`k:${loads++}`, () => 1);
      return unshared.zone !== before;
    }
    let loads = 0;
    expect([0, 59_999, 1].map(missAfter)).toEqual([false, false, true]);
    const near = await join('us');
    expect(missAfter(0)).toBe(false);
    await cluster.outcome(near.close());
    expect(missAfter(1_000)).toBe(false);
    cache.close();
    expect(missAfter(60_000)).toBe(false);
  });

  it('share only with the same namespace and the same choice of zones', () => {
    const caches = [{}, { namespace: 'a' }, { distributeAcrossZones: true }].map(each => new GwyhCache(a, each));
    const all = caches.map(each => partsOf(each).distribute());
    expect(all.map(({ requestName }) => requestName === name)).toEqual([true, false, false]);
    const log = vi.spyOn(cluster.instances[2].logger, 'log');
    partsOf(new GwyhCache(b, { distributeAcrossZones: true })).distribute();
    expect(log.mock.lastCall[0]).toMatch(/"shop" in all zones\.$/);
  });
});
