import { beforeEach, describe, expect, it } from 'vitest';
import { PREVIOUS_SESSION_MS, REJECT_AFTER_MS } from '../../../../lib/engine/crypto/session-limits.js';
import {
  HEARTBEAT_JITTER,
  LINK_INTERVALS,
  LOSSY_INTERVALS,
  OTHER_INTERVALS,
  RING_RATIO,
  RING_TURN_RATIO,
  TURN_RATIO,
} from '../../../../lib/engine/peers/heartbeat-schedule.js';
import {
  DIRECT_PROBES,
  FAST_RETRIES,
  FAST_RETRY_MS,
  FAST_RETRY_RATIO,
  Heartbeats,
  IDLE_PEER_MS,
  MAX_PINGS,
  PING_MS,
  UNUSED_PEER_MS,
} from '../../../../lib/engine/peers/heartbeats.js';
import { RING_PLACES, subscriberLimit } from '../../../../lib/engine/peers/link-limits.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { DELAY_SHIFT, Frame, Role } from '../../../../lib/engine/wire/frame.js';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { EngineLab, frameReader, framesTo, idOf } from '../../../support/engine/engine-lab.js';

const INTERVAL = 1_500;
/** The roles that a ring successor sends. */
const NEIGHBOUR = Role.feed | Role.ring;
const DIGEST = 0xabcdef;

/** Listener calls, as text. */
let told: string[];
/** Recipients and times of piggybacked updates. */
let newsTold: { to: string; now: number }[];
/** Round trips reported to the listener. */
let measured: number[];
/** When links were found silent, and since when they were. */
let silences: { since: number; now: number }[];
let lab: EngineLab;
let heartbeats: Heartbeats;
let counter: number;
let isReady: boolean;

function startLab(overrides: ConstructorParameters<typeof EngineLab>[0] = {}): void {
  told = [];
  measured = [];
  newsTold = [];
  silences = [];
  counter = 0;
  isReady = false;
  lab = new EngineLab(overrides, (peer, now) => heartbeats.service(peer, now));
  heartbeats = new Heartbeats(lab.context, lab.peers, {
    handshakeNeeded: () => told.push('rehandshake'),
    peerLost: peer => {
      told.push('gone');
      lab.peers.remove(peer);
    },
    heartbeatOverdue: () => undefined,
    linkSilent: (_peer, since, now) => silences.push({ since, now }),
    linkChanged: peer => {
      told.push('linkChanged');
      lab.peers.refreshLink(peer);
    },
    feedRefused: () => told.push('refused'),
    heartbeatSent: () => undefined,
    heartbeatReceived: () => undefined,
    fanOut: { isActive: false, wantsSessions: () => false },
    heartbeatAnswered: peer => measured.push(peer.roundTrip.minimumMs),
    membership: {
      digest: DIGEST,
      digestReceived: (_peer, digest) => told.push(`digest ${digest.toString(16)}`),
      updates: { piggyback: (peer, now) => newsTold.push({ to: peer.id, now }) },
    },
    peerReadinessChanged: () => told.push('readiness'),
    isReady: () => isReady,
  });
}

beforeEach(() => startLab());

/** The peer is heard: any packet of it. */
function hear(peer: Peer, now: number): void {
  peer.lastReceivedAt = now;
}

/** A heartbeat of the peer arrives, in a packet later than all before unless told otherwise. */
function receive(peer: Peer, roles: number, now: number, packet = ++counter, type: number = Frame.heartbeat): void {
  hear(peer, now);
  const { reader } = frameReader([type, 77, roles, 1]);
  heartbeats.onHeartbeat(peer, reader, { session: peer.current, counter: packet, waitedMs: 0 }, now);
}

/** The peer answers our latest heartbeat. */
function answer(peer: Peer, roles: number, now: number, token = peer.heartbeat.unanswered.latest): void {
  hear(peer, now);
  const { reader, length } = frameReader([Frame.heartbeatReply, token, roles, 1]);
  heartbeats.onReply(peer, reader, length, { session: peer.current, counter: ++counter, waitedMs: 0 }, now);
}

function asFeed(peer: Peer, now: number): void {
  peer.roles.isFeed = true;
  lab.peers.refreshLink(peer);
  heartbeats.ping(peer, now);
}

/** Advances time and returns when heartbeats were sent. */
function timesUntil(peer: Peer, until: number): number[] {
  const times: number[] = [];
  while (lab.context.timers.deadline() <= until) {
    const now = lab.context.timers.deadline();
    lab.advanceTo(now);
    for (const _ of heartbeatsTo(peer)) times.push(now);
  }
  return times;
}

const heartbeatsTo = (peer: Peer) => framesTo(peer).filter(([type]) => type === Frame.heartbeat);
const repliesTo = (peer: Peer) => framesTo(peer).filter(([type]) => type === Frame.heartbeatReply);

describe('a heartbeat', () => {
  it('carries a token, the roles and the membership digest', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    peer.roles.isFeed = peer.roles.isRingFeed = true;
    heartbeats.ping(peer, 0);
    const roles = Role.feed | Role.ring | Role.subscribed;
    expect(framesTo(peer)).toEqual([[Frame.heartbeat, peer.heartbeat.unanswered.latest, roles, DIGEST]]);
  });

  it('is answered with its token, our roles and our digest', () => {
    const peer = lab.meet(1);
    receive(peer, Role.feed, 0);
    expect(repliesTo(peer)).toEqual([[Frame.heartbeatReply, 77, Role.subscribed, DIGEST]]);
  });

  it('reports the digest of the peer, as does its reply', () => {
    const peer = lab.meet(1);
    receive(peer, 0, 0);
    heartbeats.ping(peer, 0);
    answer(peer, 0, 10);
    expect(told).toEqual(['digest 1', 'digest 1']);
  });

  it("announces and retracts a swamped peer's delay", () => {
    const peer = lab.meet(1);
    const { pressure } = lab.context;
    receive(peer, 7 << DELAY_SHIFT, 0);
    expect(pressure.deadline('silence', peer.id, 0, 0)).toBe(7_000);
    answer(peer, 0, 1);
    expect(pressure.deadline('silence', peer.id, 0, 1)).toBe(0);
  });

  it('that three peers leave unanswered shows a starved node that it is swamped', () => {
    const { ownDelay } = lab.context;
    ownDelay.recordInput(0);
    while (!ownDelay.isStarved) ownDelay.woke(50, 0, 0);
    for (const id of [1, 2, 3]) asFeed(lab.meet(id), 1);
    for (let now = 100; now <= 3_000; now += 100) {
      ownDelay.recordInput(now);
      lab.advanceTo(now);
    }
    expect(ownDelay.seconds).toBeGreaterThan(1);
  });

  it('does not go to a peer that is no link, once it has answered', () => {
    const peer = lab.meet(1);
    heartbeats.ping(peer, 0);
    answer(peer, 0, 10);
    framesTo(peer);
    lab.advanceTo(UNUSED_PEER_MS - 1);
    expect(heartbeatsTo(peer)).toEqual([]);
  });

  it('measures the round trip when it is answered, and only once', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    answer(peer, 0, 80);
    answer(peer, 0, 8_000);
    expect(peer.roundTrip.smoothedMs).toBe(80);
    expect(measured).toEqual([80]);
  });

  it('also measures the round trip without the waits of both ends', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    const { reader, length } = frameReader([Frame.heartbeatReply, peer.heartbeat.unanswered.latest, 0, 1, 50_000]);
    heartbeats.onReply(peer, reader, length, { session: peer.current, counter: ++counter, waitedMs: 20 }, 80);
    expect([peer.roundTrip.lastMs, peer.roundTrip.lastNetMs]).toEqual([80, 10]);
  });

  it('is answered with how long it may have waited', () => {
    const peer = lab.meet(1);
    heartbeats.onHeartbeat(
      peer,
      frameReader([Frame.heartbeat, 77, 0, 1]).reader,
      { session: peer.current, counter: ++counter, waitedMs: 50 },
      80,
    );
    expect(framesTo(peer).find(([type]) => type === Frame.heartbeatReply)![4]).toBe(50_000);
  });

  it('is answered by the answer to any repetition of it, which measures the round trip of that one', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    peer.roles.isFeed = true;
    heartbeats.ping(peer, 0);
    const first = peer.heartbeat.unanswered.latest;
    lab.advanceTo(FAST_RETRY_MS + PING_MS);
    expect(peer.heartbeat.unanswered.count).toBe(3);
    answer(peer, Role.subscribed, 700, first);
    expect([peer.roundTrip.smoothedMs, peer.heartbeat.isAnswered, peer.roles.isFeedActive]).toEqual([700, true, true]);
  });

  it('ignores a reply from before a role change', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    const early = peer.heartbeat.unanswered.latest;
    heartbeats.ping(peer, 50);
    answer(peer, 0, 60, early);
    expect(peer.roundTrip.smoothedMs).toBeUndefined();
    expect(peer.heartbeat.isAnswered).toBe(false);
  });
});

/** When the next heartbeat leaves, which the peer answers at once. */
function nextExchange(peer: Peer, roles: number = NEIGHBOUR): number {
  const at = timesUntil(peer, lab.context.timers.deadline())[0] ?? nextExchange(peer, roles);
  answer(peer, roles, at);
  return at;
}

function linkThatAnswered(roles: number = Role.feed): Peer {
  const peer = lab.meet(1, { isSubscriber: true });
  heartbeats.ping(peer, 0);
  answer(peer, roles, 0);
  framesTo(peer);
  return peer;
}

/** Two ring neighbours send heartbeats `gapMs` apart. Returns the wait for the next exchange with the second. */
function waitAfter(gapMs: number, now = 10): number {
  const [first, second] = [2, 3].map(number => lab.peers.get(idOf(number)) ?? lab.meet(number)) as [Peer, Peer];
  for (const peer of [second, first]) receive(peer, NEIGHBOUR, now);
  receive(second, NEIGHBOUR, now + gapMs);
  return second.heartbeat.nextAt - now - gapMs;
}

describe('readiness', () => {
  it('is sent with every heartbeat and reply', () => {
    const peer = linkThatAnswered();
    isReady = true;
    heartbeats.ping(peer, 10);
    receive(peer, Role.feed, 20);
    const roles = framesTo(peer).map(frame => Number(frame[2]) & Role.ready);
    expect(roles).toEqual([Role.ready, Role.ready]);
  });

  it('of a peer is passed on when it changes', () => {
    const peer = linkThatAnswered();
    told = [];
    receive(peer, Role.feed | Role.ready, 20);
    receive(peer, Role.feed | Role.ready, 30);
    expect([peer.roles.isReady, told.filter(what => what === 'readiness')]).toEqual([true, ['readiness']]);
    receive(peer, Role.feed, 40);
    expect([peer.roles.isReady, told.filter(what => what === 'readiness').length]).toEqual([false, 2]);
  });
});

describe('the two ends of a link', () => {
  const STEP = RING_RATIO * INTERVAL;

  it('alternate: the responder starts the next exchange', () => {
    const peer = linkThatAnswered(NEIGHBOUR);
    receive(peer, NEIGHBOUR, 10);
    expect(nextExchange(peer)).toBe(10 + STEP);
  });

  it('alternate: the initiator starts a little later, with jitter, if the responder does not', () => {
    const peer = linkThatAnswered(NEIGHBOUR);
    const times = Array.from({ length: 40 }, () => nextExchange(peer));
    const delays = times.slice(1).map((time, i) => time - times[i]! - STEP);
    expect(Math.min(...delays)).toBeGreaterThanOrEqual(0.5 * RING_TURN_RATIO * INTERVAL);
    expect(Math.max(...delays)).toBeLessThanOrEqual(1.5 * RING_TURN_RATIO * INTERVAL);
    expect(new Set(delays.map(Math.round)).size).toBeGreaterThan(20);
  });

  it.each([
    [STEP, 2 * STEP],
    [STEP - 200, 2 * STEP],
    [STEP + 200, 2 * STEP - 100],
    [10 * STEP, 1.5 * STEP],
  ])('%d ms after an exchange with the other ring neighbour, wait %d ms', (gapMs, waitMs) => {
    expect(waitAfter(gapMs)).toBe(waitMs);
  });

  it('do not rely on the other ring neighbour for a while after a loss', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    lab.advanceTo(FAST_RETRY_MS);
    answer(peer, Role.feed, FAST_RETRY_MS);
    expect(waitAfter(STEP, FAST_RETRY_MS)).toBe(STEP);
    expect(waitAfter(STEP, FAST_RETRY_MS + LOSSY_INTERVALS * INTERVAL)).toBe(2 * STEP);
  });

  it.each([
    ['our successor', () => linkThatAnswered(NEIGHBOUR)],
    [
      'our predecessor',
      () => {
        const peer = lab.meet(1);
        peer.roles.isRingFeed = true;
        asFeed(peer, 0);
        answer(peer, Role.subscribed, 0);
        return peer;
      },
    ],
  ])('use the short interval when one is %s on the ring', (_who, meetNeighbour) => {
    expect(meetNeighbour().heartbeat.nextAt).toBeLessThan(INTERVAL);
  });

  it.each([
    [1, OTHER_INTERVALS],
    [5, 3 * OTHER_INTERVALS],
    [LINK_INTERVALS + 2, LINK_INTERVALS],
    [30, LINK_INTERVALS],
  ])(
    'talk rarely where none is: with %d links they take turns, and each has its own after %d intervals',
    (count, intervals) => {
      for (let i = 2; i <= count; i++) lab.meet(i, { isSubscriber: true });
      const due = linkThatAnswered().heartbeat.nextAt;
      expect(due).toBeGreaterThan((1 - HEARTBEAT_JITTER) * intervals * INTERVAL);
      expect(due).toBeLessThan(TURN_RATIO * (1 + HEARTBEAT_JITTER) * intervals * INTERVAL + 10);
    },
  );

  it('talk often from when they became neighbours', () => {
    const peer = linkThatAnswered();
    peer.roles.isFeed = peer.roles.isRingFeed = true;
    heartbeats.ping(peer, 100);
    expect(peer.heartbeat.nextAt).toBeLessThan(100 + INTERVAL);
  });

  it('do not begin both at once: the jitters are not as wide as the step between them', () => {
    expect(1 + HEARTBEAT_JITTER).toBeLessThan(TURN_RATIO * (1 - HEARTBEAT_JITTER));
  });

  it('do not wait for each other while an answer is missing', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    const due = peer.heartbeat.nextAt;
    receive(peer, Role.feed, 100);
    expect(peer.heartbeat.nextAt).toBe(due);
  });
});

describe('the share of heartbeats that are answered', () => {
  it('rises with each that is answered at once, and stays below 1', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    const before = peer.heartbeat.answerRate;
    heartbeats.ping(peer, 0);
    answer(peer, Role.feed, 10);
    expect(peer.heartbeat.answerRate).toBeCloseTo(before + (1 - before) / 16, 9);
    for (let i = 1; i < 200; i++) {
      heartbeats.ping(peer, i * 100);
      answer(peer, Role.feed, i * 100 + 10);
    }
    expect(peer.heartbeat.answerRate).toBeGreaterThan(0.99);
    expect(peer.heartbeat.answerRate).toBeLessThan(1);
  });

  it('falls with each that had to be repeated', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    peer.heartbeat.answerRate = 1;
    heartbeats.ping(peer, 0);
    lab.advanceTo(FAST_RETRY_MS + PING_MS);
    expect(peer.heartbeat.unanswered.count).toBe(3);
    answer(peer, Role.feed, 500);
    // Two misses and a hit.
    expect(peer.heartbeat.answerRate).toBeCloseTo((15 / 16) ** 3 + 1 / 16, 9);
  });

  it('comes near the truth on a link that loses a third of the exchanges', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    const random = new SeededRandom(7);
    let now = 0;
    let sum = 0;
    for (let i = 0; i < 300; i++) {
      now += 50;
      heartbeats.ping(peer, now);
      while (random.unit() < 1 / 3) {
        const { sentAt } = peer.heartbeat;
        while (peer.heartbeat.sentAt === sentAt) lab.advanceTo((now = lab.context.timers.deadline()));
      }
      answer(peer, Role.feed, now + 10);
      framesTo(peer);
      sum += peer.heartbeat.answerRate;
    }
    expect(sum / 300).toBeGreaterThan(0.6);
    expect(sum / 300).toBeLessThan(0.73);
  });

  it('is unaffected by a peer that was never pinged', () => {
    const peer = lab.meet(1);
    const before = peer.heartbeat.answerRate;
    receive(peer, Role.feed, 0);
    answer(peer, Role.feed, 10);
    expect(peer.heartbeat.answerRate).toBe(before);
  });
});

describe('a role change', () => {
  it('is repeated, each time after twice as long, until it is answered', () => {
    const peer = lab.meet(1);
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 4_499)).toEqual([FAST_RETRY_MS, 3 * FAST_RETRY_MS, 7 * FAST_RETRY_MS]);
    answer(peer, 0, 2_500);
    expect(timesUntil(peer, 5_000)).toEqual([]);
  });

  it('is repeated likewise to a link that is heard otherwise', () => {
    startLab({ heartbeat: { intervalMs: 5_000, missed: 3 } });
    const peer = lab.meet(1);
    asFeed(peer, 0);
    framesTo(peer);
    const times: number[] = [];
    for (let now = 10; now < 4_499; now += 10) {
      hear(peer, now);
      times.push(...timesUntil(peer, now));
    }
    expect(times).toEqual([FAST_RETRY_MS, 3 * FAST_RETRY_MS, 7 * FAST_RETRY_MS]);
  });

  it('has limited retries for a peer that is not a link', () => {
    const peer = lab.meet(1);
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, UNUSED_PEER_MS - 1).length).toBe(FAST_RETRIES);
  });

  it('waits two round trips on a path that is slow', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    peer.roundTrip.sample(400, 0);
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 900)).toEqual([800]);
  });

  it('waits twice as long as the handshake took where no round trip was measured yet', () => {
    const peer = lab.meet(1, { isSubscriber: true, answeredAfterMs: 400 });
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 900)).toEqual([800]);
    answer(peer, 890, 890);
    heartbeats.ping(peer, 1_000);
    framesTo(peer);
    expect(timesUntil(peer, 1_400)).toEqual([1_300]);
  });

  it('is repeated sooner where the interval is short', () => {
    startLab({ heartbeat: { intervalMs: 100, missed: 10 } });
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 45)).toEqual([FAST_RETRY_RATIO * 100]);
  });

  it('is never repeated later than the next heartbeat is due', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    peer.roles.isRingSubscriber = true;
    peer.roundTrip.sample(5_000, 0);
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, TURN_RATIO * INTERVAL * (1 + HEARTBEAT_JITTER))[0]).toBeDefined();
  });
});

describe('a subscriber', () => {
  it('is a peer that calls us its feed, until it does no more', () => {
    const peer = lab.meet(1);
    receive(peer, Role.feed, 0);
    expect([peer.roles.isSubscriber, lab.peers.links.length]).toEqual([true, 1]);
    receive(peer, 0, 100);
    expect([peer.roles.isSubscriber, lab.peers.links.length]).toEqual([false, 0]);
    expect(told.filter(what => what === 'linkChanged').length).toBe(2);
  });

  it('is refused when there are enough, unless we are its predecessor on the ring', () => {
    const plain = subscriberLimit(5) - RING_PLACES;
    for (let i = 1; i <= plain; i++) receive(lab.meet(i), Role.feed, 0);
    const [late, neighbour] = [lab.meet(100), lab.meet(0x81)];
    receive(late, Role.feed, 0);
    receive(neighbour, Role.feed | Role.ring, 0);
    expect([late.roles.isSubscriber, neighbour.roles.isSubscriber]).toEqual([false, true]);
    expect(repliesTo(late)).toMatchObject([{ 2: 0 }]);
  });

  it('stays one when there are enough', () => {
    const peers = Array.from({ length: subscriberLimit(5) - RING_PLACES }, (_, i) => lab.meet(i + 1));
    for (const round of [0, 1]) for (const peer of peers) receive(peer, Role.feed, round);
    expect(peers.length).toBeGreaterThan(0);
    expect(peers.every(peer => peer.roles.isSubscriber)).toBe(true);
  });

  it('that is the ring successor evicts and notifies a farther one', () => {
    // Our own id is 0x80: 0x90 follows us, and then 0xa0 and so on, and the small ones come last.
    const claimants = Array.from({ length: subscriberLimit(5) }, (_, i) => lab.meet(0xa0 + i));
    for (const peer of claimants) receive(peer, Role.feed | Role.ring, 0);
    const [last, far, next] = [claimants.at(-1)!, lab.meet(0x10), lab.meet(0x90)];
    framesTo(last);
    receive(far, Role.feed | Role.ring, 0);
    expect(far.roles.isSubscriber).toBe(false);
    receive(next, Role.feed | Role.ring, 0);
    expect([next.roles.isSubscriber, last.roles.isSubscriber]).toEqual([true, false]);
    expect(heartbeatsTo(last)).toMatchObject([{ 2: 0 }]);
  });

  it('loses its place when it keeps one for ring successors without being one', () => {
    const plain = Array.from({ length: subscriberLimit(5) - RING_PLACES }, (_, i) => lab.meet(i + 1));
    for (const peer of plain) receive(peer, Role.feed, 0);
    const peer = lab.meet(0x90);
    receive(peer, Role.feed | Role.ring, 0);
    receive(peer, Role.feed, 1);
    expect(peer.roles).toMatchObject({ isSubscriber: false, isRingSubscriber: false });
  });

  it('is taken even if its heartbeat was overtaken by other packets', () => {
    const peer = lab.meet(1);
    receive(peer, Role.feed, 0, 5);
    expect(peer.roles.isSubscriber).toBe(true);
    expect(peer.current.highestReceived).not.toBe(5);
    expect(repliesTo(peer)).toMatchObject([{ 2: Role.subscribed }]);
  });

  it('has its roles from the later of two frames in one packet', () => {
    const peer = lab.meet(1);
    receive(peer, 0, 0, 5);
    receive(peer, Role.feed, 0, 5);
    expect(peer.roles.isSubscriber).toBe(true);
  });

  it('is not taken off by a heartbeat that was overtaken by a later one', () => {
    const peer = lab.meet(1);
    receive(peer, Role.feed, 0, 9);
    receive(peer, 0, 1, 8);
    expect(peer.roles.isSubscriber).toBe(true);
    expect(repliesTo(peer)[1]).toMatchObject({ 2: Role.subscribed });
  });

  it('has its roles from the current session, not from late packets of the one before', () => {
    const peer = lab.meet(1);
    const before = peer.current;
    lab.peers.attach(lab.session(peer.id, 100), peer.endpoint, peer.zone, 100);
    receive(peer, Role.feed, 100, 0);
    heartbeats.onHeartbeat(
      peer,
      frameReader([Frame.heartbeat, 1, 0, 1]).reader,
      { session: before, counter: 1_000, waitedMs: 0 },
      200,
    );
    expect(peer.roles.isSubscriber).toBe(true);
  });
});

describe('a feed', () => {
  it('is active once it says that it counts us as its subscriber', () => {
    const peer = lab.meet(1);
    asFeed(peer, 0);
    expect(peer.roles.isFeedActive).toBe(false);
    answer(peer, Role.subscribed, 10);
    expect(peer.roles.isFeedActive).toBe(true);
    expect(told).toContain('linkChanged');
  });

  it('has refused when it answers that it does not', () => {
    const peer = lab.meet(1);
    asFeed(peer, 0);
    answer(peer, 0, 10);
    expect(peer.roles.isFeedActive).toBe(false);
    expect(told).toContain('refused');
  });

  it('is asked again when it seems to have forgotten us', () => {
    const peer = lab.meet(1);
    asFeed(peer, 0);
    answer(peer, Role.subscribed, 10);
    framesTo(peer);
    receive(peer, 0, 20);
    expect(heartbeatsTo(peer)).toMatchObject([{ 2: Role.feed }]);
    expect(peer.roles.isFeedActive).toBe(true);
    answer(peer, 0, 30);
    expect(peer.roles.isFeedActive).toBe(false);
    expect(told).toContain('refused');
  });

  it('has refused when it takes back what it agreed to', () => {
    const peer = lab.meet(1);
    asFeed(peer, 0);
    answer(peer, Role.subscribed, 10);
    heartbeats.ping(peer, 20);
    answer(peer, 0, 30);
    expect(peer.roles.isFeedActive).toBe(false);
    expect(told).toContain('refused');
  });
});

/** When it is asked, from the first heartbeat without an answer on. */
const asked = (count: number) =>
  Array.from({ length: count }, (_, i) => (i === 0 ? 0 : FAST_RETRY_MS + (i - 1) * PING_MS));

describe('a silent link', () => {
  it('is pinged rapidly', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 1_000)).toEqual(asked(6).slice(1));
  });

  it('is reported after the direct probes and on each retry, with the time of the first ping', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    lab.advanceTo(asked(DIRECT_PROBES).at(-1)!);
    expect(silences).toEqual([]);
    lab.advanceTo(1_000);
    expect(silences).toEqual(
      asked(6)
        .slice(DIRECT_PROBES)
        .map(now => ({ since: 0, now })),
    );
  });

  it('is neither retried nor reported within two round trips', () => {
    const peer = lab.meet(1, { isSubscriber: true, answeredAfterMs: 2_000 });
    for (let i = 2; i <= LINK_INTERVALS; i++) lab.meet(i, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 4_400)).toEqual([4_000, 4_150, 4_300]);
    expect(silences.map(({ now }) => now)).toEqual([4_300]);
  });

  it('returns to the regular interval after the ping limit', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    framesTo(peer);
    const times = [0, ...timesUntil(peer, 60_000)];
    expect(times.slice(0, MAX_PINGS)).toEqual(asked(MAX_PINGS));
    const gaps = times.slice(MAX_PINGS + 1).map((time, i) => time - times[MAX_PINGS + i]!);
    expect(Math.min(...gaps)).toBeGreaterThanOrEqual(TURN_RATIO * INTERVAL * (1 - HEARTBEAT_JITTER) - 1e-6);
    expect(told).toEqual([]);
  });

  it('is not silent when anything comes from it, though no answer does', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    for (let now = 100; now <= 60_000; now += 200) {
      hear(peer, now);
      lab.advanceTo(now);
    }
    expect(silences).toEqual([]);
  });

  it('is counted anew when it was heard in between', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    lab.advanceTo(asked(DIRECT_PROBES).at(-1)!);
    hear(peer, 500);
    lab.advanceTo(60_000);
    expect(silences[0]!.since).toBeGreaterThan(500);
  });

  it('counts as silent only from the first ping', () => {
    const peer = lab.meet(1);
    heartbeats.ping(peer, 0);
    answer(peer, 0, 10);
    asFeed(peer, 5_000);
    lab.advanceTo(5_000 + 1_000);
    expect(silences[0]!.since).toBe(5_000);
  });

  it('is asked faster where the interval is short: as often in an interval', () => {
    startLab({ heartbeat: { intervalMs: 200, missed: 3 } });
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 160)).toEqual([60, 90, 120, 150]);
  });
});

describe('an indirect probe target', () => {
  it('is pinged like a silent link, but not reported as silent', () => {
    const peer = lab.meet(1);
    peer.isProbed = true;
    heartbeats.ping(peer, 0);
    framesTo(peer);
    expect(timesUntil(peer, 900)).toEqual([300, 450, 600, 750, 900]);
    expect(silences).toEqual([]);
  });

  it('is no longer pinged once the probe ends', () => {
    const peer = lab.meet(1);
    peer.isProbed = true;
    heartbeats.ping(peer, 0);
    lab.advanceTo(600);
    framesTo(peer);
    peer.isProbed = false;
    expect(timesUntil(peer, 750).length).toBeLessThanOrEqual(1);
    expect(timesUntil(peer, UNUSED_PEER_MS - 1).length).toBeLessThanOrEqual(FAST_RETRIES);
  });
});

describe('a session', () => {
  it('that never served a link is given up after some seconds of silence', () => {
    const peer = lab.meet(1);
    heartbeats.ping(peer, 0);
    answer(peer, 0, 10);
    hear(peer, 3_000);
    lab.advanceTo(3_000 + UNUSED_PEER_MS - 1);
    expect(told).not.toContain('gone');
    lab.advanceTo(3_000 + UNUSED_PEER_MS);
    expect(told.at(-1)).toBe('gone');
  });

  it('that serves no link any more is given up after a minute', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    answer(peer, 0, 10);
    peer.roles.isSubscriber = false;
    lab.peers.refreshLink(peer);
    heartbeats.ping(peer, 20);
    answer(peer, 0, 30);
    lab.advanceTo(IDLE_PEER_MS - 1);
    expect(told).not.toContain('gone');
    lab.advanceTo(IDLE_PEER_MS + 20);
    expect(told.at(-1)).toBe('gone');
  });

  it('is rekeyed when due, with retries', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    const { rekeyAt } = peer.current;
    for (let now = 0; now < rekeyAt; now += 1_000) {
      hear(peer, now);
      lab.advanceTo(now);
    }
    expect(told).not.toContain('rehandshake');
    hear(peer, rekeyAt);
    lab.advanceTo(rekeyAt + 10_000);
    expect(told.filter(what => what === 'rehandshake').length).toBeGreaterThanOrEqual(5);
  });

  it('that expires removes the peer without declaring it dead', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    heartbeats.ping(peer, 0);
    for (let now = 0; now <= REJECT_AFTER_MS; now += 1_000) {
      hear(peer, now);
      lab.advanceTo(now);
    }
    expect(told.at(-1)).toBe('gone');
  });

  it('before the current one is wiped when nobody uses it any more', () => {
    const peer = lab.meet(1, { isSubscriber: true });
    const before = peer.current;
    lab.peers.attach(lab.session(peer.id, 1_000), peer.endpoint, peer.zone, 1_000);
    heartbeats.ping(peer, 1_000);
    for (let now = 1_000; now <= 1_000 + PREVIOUS_SESSION_MS; now += 1_000) {
      hear(peer, now);
      lab.advanceTo(now);
    }
    expect(before.isClosed).toBe(true);
    expect(peer.previous).toBeUndefined();
  });
});
