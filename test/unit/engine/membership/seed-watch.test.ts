import { beforeEach, describe, expect, it } from 'vitest';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { SeedWatch } from '../../../../lib/engine/membership/seed-watch.js';
import { Seeds } from '../../../../lib/engine/membership/seeds.js';
import { EngineLab, endpointOf, idOf, tap } from '../../../support/engine/engine-lab.js';

/** This node's id is 0x80, so the member at the seed ranks after it. */
const [SEED, OCCUPANT] = [endpointOf(0x90), idOf(0x90)];

let lab, table, seeds, watch, readiness, hails, dials;

function start(options = {}) {
  [lab, table, readiness, hails, dials] = [new EngineLab(options), new MemberTable(), { wasEverReady: true }, [], []];
  tap(lab.handshakes, 'dial', (at, to) => dials.push({ at, to }));
  tap(lab.handshakes.initiator, 'hail', (...args) => hails.push(args));
  seeds = new Seeds(lab.context, lab.peers, table, lab.handshakes);
  watch = new SeedWatch(lab.context, lab.peers, table, seeds, lab.handshakes, readiness);
  seeds.set([SEED], 0);
}

beforeEach(() => start());

function learn(number, state = 'up', { at = 0, endpoint = endpointOf(number) } = {}) {
  table.merge({ id: idOf(number), incarnation: 1, state, endpoint, zone: 'here', suspectedBy: [idOf(7)] }, at);
}

/** The members that the first Hellos expect. */
function hailed() {
  watch.check(100);
  lab.advanceTo(100);
  return hails.map(([, , occupant]) => occupant);
}

const listOf = count => Array.from({ length: count }, (_, i) => endpointOf(0x90 + i));

describe('a seed', () => {
  it('that is vacant gets a Hello every 300 ms, however often it is checked, until a member is there', () => {
    for (const now of [0, 100, 700]) {
      lab.advanceTo(now);
      watch.check(now);
    }
    learn(0x90);
    lab.advanceTo(5_000);
    expect(hails).toEqual([0, 300, 600].map(at => [at, SEED, undefined]));
    seeds.set([], 5_000);
    watch.check(5_000);
    expect(lab.context.timers.size).toBe(0);
  });

  it.each([
    ['one member has a lower id', () => learn(1), [undefined]],
    ['two members have lower ids', () => [learn(1), learn(2, 'suspect')], []],
    ['its member is suspect', () => learn(0x90, 'suspect'), [OCCUPANT]],
    ['a second member is up there', () => [learn(0x90, 'suspect'), learn(0x91, 'up', { endpoint: SEED })], []],
    ['it has answered since the suspicion', () => [learn(0x90, 'suspect'), seeds.answered(SEED, OCCUPANT, 5)], []],
    [
      'it has answered before',
      () => [seeds.answered(SEED, OCCUPANT, 5), learn(0x90, 'suspect', { at: 6 })],
      [OCCUPANT],
    ],
    ['the list has four seeds', () => seeds.set(listOf(4), 0), Array(4).fill(undefined)],
    ['the list has five seeds', () => seeds.set(listOf(5), 0), []],
  ])('of a short list is watched by the two lowest ids while it is missing: %s', (_, prepare, expected) => {
    prepare();
    expect(hailed()).toEqual(expected);
  });

  it.each([
    [[], 0],
    [['left'], 1],
    [['left', 'up'], 0],
  ])('gets Hellos from a node that was never ready only if that has lost all members: %j', (states, count) => {
    readiness.wasEverReady = false;
    states.forEach((state, i) => learn(0xa0 + i, state));
    expect(hailed()).toHaveLength(count);
  });
});

describe('the ring neighbour of a seed', () => {
  const ELSEWHERE = endpointOf(0x99);

  it.each([
    [{}, true],
    [{ role: 'isRingSubscriber' }, true],
    [{ role: 'isFeed' }, false],
    [{ overdueAt: 500 }, false],
    [{ reachedAt: ELSEWHERE }, true],
    [{ listedAt: ELSEWHERE }, true],
    [{ reachedAt: ELSEWHERE, listedAt: ELSEWHERE }, false],
    [{ reachedAt: ELSEWHERE, listedAt: ELSEWHERE, answeredAt: 9 }, true],
    [{ answeredAt: 10 }, false],
  ])('whose heartbeat of 10 ms is unanswered, with %j, watches it: %s', (options, watches) => {
    const { role = 'isRingFeed', overdueAt = Infinity, reachedAt = SEED, listedAt = SEED, answeredAt } = options;
    for (const number of [1, 2]) learn(number);
    learn(0x90, 'up', { endpoint: listedAt });
    const peer = lab.meet(0x90, { isSubscriber: true, endpoint: reachedAt });
    peer.roles[role] = true;
    Object.assign(peer.heartbeat, { isAnswered: false, firstPingAt: 10, overdueAt });
    if (answeredAt !== undefined) seeds.answered(SEED, OCCUPANT, answeredAt);
    expect(hailed()).toEqual(watches ? [OCCUPANT] : []);
  });
});

describe('the list of seeds', () => {
  it('remembers dials and answers only for its own addresses, and while it has them', () => {
    const known = seed => [seeds.wasDialled(seed), seeds.lastAnswer(seed)];
    lab.advanceTo(0);
    for (const at of [SEED, endpointOf(1)]) seeds.answered(at, OCCUPANT, 5);
    expect(known(endpointOf(1))).toEqual([false, undefined]);
    seeds.set(listOf(2), 10);
    expect(known(SEED)).toEqual([true, { id: OCCUPANT, at: 5 }]);
    seeds.set([endpointOf(1)], 20);
    expect(known(SEED)).toEqual([false, undefined]);
  });

  it('counts a live member that has answered at a seed as its occupant for a minute, in the order of ids', () => {
    const occupants = now => seeds.occupants(SEED, now).map(({ id }) => id);
    for (const number of [0x90, 1]) learn(number);
    seeds.answered(SEED, idOf(1), 5);
    expect([occupants(60_004), occupants(60_005)]).toEqual([[idOf(1), OCCUPANT], [OCCUPANT]]);
    learn(1, 'left');
    expect(occupants(5)).toEqual([OCCUPANT]);
  });

  it.each([
    ['bound', { bound: () => SEED }],
    ['advertised', { advertised: SEED }],
  ])("has no candidate if it names only this node's %s address", (_, options) => {
    expect(seeds.hasCandidates(0)).toBe(true);
    start(options);
    expect(seeds.hasCandidates(0)).toBe(false);
  });

  it('remembers several addresses as its own, however often one of them is reported', () => {
    seeds.set(listOf(3), 0);
    seeds.markSelf(SEED, 0);
    for (let i = 0; i < 20; i++) seeds.markSelf(endpointOf(0x91), 0);
    expect(seeds.candidates(0)).toEqual([endpointOf(0x92)]);
  });

  it('is not dialled again because its names were resolved to the same addresses', () => {
    lab.advanceTo(10);
    seeds.set([SEED], 10);
    lab.advanceTo(999);
    expect(dials).toHaveLength(1);
  });

  it('starts no search when the last peer goes, if it is empty', () => {
    seeds.set([], 0);
    seeds.rejoin(0);
    expect(lab.context.timers.size).toBe(0);
  });

  it.each([
    [0x90, true],
    [0x91, false],
  ])('is dialled and resolved within seconds when member %i leaves, if that was a seed: %s', (number, isSeed) => {
    lab.meet(1);
    for (const each of [1, 0x90, 0x91]) learn(each);
    lab.advanceTo(10);
    expect([dials.splice(0).length, lab.context.events.length]).toEqual([1, 0]);
    learn(number, 'left');
    seeds.vacated(endpointOf(number), 10);
    lab.advanceTo(7_510);
    expect([dials.length > 0, lab.context.events.peek()]).toEqual([
      isSeed,
      isSeed ? { type: 'seed_vacant' } : undefined,
    ]);
  });
});
