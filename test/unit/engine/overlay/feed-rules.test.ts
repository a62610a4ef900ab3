import { describe, expect, it } from 'vitest';
import { Candidates } from '../../../../lib/engine/overlay/candidates.js';
import { Exploration, REMEASURE_MS } from '../../../../lib/engine/overlay/exploration.js';
import { leastUseful, REVIEW_MS } from '../../../../lib/engine/overlay/feed-review.js';
import { AVOID_MS } from '../../../../lib/engine/overlay/feeds.js';
import { READY_TIMEOUT_MS, Readiness } from '../../../../lib/engine/overlay/readiness.js';
import { rendezvousScore } from '../../../../lib/engine/overlay/rendezvous.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { Seeds } from '../../../../lib/engine/membership/seeds.js';
import { EngineLab, endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { silence } from '../broadcast/gossip-lab.js';
import { FeedsLab } from './feeds-lab.js';

let lab;

const range = count => Array.from({ length: count }, (_, i) => i + 1);
const peerOf = number => lab.peers.get(idOf(number));
const memberOf = number => lab.table.get(idOf(number));

function measure(number, roundTripMs, now) {
  peerOf(number).roundTrip.sample(roundTripMs, now);
  lab.feeds.measured(peerOf(number), now);
}

/** All members are peers, and the chosen feeds are active by 100 ms. The ring predecessor has the highest number. */
function start(count, options = { strategy: 'uniform' }, roundTripOf = undefined) {
  lab = new FeedsLab(options);
  lab.know(0, ...range(count));
  for (const number of range(count)) {
    lab.meet(number, { isSubscriber: number === count });
    if (roundTripOf !== undefined) measure(number, roundTripOf(number), 0);
  }
  lab.settle(100);
  return lab.feedNumbers();
}

describe('a member that cannot be a feed', () => {
  it('is dropped from the ring and from the slots while it is avoided, and returns at once when it is reached', () => {
    const feeds = start(12);
    const avoided = [feeds[0], 12];
    for (const number of avoided) lab.feeds.avoid(idOf(number), 100);
    lab.feeds.peersChanged(100);
    lab.advanceTo(100);
    expect(lab.feedNumbers()).toEqual(feeds.slice(1, -1));
    lab.settle(200);
    expect(lab.feedNumbers().filter(number => !avoided.includes(number))).toHaveLength(5);
    for (const number of avoided) lab.feeds.reached(idOf(number), 200);
    lab.settle(300);
    expect(lab.feedNumbers()).toEqual(feeds);
  });

  it('is not asked again before the next selection after it has refused', () => {
    const [number] = start(12);
    lab.feeds.refused(peerOf(number), 100);
    lab.feeds.peersChanged(100);
    lab.advanceTo(100);
    expect(lab.feedNumbers()).not.toContain(number);
  });

  it('is avoided for 30 s each time if it refuses as the ring predecessor', () => {
    start(12);
    for (const now of [100, 40_000]) {
      lab.feeds.refused(peerOf(12), now);
      lab.settle(now + AVOID_MS - 1);
      expect(peerOf(12).roles.isRingFeed).toBe(false);
      lab.settle(now + AVOID_MS);
      expect(peerOf(12).roles.isRingFeed).toBe(true);
    }
  });

  it('returns to the ring when it is no longer avoided, although it is still passed over', () => {
    start(12);
    memberOf(12).remember({ passedOverUntil: 900_000 });
    lab.feeds.avoid(idOf(12), 100);
    lab.settle(100 + AVOID_MS);
    expect(peerOf(12).roles.isRingFeed).toBe(true);
  });

  it('leaves no timer behind when it has gone, or is reached without having been avoided', () => {
    const [number] = start(12);
    lab.feeds.reached(idOf(number), 100);
    expect(lab.context.timers.size).toBe(0);
    lab.feeds.avoid(idOf(number), 100);
    lab.table.merge({ id: idOf(number), incarnation: 1, state: 'left', zone: 'here' }, 100);
    lab.settle(200);
    lab.advanceTo(2_000);
    expect(lab.context.timers.size).toBe(0);
  });

  it('is not told anything if it was no feed', () => {
    const feeds = start(12);
    lab.told.length = 0;
    lab.feeds.avoid(idOf(range(12).find(number => !feeds.includes(number))), 100);
    expect(lab.told).toHaveLength(0);
  });

  it('may be a peer that is no member', () => {
    const feeds = start(12);
    const stranger = lab.meet(99);
    lab.feeds.refused(stranger, 100);
    lab.feeds.measured(stranger, 100);
    lab.settle(200);
    expect(lab.feedNumbers()).toEqual(feeds);
  });

  it('is not reported silent for a dial that failed after it was replaced', () => {
    lab = new FeedsLab({ strategy: 'uniform' });
    lab.know(0, 1, 2);
    lab.advanceTo(100);
    lab.feeds.avoid(idOf(1), 100);
    lab.advanceTo(200);
    lab.feeds.dialFailed(idOf(1), 200);
    expect(lab.silences).toEqual([]);
  });
});

/** Returns the numbers of the fallback feeds. `spoil` is called for all other peers. */
function fallbacks(spoil, failing = 3) {
  const feeds = start(12);
  const others = range(12).filter(number => !feeds.includes(number));
  lab.advanceTo(5_000);
  for (const number of feeds.slice(0, failing)) silence(peerOf(number));
  for (const number of others) {
    peerOf(number).lastReceivedAt = 4_000;
    spoil(number);
  }
  lab.feeds.peersChanged(5_000);
  lab.advanceTo(5_000);
  return lab.feedNumbers().filter(number => others.includes(number));
}

describe('when three of five feeds stop responding', () => {
  it.each([
    ['one peer that was just heard stands in', () => {}, 1],
    ['no peer stands in that was not heard for a second', number => peerOf(number).lastReceivedAt--, 0],
    ['no unresponsive peer stands in', number => silence(peerOf(number)), 0],
    ['no peer stands in that has refused', number => memberOf(number).remember({ passedOverUntil: 9_000 }), 0],
    [
      'no peer stands in that has left',
      number => lab.table.merge({ id: idOf(number), incarnation: 1, state: 'left', zone: 'here' }, 0),
      0,
    ],
  ])('%s', (_, spoil, count) => {
    expect(fallbacks(spoil)).toHaveLength(count);
  });

  it('differs from when two do, for which no peer stands in', () => {
    expect(fallbacks(() => {}, 2)).toEqual([]);
  });

  it('a stand-in that stops responding is replaced', () => {
    const [first] = fallbacks(() => {});
    silence(peerOf(first));
    lab.feeds.peersChanged(5_000);
    lab.advanceTo(5_000);
    expect([lab.feedNumbers().length, peerOf(first).roles.isFeed]).toEqual([6, false]);
  });
});

const nearOf = number => (number <= 2 ? 1 : 80);

/** Each feed has been compared often enough, and one lags. */
function review(late, now) {
  for (const number of lab.feedNumbers()) {
    for (let i = 0; i < 100; i++) peerOf(number).timeliness.sample(number === late ? 500 : 1);
  }
  lab.settle(now + 1.25 * REVIEW_MS + 100);
  return lab.feedNumbers().includes(late);
}

describe('with the strategy nearest', () => {
  const NEAREST = { strategy: 'nearest' };

  it.each([
    ['a near feed', 1],
    ['the ring predecessor', 30],
  ])('%s stays although it lags', (_, late) => {
    start(30, NEAREST, nearOf);
    expect([review(late, 100), memberOf(late).history.passedOverUntil > 0]).toEqual([true, false]);
  });

  it('a far feed that lags is replaced at a later review too, and is judged anew afterwards', () => {
    const late = start(30, NEAREST, nearOf)[2];
    lab.advanceTo(2 * REVIEW_MS);
    expect([review(late, 2 * REVIEW_MS), peerOf(late).timeliness.samples]).toEqual([false, 0]);
  });

  it.each([
    [10, true],
    [11, false],
  ])('a far feed that lags among %i members stays: %s', (count, stays) => {
    const late = start(count, NEAREST, nearOf)[2];
    expect(review(late, 100)).toBe(stays);
  });

  it.each([
    [0.2, true],
    [0.9, false],
  ])('a peer that is measured at %d ms, against feeds at 1 ms, causes a selection within 50 ms: %s', (ms, selects) => {
    const feeds = start(30, NEAREST, nearOf);
    lab.advanceTo(2_000);
    measure(
      range(30).find(number => !feeds.includes(number)),
      ms,
      2_000,
    );
    expect(lab.context.timers.deadline() === 2_050).toBe(selects);
  });

  it.each([
    ['at 2 ms end the quick probes', 2, {}, false],
    ['at 3 ms do not end them', 3, {}, true],
    ['are not sought with one subscription', 3, { subscriptions: 1 }, false],
  ])('near feeds %s', (_, ms, options, probes) => {
    start(30, { ...NEAREST, ...options }, () => ms);
    lab.know(100, ...range(60).slice(30));
    lab.advanceTo(200);
    const feeds = new Set(lab.dialled);
    lab.advanceTo(3_000);
    expect(lab.dialled.some(id => !feeds.has(id))).toBe(probes);
  });

  it('a probe that is answered makes room for the next', () => {
    lab = new FeedsLab(NEAREST);
    lab.know(0, ...range(60));
    for (let now = 100; now <= 5_000; now += 100) {
      lab.advanceTo(now);
      for (const id of lab.dialled) {
        const number = Number.parseInt(id.slice(0, 8), 16);
        if (peerOf(number) !== undefined) continue;
        lab.meet(number, { now });
        measure(number, 50, now);
      }
    }
    // Five feeds, and more than the four probes that may be outstanding.
    expect(new Set(lab.dialled).size).toBeGreaterThan(5 + 4 + 2);
  });

  it('the slowest feed is not the least useful if it cannot be replaced', () => {
    const feeds = [1, 1, 500].map(behindMs => ({ timeliness: { samples: 100, behindMs } }));
    expect([leastUseful(feeds, feeds), leastUseful(feeds.slice(0, 2), feeds)]).toEqual([feeds[2], undefined]);
  });
});

/** The members that are probed in turn. Member 1 is in this zone, the others are not. */
function probed(setUp, ms = 5_000) {
  lab = new FeedsLab({ strategy: 'uniform' });
  for (const number of range(3)) {
    const zone = number === 1 ? 'here' : 'far';
    lab.table.merge({ id: idOf(number), incarnation: 1, state: 'up', endpoint: endpointOf(number), zone }, 0);
  }
  setUp();
  const numbers = [];
  const dial = (_to, _now, id) => (numbers.push(Number.parseInt(id.slice(0, 8), 16)), 'started');
  new Exploration(
    lab.context,
    lab.peers,
    lab.table,
    dial,
    () => false,
    () => true,
    () => {},
  ).feedsChosen(0);
  lab.advanceTo(ms);
  return numbers;
}

const measuredLongAgo = number => memberOf(number).remember({ roundTripMs: 9, measuredAt: -REMEASURE_MS });

describe('the member to probe', () => {
  it.each([
    [
      'is in this zone, then in another, and only then one that was measured before',
      () => measuredLongAgo(2),
      [1, 3, 2],
    ],
    ['is in another zone before one of this zone is measured again', () => [measuredLongAgo(1), lab.meet(2)], [3, 1]],
    ['is not an avoided one', () => [memberOf(2).remember({ avoidUntil: 9_000 })], [1, 3]],
  ])('%s', (_, setUp, numbers) => {
    expect(probed(setUp)).toEqual(numbers);
  });

  it('is sought while many sessions are links', () => {
    expect(probed(() => range(40).map(i => lab.meet(100 + i, { isSubscriber: true })))).toHaveLength(3);
  });

  it('is not probed before the first interval has passed', () => {
    expect(probed(() => {}, 370)).toEqual([]);
  });
});

function create() {
  lab = new FeedsLab({ strategy: 'uniform' });
  const candidates = new Candidates({ id: idOf(0x80), zone: 'here', subscriptions: 2 }, lab.table);
  lab.know(0, ...range(20));
  return candidates;
}

const scoreOf = id => rendezvousScore(idOf(0x80), id);

describe('the candidates', () => {
  it('are the best by their rendezvous score', () => {
    const best = range(20)
      .map(idOf)
      .toSorted((a, b) => scoreOf(b) - scoreOf(a));
    expect(
      create()
        .shortlist(() => true)
        .map(({ id }) => id),
    ).toEqual(best.slice(0, 2));
  });

  it('include a measured member while it is live, also when it returns', () => {
    const candidates = create();
    const member = lab.table.live.find(each => !candidates.shortlist(() => true).includes(each));
    member.remember({ roundTripMs: 1 });
    candidates.wasMeasured(member);
    const listed = [
      ['down', 1],
      ['up', 2],
    ].map(([state, incarnation]) => {
      lab.table.merge({ id: member.id, incarnation, state, zone: 'here' }, 0);
      return candidates.shortlist(() => true).includes(member);
    });
    expect(listed).toEqual([false, true]);
  });
});

function readinessWith(rolesOfEach, isObserver = false) {
  lab = new EngineLab({ isObserver });
  rolesOfEach.forEach((roles, i) => {
    const peer = lab.meet(i + 1);
    Object.assign(peer.roles, roles);
    lab.peers.refreshLink(peer);
  });
  const seeds = new Seeds(lab.context, lab.peers, new MemberTable(), lab.handshakes);
  const readiness = new Readiness(lab.context, lab.peers, seeds, () => {});
  readiness.update(0);
  return readiness;
}

describe('a node whose seeds may still answer', () => {
  const FEED = { isFeed: true, isFeedActive: true };
  const SUBSCRIBER = { isSubscriber: true };
  const READY = { isReady: true };

  it.each([
    [
      'is ready with a ready feed and a ready subscriber',
      [
        { ...FEED, ...READY },
        { ...SUBSCRIBER, ...READY },
      ],
      false,
      true,
    ],
    ['is not ready if only its subscriber is', [FEED, { ...SUBSCRIBER, ...READY }], false, false],
    ['is not ready if only its feed is', [{ ...FEED, ...READY }, SUBSCRIBER], false, false],
    ['is ready as an observer with a ready feed alone', [{ ...FEED, ...READY }], true, true],
    ['is not ready as an observer with another feed', [FEED], true, false],
  ])('%s', (_, roles, isObserver, isReady) => {
    expect(readinessWith(roles, isObserver).isReady).toBe(isReady);
  });

  it('remembers that it was ready', () => {
    const readiness = readinessWith([{ ...FEED, ...SUBSCRIBER }]);
    expect(readiness.wasEverReady).toBe(false);
    lab.advanceTo(READY_TIMEOUT_MS);
    lab.peers.remove(peerOf(1));
    readiness.update(READY_TIMEOUT_MS);
    expect([readiness.isReady, readiness.wasEverReady]).toEqual([false, true]);
  });

  it('stops its timer when it loses its links', () => {
    const readiness = readinessWith([{ ...FEED, ...SUBSCRIBER }]);
    lab.peers.remove(peerOf(1));
    readiness.update(1);
    expect(lab.context.timers.size).toBe(0);
  });
});
