import { beforeEach, describe, expect, it } from 'vitest';
import { Keyring } from '../../../../lib/engine/crypto/keyring.js';
import { LinkRoles } from '../../../../lib/engine/peers/link-roles.js';
import { admit } from '../../../../lib/engine/peers/link-limits.js';
import { Priority } from '../../../../lib/engine/peers/outbox.js';
import { PeerTable } from '../../../../lib/engine/peers/peer-table.js';
import { EngineLab, endpointOf, idOf } from '../../../support/engine/engine-lab.js';

let lab;

beforeEach(() => {
  lab = new EngineLab();
});

function link(number, { isObserver = false, usesBridges = false, zone = 'here', peers = lab.peers } = {}) {
  const peer = peers.attach(lab.session(idOf(number)), endpointOf(number), zone, 0);
  peers.describe(peer, { isObserver, usesBridges });
  peer.roles.setSubscriber(true, false);
  peers.refreshLink(peer);
  return peer;
}

function ping(peer, pings = 1) {
  Object.assign(peer.heartbeat, { isAnswered: false, firstPingAt: 10, overdueAt: 60, pings });
}

describe('a peer', () => {
  it.each([
    [{}, 9_000],
    [{ unicastAt: 0 }, 59_000],
  ])('with %j is bound to keep its session for %i ms, and for ever as a link', (fields, ms) => {
    const peer = Object.assign(lab.meet(1), fields);
    expect([peer.isSessionCertain(ms - 1), peer.isSessionCertain(ms)]).toEqual([true, false]);
    peer.roles.requestFeed(false);
    expect(peer.isSessionCertain(ms)).toBe(true);
  });

  it('is silent, then overdue, then unresponsive, until any packet comes', () => {
    const peer = lab.meet(1);
    const steps = [
      () => {},
      () => ping(peer, 3),
      () => (peer.heartbeat.overdueAt = Infinity),
      () => peer.heartbeat.pings++,
      () => lab.peers.received(peer, peer.current, 11),
    ];
    const states = steps.map(
      step => (step(), [peer.isSilent, peer.isOverdue, peer.isUnresponsive].map(Number).join('')),
    );
    expect(states).toEqual(['000', '100', '110', '111', '000']);
  });

  it('counts as responsive while it answers, and in the first second of its session', () => {
    const [silent, other] = [lab.meet(1), lab.meet(2)];
    ping(silent);
    const cases = [
      [silent.id, 1_000],
      [silent.id, 1_001],
      [other.id, 1_001],
      [idOf(3), 0],
    ];
    expect(cases.map(([id, now]) => lab.peers.isResponsive(id, now))).toEqual([true, false, true, false]);
  });

  it.each([
    [1, [1, 0], 30, 1_200],
    [2, [0, 1], Infinity, 1_200],
  ])('that moves to address %i is found there, and keeps its measurements only on the same path', (to, counts, ms) => {
    const peer = lab.meet(1);
    peer.roundTrip.sample(30, 0);
    peer.datagramSize.checkBase(0);
    lab.peers.move(peer, endpointOf(to), 50);
    expect([1, 2].map(at => lab.peers.at(endpointOf(at)).length)).toEqual(counts);
    expect([peer.roundTrip.minimumMs, peer.roundTrip.shortestMs]).toEqual([ms, ms]);
    expect([peer.datagramSize.isChecking, peer.flow.path.roundAt]).toEqual(to === 1 ? [true, -Infinity] : [false, 50]);
  });

  it('is known at the address where it was listed, until that is updated or it is removed', () => {
    const peers = [1, 2, 3, 4].map(number => lab.meet(number));
    peers.forEach((peer, i) => lab.peers.foundAway(peer, endpointOf(i < 3 ? 8 : 9)));
    const known = but => lab.peers.knownAt(endpointOf(8), but).map(peer => peers.indexOf(peer));
    expect([known(), known(idOf(1))]).toEqual([
      [0, 1, 2],
      [1, 2],
    ]);
    peers[0].address.listingUpdated();
    lab.peers.remove(peers[1]);
    expect([known(), lab.peers.at(endpointOf(2))]).toEqual([[2], []]);
  });

  it('that is removed stops its size probes, its pacing and its subscription', () => {
    const peer = link(1);
    peer.roles.requestFeed(true);
    peer.datagramSize.checkBase(0);
    lab.context.timers.set(peer.paced, 5);
    lab.peers.remove(peer);
    expect([lab.context.timers.size, lab.peers.links, lab.peers.broadcastLinks]).toEqual([0, [], []]);
  });

  it('with a new session counts as heard, and its pending path challenge ends', () => {
    const peer = lab.meet(1);
    peer.address.challenge(endpointOf(2), () => {}, 5_000);
    lab.meet(1, { now: 5_000 });
    expect([peer.lastReceivedAt, peer.attachedAt, peer.address.isValidating(5_000)]).toEqual([5_000, 5_000, false]);
  });

  it('loses both sessions within 15 s when their key is removed', () => {
    const peer = [lab.meet(1), lab.meet(1)][1];
    const expiries = () => [peer.previous, peer.current].map(({ expiry }) => expiry <= 15_100);
    expect([lab.peers.retireKeys(lab.context.options.keyring, 100), expiries()]).toEqual([[], [false, false]]);
    const other = Keyring.derive('lab', [new Uint8Array(32).fill(8)]);
    expect([lab.peers.retireKeys(other, 100).map(({ id }) => id), expiries()]).toEqual([[peer.id], [true, true]]);
  });

  it('on a narrow path is reported with its address, after probes that wait for its announced delay', () => {
    const peer = lab.meet(1);
    lab.context.memberDelays.record(peer.id, 2, 0);
    peer.datagramSize.checkBase(0);
    lab.advanceTo(0);
    expect([lab.context.timers.deadline(), lab.peers.dequeue()?.id]).toEqual([2_025, peer.id]);
    while (peer.datagramSize.isChecking) {
      const probe = peer.datagramSize.nextProbe();
      if (probe === undefined) lab.advanceTo(lab.context.timers.deadline());
      else if (probe.bytes <= 900) peer.datagramSize.answered(probe.token);
    }
    expect(lab.context.events.toArray()).toEqual([
      { type: 'narrow_path', id: peer.id, endpoint: endpointOf(1), maxBytes: 900 },
    ]);
  });
});

describe('the links', () => {
  it('are summed up in the metrics', () => {
    const [first, second, other] = [link(1), link(2), lab.meet(3)];
    link(4, { isObserver: true });
    for (const { roles } of [first, second]) roles.requestFeed(false);
    first.roles.isFeedActive = true;
    [first, second, other].forEach(({ flow, outbox }, i) => {
      flow.control.start([200, 300, 100][i]);
      flow.sent(1, 0, 50, true, 0);
      outbox.push(Priority.control, new Uint8Array(10 * (i + 1)));
      Object.assign(flow.path, { datagramsLost: i + 1, queueMs: i + 5, lossRatio: (i + 1) / 10 });
    });
    expect(lab.peers.metrics).toEqual({
      peers: 4,
      links: 3,
      feeds: 1,
      subscribers: 2,
      outboxBytes: 60,
      datagramsLost: 6,
      bytesUnderWay: 150,
      slowestBytesPerSecond: 200_000,
      fullestOutboxBytes: 20,
      longestPathQueueMs: 6,
      worstLossShare: 0.2,
    });
  });

  it('have metrics of 0 while there are none', () => {
    expect(new Set(Object.values(lab.peers.metrics))).toEqual(new Set([0]));
  });

  it.each([
    [false, false, 1],
    [false, true, 0],
    [true, false, 0],
  ])('of an observer (%s) to an observer (%s) include %i for broadcasts', (isObserver, isPeerObserver, count) => {
    lab = new EngineLab({ isObserver });
    let added = 0;
    const peers = new PeerTable(lab.context, lab.sessions, { linkAdded: () => added++ });
    peers.refreshLink(link(1, { isObserver: isPeerObserver, peers }));
    expect([peers.links.length, peers.broadcastLinks.length, added]).toEqual([1, count, count]);
  });

  it('keep their broadcasts when an observer goes', () => {
    const [observer, member] = [link(1, { isObserver: true }), link(2)];
    lab.peers.remove(observer);
    expect(lab.peers.broadcastLinks.map(({ id }) => id)).toEqual([member.id]);
  });

  it.each([
    [{}, true, true],
    [{ isBridged: false }, false, false],
    [{ strategy: 'nearest' }, false, true],
    [{ usesBridges: false }, false, true],
    [{ localZone: 'third' }, false, true],
    [{ localZone: 'third', bridge: 1 }, true, true],
  ])('to another zone, with %j, are borders: %s, and get markers: %s', (options, isBorder, getsMarkers) => {
    const { strategy = 'prefer-local', isBridged = true, usesBridges = true, localZone, bridge = 0 } = options;
    lab = new EngineLab({ strategy });
    const [near, far] = [link(1, { usesBridges: true, zone: localZone }), link(2, { usesBridges, zone: 'there' })];
    far.roles.requestBridge(bridge);
    lab.peers.setZones({ hasOtherZones: true, isBridged, isAloneInZone: true });
    expect([far.isBorder, far.getsMarkers]).toEqual([isBorder, getsMarkers]);
    expect(lab.peers).toMatchObject({ hasOtherZones: true, isAloneInZone: true });
    expect([near.isBorder, near.getsMarkers]).toEqual(localZone ? [isBorder, getsMarkers] : [false, false]);
  });

  it('carry the bridges of both ends, each for as long as its subscription lasts', () => {
    const roles = Object.assign(new LinkRoles(), { peerBridge: 4, isFeedActive: true });
    roles.requestFeed(true);
    roles.requestBridge(1);
    roles.setSubscriber(true, true);
    expect([roles.bridgeClasses, roles.isRingFeed]).toEqual([5, true]);
    roles.releaseFeed();
    expect(roles).toMatchObject({ bridgeClasses: 4, isFeed: false, isFeedActive: false, isRingFeed: false });
    roles.setSubscriber(false, false);
    expect(roles.bridgeClasses).toBe(0);
  });

  it('have room for eight observers, which take no place from a member', () => {
    const observers = [1, 2, 3, 4, 5, 6, 7, 8].map(number => link(number, { isObserver: true }));
    const [ninth, member] = [lab.meet(9), link(10)];
    lab.peers.describe(ninth, { isObserver: true, usesBridges: false });
    const admitted = [observers[0], ninth, member].map(peer => admit(idOf(0x80), 2, lab.peers.links, peer, false));
    expect(admitted.map(({ isAdmitted }) => isAdmitted)).toEqual([true, false, true]);
  });
});

describe('two sessions with one peer', () => {
  it.each([
    ['responder', 6_000, 'first'],
    ['responder', 6_001, 'second'],
    ['initiator', 5_000, 'second'],
  ])(
    'of which this node began the first at 5 s, and is the %s of one at %i ms, leave the %s in use',
    (role, now, kept) => {
      const peer = lab.meet(0x90, { now: 5_000 });
      const sessions = { first: peer.current, second: lab.session(peer.id, now, role) };
      lab.peers.attach(sessions.second, peer.endpoint, 'here', now);
      expect(peer.current === sessions[kept]).toBe(true);
      lab.peers.send(peer, Priority.control, new Uint8Array(1));
      lab.peers.remove(peer);
      expect([lab.sessions.size, peer.outbox.frames]).toEqual([0, 0]);
    },
  );
});

it('a peer is quiet only while nothing waits for it and its flow is at rest', () => {
  const peer = lab.meet(1, { now: 5_000 });
  peer.flow.sent(1, 0, 100, true, 5_000);
  expect([peer.isQuiet(5_050), peer.isQuiet(5_200), peer.isSessionCertain(5_200)]).toEqual([false, true, true]);
  lab.peers.send(peer, Priority.control, new Uint8Array(1));
  expect(peer.isQuiet(5_200)).toBe(false);
});
