import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Fetch } from '../../../../lib/cache/distribution/fetch.js';
import { decodePacket } from '../../../../lib/cache/distribution/messages.js';
import { GwyhCache } from '../../../../lib/cache/index.js';
import { KEYS, startFleet } from '../../../support/nodes/cache-fleet.js';
import { scriptNode } from '../scripted-node.js';

const HEADER = { own: [['own'], 0, 0, 0], inherited: [[['inner'], -30, 0, 0]], loadedMs: 0, freshUntilMs: 900 };
const VALUE = { type: 'value', age: { nodeMs: 40, processMs: 40 }, header: HEADER };
const [PENDING, GRANTED] = [{ type: 'pending' }, { type: 'granted', lease: 7 }];
const SINCE = { sequence: 3 };

const inner = tag => ({ tags: [tag], startedAt: 0, handlerStartedAt: 0, sourceLagMs: 0 });
const tagsOf = count => Array.from({ length: count }, (_, i) => `t${i}`);

describe('a miss', () => {
  let clock, parts, client, answers, asked, told, reasons;
  beforeEach(() => {
    const scripted = scriptNode();
    ({ clock } = scripted);
    clock.advance(1_000);
    [asked, told, reasons] = [[], [], []];
    /** Each answer takes 50 ms. The last one is repeated. */
    const ask = async (_home, { maxAgeMs }) => {
      asked.push(maxAgeMs);
      clock.advance(50);
      const message = answers.length > 1 ? answers.shift() : answers[0];
      return message && { message };
    };
    client = { freshness: { isBehind: false }, whenInputHandled() {}, flushIfThawed: vi.fn<() => void>() };
    parts = {
      cache: { node: scripted.node, client },
      homes: { ask, askInRace: ask, tell: (_home, payload) => told.push(decodePacket(payload).message) },
      codec: { decode: () => 'value', encode: () => ({ body: Buffer.from('v'), fingerprint: 'f' }) },
      maxOfferBytes: 1_000,
      validity: { earliestStart: (_tags, miss) => miss.nodeAt - 500, judge: () => ({ expiresAt: 9 }) },
      unshared: { record: (reason, _key, obstacle) => reasons.push(obstacle ? `${reason}: ${obstacle}` : reason) },
      localIds: new Map(),
    };
  });

  async function miss(list, loadTimeoutMs = Infinity) {
    answers = [...list];
    const fetch = new Fetch(
      parts,
      { id: '/k', tags: [], settings: { loadTimeoutMs, ttlMs: 1e6, sourceLagMs: 0 } },
      'home',
    );
    return { fetch, outcome: await fetch.run(SINCE) };
  }
  const refuse = () => (parts.validity.judge = () => undefined);

  it('gets a value that is as old as its oldest load', async () => {
    const start = clock.now();
    const { outcome } = await miss([PENDING, VALUE]);
    const since = { sequence: 3, at: start + 50 - 40 - 30 };
    expect(outcome).toMatchObject({ value: 'value', tags: ['own', 'inner'], ownTagCount: 1, expiresAt: 9, since });
    expect([asked, reasons, client.flushIfThawed.mock.calls.length]).toEqual([[500, 550], [], 1]);
  });

  it.each([
    ['the home is silent', 'home', [500], [undefined], () => undefined],
    ['the home declines', 'not-stored', [500], [{ type: 'declined' }], () => undefined],
    ['it refuses a value, and one from after the miss', 'too-old', [500, 50], [VALUE], refuse],
    ['the cache is behind', 'too-old', [], [VALUE], () => (client.freshness.isBehind = true)],
    [
      'the answer shows a gap',
      'too-old',
      [500],
      [VALUE],
      () => (client.whenInputHandled = () => (client.freshness.isBehind = true)),
    ],
    [
      'it cannot read the value',
      expect.stringMatching(/^class: .*deploy/),
      [500],
      [VALUE],
      () => (parts.codec.decode = () => undefined),
    ],
  ])('loads for itself if %s', async (_, reason, ages, list, act) => {
    act();
    const { fetch, outcome } = await miss(list, 1_000);
    expect([outcome, fetch.isRacing]).toEqual([undefined, false]);
    fetch.offer('own');
    fetch.release();
    expect([reasons, asked, told, parts.localIds.size]).toEqual([[reason], ages, [], 0]);
  });

  it.each([
    [Infinity, [PENDING], 100, false],
    [1_000, [PENDING], 10, true],
    [100, [undefined], 1, true],
  ])('with a timeout of %d ms waits for half of it, and at most 5 s', async (timeoutMs, list, questions, isRacing) => {
    const { fetch } = await miss(list, timeoutMs);
    expect([reasons, asked.length, fetch.isRacing]).toEqual([['slow-load'], questions, isRacing]);
  });

  it.each([
    ['a value comes', 'value', 2, [PENDING, VALUE], () => undefined],
    ['the value is refused', undefined, 1, [VALUE], refuse],
    ['the home declines', undefined, 1, [{ type: 'declined' }], () => undefined],
    ['its own load has ended', undefined, 1, [VALUE], fetch => fetch.release()],
    ['its own load has ended without news', undefined, 1, [PENDING], fetch => fetch.release()],
    ['a minute has passed since the miss', undefined, 1_199, [PENDING], () => undefined],
  ])('races until %s', async (_, value, questions, list, act) => {
    const { fetch } = await miss([PENDING], 100);
    answers = [...list];
    const racing = fetch.race(SINCE);
    act(fetch);
    const outcome = await racing;
    expect([outcome && outcome.value, typeof outcome, asked.length - 1]).toEqual([
      value,
      value ? 'object' : 'undefined',
      questions,
    ]);
  });

  function offer(fetch, tags = [], oldestAt = Infinity) {
    fetch.offer('own', { tags, ownTagCount: 0, bases: [{}, ...tags.map(inner)] }, { oldestAt });
    fetch.release();
    clock.advance(1_000);
  }

  describe('with a lease', () => {
    it.each([
      [2, 2],
      [60, 1],
    ])('offers its value once, and %i inner loads with %i ages', async (count, ages) => {
      offer((await miss([GRANTED])).fetch, tagsOf(count), 0);
      expect(told).toMatchObject([{ type: 'offer', lease: 7, header: { fingerprint: 'f' } }]);
      expect([told[0].header.inherited.length, reasons]).toEqual([ages, []]);
    });

    it.each([
      ['not-stored', fetch => fetch.release()],
      ['size', fetch => offer(fetch, tagsOf(300))],
      ['too-old', fetch => [refuse(), offer(fetch, [], 0)]],
      ['class: Odd.', fetch => [(parts.codec.encode = () => ({ reason: 'class', obstacle: 'Odd.' })), offer(fetch)]],
    ])('releases it for the reason %s, and asks for that key again only after a load to share', async (reason, act) => {
      const { fetch } = await miss([GRANTED]);
      act(fetch);
      fetch.release();
      expect([told, reasons]).toEqual([[{ type: 'release', id: '/k', lease: 7 }], [reason]]);
      parts.codec.encode = () => ({ body: Buffer.from('v') });
      offer((await miss([GRANTED])).fetch);
      expect([asked.length, told.length, parts.localIds.size]).toEqual([1, 1, 0]);
    });
  });
});

it('a second cache of a node shares nothing', async () => {
  const { cluster, unsharedOf } = await startFleet({}, [{}, {}]);
  const [node] = cluster.nodes;
  const second = new GwyhCache(node, { distribute: true });
  onTestFinished(() => second.close());
  await cluster.outcome(second.wrap(KEYS[0], () => 1));
  expect(await unsharedOf(node)).toEqual({ 'second-cache': 1 });
});

it('a replica that has been alone in its zone for a minute says so', async () => {
  const { cluster, caches, unsharedOf } = await startFleet({}, [{ zone: 'eu' }, { zone: 'us' }]);
  for (const key of KEYS.slice(0, 2)) {
    await cluster.outcome(caches[0].wrap(key, () => 1));
    cluster.network.advance(60_000);
  }
  expect(await unsharedOf(cluster.nodes[0])).toEqual({ zone: 1 });
  expect(cluster.warnings).toEqual([expect.stringContaining('no other replica is in the zone "eu"')]);
});
