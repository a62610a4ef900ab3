import { describe, expect, it } from 'vitest';
import { AVOID_MS, SELECTION_DELAY_MS } from '../../../../lib/engine/overlay/feeds.js';
import { chooseZoneFeeds, withRequired } from '../../../../lib/engine/overlay/zone-feeds.js';
import { endpointOf, idOf } from '../../../support/engine/engine-lab.js';
import { FeedsLab } from './feeds-lab.js';

const ALL_CLASSES = 0b111111;
const numberOf = id => Number.parseInt(id.slice(0, 8), 16);

/** `zones` has the numbers of the members of each zone, this node included. */
function choose(self, zones, { strategy = 'hub-and-spoke', subscriptions = 5, avoided = [] } = {}) {
  const zone = Object.keys(zones).find(name => zones[name].includes(self));
  const rings = Object.entries(zones)
    .map(([name, numbers]) => [
      name,
      { items: numbers.filter(number => number !== self).map(number => ({ id: idOf(number), zone: name })) },
    ])
    .filter(([, { items }]) => items.length > 0);
  const feeds = chooseZoneFeeds(
    { id: idOf(self), zone, strategy, subscriptions },
    new Map(rings),
    ({ id }) => !avoided.includes(numberOf(id)),
  );
  const bridges = Object.fromEntries([...feeds.bridges].map(([id, classes]) => [numberOf(id), classes]));
  return { ...feeds, required: feeds.required.map(({ id }) => numberOf(id)), bridges };
}

describe('the zone feeds', () => {
  const TWO = { small: [11, 12, 13], large: [1, 2, 3, 4] };

  it.each([
    ['hub-and-spoke', 1, [4, 11], { 11: 0b001001 }],
    ['hub-and-spoke', 3, [2, 13], { 13: 0b100100 }],
    ['hub-and-spoke', 4, [3], {}],
    ['hub-and-spoke', 11, [13], {}],
    ['prefer-local', 2, [1, 12], { 12: ALL_CLASSES }],
    ['uniform', 1, [4, 11], {}],
    ['uniform', 2, [1], {}],
  ])('with %s for node %i are %j', (strategy, self, required, bridges) => {
    expect(choose(self, TWO, { strategy })).toEqual({
      hasOtherZones: true,
      isBridged: true,
      isAloneInZone: false,
      required,
      bridges,
    });
  });

  it.each([
    [
      [4, 11],
      [3, 12],
    ],
    [[2, 3, 4, 11, 12, 13], []],
  ])('pass over the unavailable members %j', (avoided, required) => {
    expect(choose(1, TWO, { avoided }).required).toEqual(required);
  });

  it('of two larger zones end at different members of a small one', () => {
    const zones = { a: [1, 2, 3, 4, 5, 6], b: [11, 12, 13, 14, 15, 16], c: [21, 22, 23, 24, 25, 26] };
    const endsOf = numbers => numbers.flatMap(self => Object.keys(choose(self, zones).bridges).map(Number));
    expect([endsOf(zones.b), endsOf(zones.c)]).toEqual([
      [1, 2, 3],
      [4, 5, 6, 11, 12, 13],
    ]);
  });

  it.each([
    // A single node has one slot with two subscriptions, and takes two subscribers for it.
    [{ a: [1], b: [2] }, 2, true],
    [{ a: [1], b: [2], c: [3] }, 2, false],
    [{ a: [1], b: [2, 3] }, 2, false],
    [{ a: [1], b: [2, 3] }, 3, true],
    [{ a: [1], b: [2, 3, 4, 5], c: [6, 7, 8, 9], d: [10, 11, 12, 13], e: [14, 15, 16, 17] }, 3, true],
    [
      {
        a: [1],
        b: [2, 3, 4, 5, 6],
        c: [7, 8, 9, 10, 11],
        d: [12, 13, 14, 15, 16],
        e: [17, 18, 19, 20, 21],
        f: [22, 23, 24, 25, 26],
      },
      3,
      false,
    ],
  ])('for the zones %j and %i subscriptions have bridges: %s', (zones, subscriptions, isBridged) => {
    const feeds = choose(2, zones, { subscriptions });
    expect([feeds.isBridged, 1 in feeds.bridges]).toEqual([isBridged, isBridged]);
  });

  it.each([
    ['the last feed of their side', 'r a X b Y', 'c Z', 'r a X c Z'],
    ['the last feed of the other side if theirs has none', 'r a b', 'Z', 'r a Z'],
    ['neither each other nor the ring predecessor', 'r a b', 'b c d', 'r c b'],
  ])('replace %s', (_, chosen, required, expected) => {
    // Capitals are remote.
    const members = Object.fromEntries([...'rabcdXYZ'].map(id => [id, { id, zone: id < 'a' ? 'far' : 'here' }]));
    const listOf = names => names.split(' ').map(id => members[id]);
    expect(withRequired(listOf(chosen), listOf(required), 'here')).toEqual(listOf(expected));
  });
});

describe('a hub', () => {
  const FAR = 0x10;

  function start(options = {}) {
    const lab = new FeedsLab({ strategy: 'hub-and-spoke', ...options });
    lab.table.merge({ id: idOf(FAR), incarnation: 1, state: 'up', endpoint: endpointOf(FAR), zone: 'far' }, 0);
    const numbers = [0x90, 0x91, 0x92, 0x93, 0x94, 0x95];
    lab.know(0, ...numbers, 0x20);
    for (const number of [...numbers, 0x20, 0x21, 0x22]) lab.meet(number, { isSubscriber: true });
    const far = lab.meet(FAR, { zone: 'far' });
    lab.settle(100);
    return { lab, far };
  }

  it('asks the far end for its share of the origins, and tells the engine', () => {
    const { lab, far } = start();
    expect(far.roles).toMatchObject({ isFeed: true, ownBridge: 0b010010 });
    expect(lab.changed).toContain(far);
    expect(lab.peers).toMatchObject({ hasOtherZones: true, isBridged: true });
  });

  it('carries its old and its new share for 2 s', () => {
    const { lab, far } = start();
    lab.know(1_000, 0x21);
    lab.settle(3_000);
    expect(far.roles.ownBridge).toBe(0b110110);
    lab.advanceTo(4_100);
    expect(far.roles.ownBridge).toBe(0b100100);
  });

  it('keeps its bridge for 2 s when others take over', () => {
    const { lab, far } = start();
    lab.know(1_000, 0x21, 0x22);
    lab.settle(3_000);
    expect(far.roles.ownBridge).toBe(0b010010);
    lab.advanceTo(4_100);
    expect(far.roles).toMatchObject({ isFeed: false, ownBridge: 0 });
  });

  it('is never an observer', () => {
    expect(start({ isObserver: true }).far.roles.ownBridge).toBe(0);
  });

  it('forgets a zone with its last member', () => {
    const { lab } = start();
    lab.table.merge({ id: idOf(FAR), incarnation: 1, state: 'left', zone: 'far' }, 200);
    lab.know(200);
    lab.settle(300);
    expect(lab.peers.hasOtherZones).toBe(false);
  });
});

function start() {
  const lab = new FeedsLab({ strategy: 'uniform' });
  lab.know(0, 0x10, 0x70);
  return lab;
}

describe('the predecessor on the ring', () => {
  it('is passed over if it is an observer, and then dialled every 30 s while it has no session', () => {
    const lab = new FeedsLab({ strategy: 'uniform' });
    const observer = lab.meetObserver(0x70);
    lab.know(0, 0x10);
    lab.meet(0x10, { isSubscriber: true });
    lab.settle(1_000);
    expect([lab.feedNumbers(), lab.peers.get(idOf(0x10)).roles.isRingFeed, lab.dialled]).toEqual([[0x10], true, []]);
    lab.peers.remove(observer);
    lab.advanceTo(2 * AVOID_MS + 1_000);
    expect(lab.dialled).toEqual([observer.id, observer.id]);
  });

  it('is reported silent after a failed dial although it is not chosen, unlike another member', () => {
    const lab = start();
    for (const number of [0x10, 0x70]) lab.feeds.avoid(idOf(number), 0);
    lab.advanceTo(SELECTION_DELAY_MS);
    for (const number of [0x10, 0x70]) lab.feeds.dialFailed(idOf(number), 10_000);
    expect(lab.silences).toEqual([{ id: idOf(0x70), since: 4_000, now: 10_000 }]);
  });

  it('is neither reported nor avoided after a failed dial if it has another session', () => {
    const lab = start();
    lab.meet(0x70);
    lab.feeds.dialFailed(idOf(0x70), 0);
    lab.settle(100);
    expect([lab.silences, lab.feedNumbers()]).toEqual([[], [0x70]]);
  });
});

it('an observer seeks no subscriber', () => {
  const lab = new FeedsLab({ strategy: 'uniform', isObserver: true });
  lab.know(0, 0x10);
  lab.meet(0x10);
  lab.settle(100);
  lab.advanceTo(20_000);
  expect([lab.dialled, lab.context.timers.size]).toEqual([[], 0]);
});
