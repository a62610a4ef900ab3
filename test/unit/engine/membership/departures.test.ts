import { beforeEach, describe, expect, it } from 'vitest';
import { MEMBER_STATES } from '../../../../lib/engine/base/member.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { AntiEntropy } from '../../../../lib/engine/membership/anti-entropy.js';
import { LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import { Membership } from '../../../../lib/engine/membership/membership.js';
import { encodeEndpoint } from '../../../../lib/engine/wire/endpoint-codec.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import {
  EngineLab,
  endpointOf,
  frameReader,
  framesTo,
  idOf,
  observerIdOf,
} from '../../../support/engine/engine-lab.js';

const SELF = 0x80;

let lab, health, membership, vacated;

beforeEach(() => {
  [lab, health, vacated] = [new EngineLab(), new LocalHealth(), []];
  const names = ['membersChanged', 'peerLost', 'memberSuspected', 'memberRefuted', 'handshakeNeeded'];
  const listener = Object.fromEntries(names.map(name => [name, () => {}]));
  membership = new Membership(lab.context, lab.peers, health, 1, {
    ...listener,
    addressVacated: at => vacated.push(at),
  });
});

function introduce(numbers, state = 'up', toId = idOf) {
  const recordOf = number => ({ id: toId(number), incarnation: 1, state, endpoint: endpointOf(number), zone: 'here' });
  membership.introduce(
    numbers.map(number => ({ ...recordOf(number), suspectedBy: [idOf(7)] })),
    0,
  );
}

function connect(number, { at = number, now = 0, ...options } = {}) {
  const peer = lab.meet(number, { endpoint: endpointOf(at), now, ...options });
  membership.peerConnected(peer, 1, peer.endpoint, now);
  return peer;
}

function hear(from, number, { state = 'up', incarnation = 1, at = number, now = 0 } = {}) {
  const record = [
    nodeIdToBytes(idOf(number)),
    incarnation,
    MEMBER_STATES.indexOf(state),
    at && encodeEndpoint(endpointOf(at)),
    'here',
  ];
  if (state === 'suspect') record.push(nodeIdToBytes(idOf(7)));
  const { reader, length } = frameReader([Frame.membershipUpdates, record]);
  membership.onUpdates(from, reader, length, now);
}

/** Takes the records that wait for a peer, as `[number, state]`. */
function recordsTo(peer) {
  const records = framesTo(peer).flatMap(([type, ...rest]) => (type === Frame.membershipUpdates ? rest : []));
  return records.map(([id, , state]) => [Buffer.from(id).readUInt32BE(), MEMBER_STATES[state]]);
}

const range = (from, count) => Array.from({ length: count }, (_, i) => from + i);
const memberOf = number => membership.table.get(idOf(number));

describe('a node that leaves', () => {
  it.each([
    [false, 4_999, range(4, 8)],
    [false, 5_000, []],
    [true, 0, []],
  ])('names to a peer that is ready (%s), %i ms after they have met, the members %j', (isReady, now, contacts) => {
    const peer = connect(1, { isSubscriber: true });
    peer.roles.isReady = isReady;
    introduce([2], 'suspect');
    introduce([3], 'up', observerIdOf);
    introduce(range(4, 11));
    membership.leave(now);
    expect(recordsTo(peer)).toEqual(contacts.map(number => [number, 'up']));
  });

  it('tells peers that are no links of the latest 24 leaves, its own last', () => {
    const [peer, link] = [connect(1), connect(2, { isSubscriber: true })];
    for (const each of [peer, link]) each.roles.isReady = true;
    for (const number of range(10, 30)) hear(link, number, { state: 'left' });
    hear(link, 50, { state: 'down' });
    membership.leave(0);
    expect(recordsTo(peer)).toEqual([...range(17, 23), SELF].map(number => [number, 'left']));
    expect(recordsTo(link)).toEqual([]);
  });

  it('does not wait for the pause between updates', () => {
    const link = connect(1, { isSubscriber: true });
    membership.updates.sendPending(0);
    framesTo(link);
    membership.leave(1);
    membership.updates.sendPending(1);
    expect(recordsTo(link)).toEqual([[SELF, 'left']]);
  });
});

describe('a member', () => {
  it.each([
    ['left', true],
    ['down', true],
    ['suspect', false],
  ])('that becomes %s vacates its address: %s', (state, isVacated) => {
    introduce([1]);
    introduce([1], state);
    expect(vacated).toEqual(isVacated ? [endpointOf(1)] : []);
  });

  it('that leaves during a sync lets the next one begin at once', () => {
    const [first, second] = [connect(1), connect(2)];
    membership.digestReceived(first, 1, 0);
    introduce([1], 'left');
    membership.digestReceived(second, 2, 0);
    expect(framesTo(second)).toMatchObject([{ 0: Frame.membersRequest }]);
  });

  it('is still known after a long isolation has dropped it, and is no longer a suspect', () => {
    introduce([1]);
    membership.isolation.linksChanged(0);
    lab.advanceTo(29_000);
    membership.suspect(idOf(1), 29_000);
    lab.advanceTo(30_000);
    expect([memberOf(1), membership.suspicions.size]).toEqual([undefined, 0]);
    expect([1, 2].map(number => membership.knows(idOf(number)))).toEqual([true, false]);
  });

  it.each([
    [1, true],
    [9, false],
  ])('that answers at address %i, and was listed at 1, may have that as an alias: %s', (at, isAlias) => {
    introduce([1]);
    expect(connect(1, { at }).address.isAlias).toBe(isAlias);
  });
});

describe('a peer that has moved from its listed address', () => {
  let peer, other;

  function move({ isSubscriber = true } = {}) {
    [peer, other] = [connect(1, { isSubscriber }), connect(2)];
    lab.peers.move(peer, endpointOf(9), 0);
    membership.moved(peer);
  }

  it('is asked to announce that with each heartbeat, until it has', () => {
    move();
    const asked = () => (membership.digestReceived(peer, membership.digest, 0), recordsTo(peer));
    expect([recordsTo(peer), asked()]).toEqual([[[1, 'suspect']], [[1, 'suspect']]]);
    hear(peer, 1, { incarnation: 2, at: null });
    expect(asked()).toEqual([]);
  });

  it.each([
    [{}, 9],
    [{ now: 9_000 }, 9],
    [{ isSilent: true }, 9],
    [{ now: 9_000, isSilent: true }, 1],
    [{ isSubscriber: false }, 1],
    [{ isSubscriber: false, state: 'suspect' }, 9],
    [{ isOwn: true }, 1],
    [{ at: 5 }, 5],
  ])(
    'after a newer record with the old address, and %j, is listed at %i',
    ({ isSubscriber, isSilent, isOwn, ...record }, at) => {
      move({ isSubscriber });
      if (isSilent) Object.assign(peer.heartbeat, { isAnswered: false, firstPingAt: 0 });
      hear(isOwn ? peer : other, 1, { incarnation: 2, ...record });
      expect(memberOf(1).endpoint).toEqual(endpointOf(at));
    },
  );

  it.each([
    [{}, 1],
    [{ now: 1_000 }, 2],
    [{ at: 9 }, 2],
    [{ isOwn: false }, 2],
    [{ state: 'suspect' }, 2],
  ])(
    'and refutes while its address is being validated, with %j, has the incarnation %i',
    ({ isOwn = true, ...record }, incarnation) => {
      [peer, other] = [connect(1), connect(2)];
      peer.address.challenge(endpointOf(9), () => {}, 0);
      hear(isOwn ? peer : other, 1, { incarnation: 2, at: null, ...record });
      expect(memberOf(1).incarnation).toBe(incarnation);
    },
  );
});

it.each([
  [true, 'stale', [[SELF, 'up']]],
  [false, 'known', []],
])(
  'a suspicion of this node from a peer that is no link (%s) is counted, and harms its health',
  (isUnlinked, _, answer) => {
    const peer = connect(1, { isSubscriber: !isUnlinked });
    const { digest } = membership;
    hear(peer, SELF, { state: 'suspect' });
    expect([lab.context.counters.refutations, health.score(0), recordsTo(peer)]).toEqual([1, 1, answer]);
    membership.digestReceived(peer, digest, 0);
    expect(framesTo(peer)).toEqual([]);
  },
);

it('a peer that lags by one update starts no sync, and its table counts as known once it is a ready link', () => {
  const peer = connect(1, { isSubscriber: true });
  const { digest } = membership;
  introduce([2]);
  expect(membership.linksOutOfSync).toHaveLength(1);
  membership.digestReceived(peer, digest, 0);
  expect([framesTo(peer), membership.linksOutOfSync, membership.hasTableOfLink]).toEqual([[], [], false]);
  peer.roles.isReady = true;
  expect(membership.hasTableOfLink).toBe(true);
});

const deadline = () => lab.context.timers.deadline();

describe('a request for members', () => {
  let peer, sync, requests;

  beforeEach(() => {
    [peer, requests] = [lab.meet(1), 0];
    peer.roundTrip.sample(20, 0);
    sync = new AntiEntropy(
      lab.context,
      () => 1,
      () => requests++,
    );
  });

  const pages = (from, now) => range(from, 8).forEach(end => sync.onPage(peer, idOf(end), now));

  it('is repeated two round trips and 50 ms after it has left, or after its last page', () => {
    sync.begin(peer, 0);
    expect(deadline()).toBe(90);
    sync.onPage(peer, idOf(1), 30);
    expect(deadline()).toBe(120);
  });

  it('of a starved node is repeated after a second, and then ever later', () => {
    for (let i = 0; i < 3; i++) lab.context.ownDelay.woke(250, 0, 0);
    sync.begin(peer, 0);
    expect([deadline(), (lab.advanceTo(1_000), deadline())]).toEqual([1_000, 3_000]);
  });

  it.each([
    [false, 180],
    [true, 90],
  ])('that was repeated needlessly, after a first page (%s), makes later ones wait %i ms', (hadPage, ms) => {
    sync.begin(peer, 0);
    if (hadPage) sync.onPage(peer, idOf(1), 0);
    lab.advanceTo(90);
    pages(1, 100);
    pages(1, 100);
    pages(9, 100);
    expect(deadline()).toBe(100 + ms);
    sync.onPage(peer, undefined, 100);
    expect(deadline()).toBe(Infinity);
    sync.begin(peer, 5_000);
    expect(deadline()).toBe(5_090);
  });

  it('is repeated despite the last page if a packet has gone missing since it left', () => {
    const current = Object.assign(Object.create(null), {
      highestReceived: 9,
      receivedCount: 5,
      isExpired: () => false,
    });
    peer = { ...peer, current };
    sync.begin(peer, 0);
    current.highestReceived++;
    sync.onPage(peer, undefined, 10);
    lab.advanceTo(90);
    sync.onPage(peer, undefined, 100);
    expect([requests, deadline()]).toEqual([2, Infinity]);
  });

  it('is not repeated after its peer has left', () => {
    sync.begin(peer, 0);
    sync.memberLeft(peer.id);
    expect(deadline()).toBe(Infinity);
  });
});

const merge = (number, state, fields = {}) =>
  membership.table.merge(
    { id: idOf(number), incarnation: 1, state, endpoint: endpointOf(number), zone: 'here', ...fields },
    0,
  );

describe('the member table', () => {
  it('finds a member only at its latest address, and not after it was forgotten', () => {
    const found = () => [1, 9].map(at => membership.table.hasEndpoint(endpointOf(at)));
    merge(1, 'up');
    merge(1, 'up', { incarnation: 2, endpoint: endpointOf(9) });
    expect(found()).toEqual([false, true]);
    membership.table.forget(memberOf(1));
    expect(found()).toEqual([false, false]);
  });

  it('tells its watchers of a change of zone, but not of a suspicion', () => {
    const told = [];
    membership.table.watch({
      added: ({ zone }) => told.push(`+${zone}`),
      removed: ({ zone }) => told.push(`-${zone}`),
    });
    merge(1, 'up');
    merge(1, 'suspect');
    merge(1, 'up', { incarnation: 2, zone: 'there' });
    expect(told).toEqual(['+here', '-here', '+there']);
  });

  it.each([
    ['up', 2, 'up', 'stale'],
    ['down', 1, 'suspect', 'known'],
    ['left', 1, 'suspect', 'stale'],
  ])('that holds %s at incarnation %i takes %s at 1 for %s', (held, incarnation, state, result) => {
    merge(1, held, { incarnation });
    expect(merge(1, state)).toBe(result);
  });
});

describe('membership updates', () => {
  it('are sent less often when there are many, and wake the node for the remaining links', () => {
    const [from] = range(1, 6).map(number => connect(number, { isSubscriber: true }));
    membership.updates.sendPending(0);
    for (const number of range(0x100, 150)) hear(from, number, { now: 5_000 });
    membership.updates.sendPending(5_000);
    expect(lab.context.timers.deadline()).toBe(5_000 + 2 * 150);
  });

  it('keep a renewed one beyond the time of the older ones', () => {
    const [from, link] = [1, 2].map(number => connect(number, { isSubscriber: true }));
    for (const number of [10, 11]) hear(from, number);
    hear(from, 10, { incarnation: 2, now: 4_000 });
    membership.updates.piggyback(link, 5_000);
    expect(recordsTo(link)).toEqual([[10, 'up']]);
  });

  it('report a suspect once, however its incarnation grows', () => {
    const from = connect(1);
    for (const incarnation of [1, 2]) hear(from, 10, { state: 'suspect', incarnation });
    expect(lab.context.events.toArray().map(({ type }) => type)).toEqual(['up', 'suspect']);
  });
});
