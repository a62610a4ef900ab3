import { beforeEach, describe, expect, it, vi } from 'vitest';
import { HeartbeatSchedule } from '../../../../lib/engine/peers/heartbeat-schedule.js';
import { Heartbeats } from '../../../../lib/engine/peers/heartbeats.js';
import { BRIDGE_SHIFT, DELAY_SHIFT, Frame, Role } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, endpointOf, frameReader, framesTo, idOf, pin } from '../../../support/engine/engine-lab.js';

let lab, heartbeats, listener, peer, counter;

function start(options = {}) {
  lab = new EngineLab({ random: bytes => bytes.fill(128), ...options }, (due, now) => heartbeats.service(due, now));
  const names = [
    'handshakeNeeded',
    'heartbeatOverdue',
    'linkSilent',
    'feedRefused',
    'heartbeatSent',
    'heartbeatReceived',
    'heartbeatAnswered',
  ];
  listener = {
    ...Object.fromEntries([...names, 'peerReadinessChanged'].map(name => [name, vi.fn<() => void>()])),
    peerLost: lost => lab.peers.remove(lost),
    linkChanged: vi.fn<() => void>(changed => lab.peers.refreshLink(changed)),
    membership: { digest: 1, digestReceived() {}, updates: { piggyback() {} } },
    isReady: () => true,
    fanOut: { isActive: false, wantsSessions: () => false },
  };
  heartbeats = new Heartbeats(lab.context, lab.peers, listener);
  [peer, counter] = [lab.meet(1, { answeredAfterMs: 10 }), 0];
}

beforeEach(() => start());

function receive(roles, now = 0) {
  peer.lastReceivedAt = now;
  heartbeats.onHeartbeat(
    peer,
    frameReader([Frame.heartbeat, 7, roles, 1]).reader,
    { session: peer.current, counter: ++counter, waitedMs: 0 },
    now,
  );
}

function reply(roles, now, token = peer.heartbeat.unanswered.latest) {
  peer.lastReceivedAt = now;
  heartbeats.onReply(
    peer,
    frameReader([Frame.heartbeatReply, token, roles, 1]).reader,
    4,
    { session: peer.current, counter: ++counter, waitedMs: 0 },
    now,
  );
}

const announce = (seconds, { id } = peer, now = 0) => lab.context.memberDelays.record(id, seconds, now);
const setOwnDelay = value => pin(lab.context.ownDelay, { seconds: value });

describe('an own delay', () => {
  it('is announced to the peers that are not swamped, and its end to all', () => {
    const swamped = lab.meet(2);
    announce(5, swamped);
    const announced = (seconds, now) => {
      setOwnDelay(seconds);
      heartbeats.announceDelay(now);
      return [peer, swamped].map(to => framesTo(to).map(([, , roles]) => roles >> DELAY_SHIFT));
    };
    expect([announced(4, 0), announced(4, 1), announced(0, 3_000)]).toEqual([
      [[4], []],
      [[], []],
      [[0], [0]],
    ]);
    expect(lab.context.events.toArray()).toEqual([{ type: 'starved' }]);
  });

  it('is measured from the replies to heartbeats', () => {
    peer.roundTrip.sample(0, 0);
    for (let i = 0; i < 3; i++) lab.context.ownDelay.woke(250, 0, 0);
    heartbeats.ping(peer, 0);
    reply(0, 2_000);
    expect(lab.context.ownDelay.seconds).toBe(4);
  });
});

describe('a swamped peer', () => {
  it('is pinged again after half its delay', () => {
    announce(4);
    heartbeats.ping(peer, 0);
    expect([1_999, 2_000].map(now => (lab.advanceTo(now), peer.heartbeat.pings))).toEqual([1, 2]);
  });

  it.each([
    ['its port is closed', 4, () => heartbeats.portClosed(endpointOf(1), 0), true],
    ['another port is closed', 4, () => heartbeats.portClosed(endpointOf(2), 0), false],
    ['another node answers at its address', 4, () => heartbeats.endExcuses(endpointOf(1), 0, idOf(2)), true],
    ['it answers a handshake', 4, () => heartbeats.endExcuses(endpointOf(1), 0, idOf(1)), false],
    ['it has caught up before its port closes', 0, () => heartbeats.portClosed(endpointOf(1), 0), false],
  ])('loses its excuse, and is pinged, only when its process has ended: %s', (_, seconds, act, hasEnded) => {
    announce(seconds);
    act();
    expect([lab.context.memberDelays.get(peer.id)?.hasEnded ?? false, framesTo(peer).length]).toEqual([
      hasEnded,
      Number(hasEnded),
    ]);
  });

  it.each([
    [0, session => session.rekeyAt, 1],
    [4, session => session.rekeyAt, 0],
    [4, session => session.expiry - 15_000, 1],
  ])('with a delay of %i s is not rekeyed early, unlike a healthy one (case %#)', (seconds, timeOf, count) => {
    receive(Role.feed);
    const now = timeOf(peer.current);
    announce(seconds, peer, now);
    heartbeats.service(peer, now);
    expect(listener.handshakeNeeded).toHaveBeenCalledTimes(count);
  });
});

describe('a reply', () => {
  it('is overdue after two round trips and 50 ms, once in each silence', () => {
    receive(Role.feed);
    heartbeats.ping(peer, 0);
    lab.advanceTo(1_000);
    peer.lastReceivedAt = 1_000;
    heartbeats.ping(peer, 1_001);
    lab.advanceTo(1_200);
    expect(listener.heartbeatOverdue.mock.calls.map(([, now]) => now)).toEqual([70, 1_071]);
  });

  it('is not overdue if another packet has come', () => {
    heartbeats.ping(peer, 0);
    peer.lastReceivedAt = 5;
    lab.advanceTo(200);
    expect([listener.heartbeatOverdue.mock.calls.length, listener.heartbeatSent.mock.calls.length]).toEqual([0, 1]);
  });
});

describe('the roles', () => {
  it.each([
    [Role.feed, 5, 2],
    [0, 0, 0],
  ])('%i with a request for the bridge classes 5 make a bridge for %i, after %i changes', (roles, classes, changes) => {
    for (let i = 0; i < 2; i++) receive(roles | (5 << BRIDGE_SHIFT) | (3 << DELAY_SHIFT));
    expect([peer.roles.peerBridge, listener.linkChanged.mock.calls.length]).toEqual([classes, changes]);
  });

  it("carry this node's request for a bridge", () => {
    peer.roles.requestBridge(5);
    heartbeats.ping(peer, 0);
    expect(framesTo(peer)[0][2]).toBe(Role.ready | (5 << BRIDGE_SHIFT));
  });

  it('of an observer show neither readiness nor a subscriber', () => {
    start({ isObserver: true });
    receive(Role.feed);
    expect(framesTo(peer)).toEqual([[Frame.heartbeatReply, 7, 0, 1]]);
  });

  it('in a reply of a peer that has been removed are ignored', () => {
    lab.peers.remove(peer);
    reply(Role.feed, 0);
    expect(lab.peers.links).toEqual([]);
  });
});

it('a peer that has carried unicast is kept for a minute', () => {
  peer.unicastAt = 500;
  heartbeats.ping(peer, 0);
  reply(0, 1);
  expect([60_499, 60_500].map(now => (lab.advanceTo(now), lab.peers.size))).toEqual([1, 0]);
});

describe('the next exchange', () => {
  it.each([
    [1, 750],
    [3, 1_500],
  ])('with a ring neighbour, after the port of peer %i was closed, comes after %i ms', (closed, ms) => {
    receive(Role.feed | Role.ring);
    heartbeats.portClosed(endpointOf(closed), 0);
    peer = lab.meet(2, { isSubscriber: true });
    peer.roles.setSubscriber(true, true);
    receive(Role.feed | Role.ring, 750);
    expect(peer.heartbeat.nextAt).toBe(750 + ms);
  });

  it.each([
    [40, 40],
    [400, 75],
  ])('that this node begins on the ring, at a round trip of %i ms, waits %i ms more for the answer', (ms, extraMs) => {
    const schedule = new HeartbeatSchedule({ ...lab.context.options, random: bytes => bytes.fill(0) }, []);
    peer.roles.requestFeed(true);
    peer.roundTrip.sample(ms, 0);
    expect(schedule.afterSending(peer, 0)).toBe(750 + 37.5 + extraMs);
  });
});

it('a peer is kept for a minute after it was last a link', () => {
  receive(Role.feed);
  lab.advanceTo(30_000);
  const { linkedUntil } = peer.heartbeat;
  receive(0, 30_000);
  lab.advanceTo(60_000);
  expect([linkedUntil > 20_000, lab.peers.size]).toEqual([true, 1]);
  lab.advanceTo(90_000);
  expect(lab.peers.size).toBe(0);
});

it('a heartbeat and a reply each take the pending membership updates along', () => {
  const piggyback = vi.spyOn(listener.membership.updates, 'piggyback');
  heartbeats.ping(peer, 1);
  receive(0, 2);
  expect(piggyback.mock.calls.map(([, now]) => now)).toEqual([1, 2]);
});

it.each([
  [false, Role.ring],
  [true, Role.feed | Role.ring],
])('a claim to be the ring successor counts only for an admitted subscriber (observer: %s)', (isObserver, roles) => {
  start({ isObserver });
  receive(roles);
  expect(peer.roles).toMatchObject({ isSubscriber: false, isRingSubscriber: false });
});

it('a malformed reply changes no role', () => {
  receive(Role.feed);
  reply('text', 1);
  expect(peer.roles.isSubscriber).toBe(true);
});
