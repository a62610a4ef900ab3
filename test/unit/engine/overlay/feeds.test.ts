import { beforeEach, describe, expect, it } from 'vitest';
import type { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import {
  AVOID_MS,
  DIAL_TIMEOUT_FACTOR,
  FEED_RETRY_MS,
  type Feeds,
  SELECTION_DELAY_MS,
  UNWANTED_MS,
} from '../../../../lib/engine/overlay/feeds.js';
import { UNUSED_PEER_MS } from '../../../../lib/engine/peers/heartbeats.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { idOf } from '../../../support/engine/engine-lab.js';
import { FeedsLab } from './feeds-lab.js';

let lab: FeedsLab;
let table: MemberTable;
let feeds: Feeds;
let dialled: string[];
let told: Peer[];
let changed: Peer[];

function startFeeds(subscriptions: number): void {
  lab = new FeedsLab({ subscriptions, strategy: 'uniform' });
  ({ table, feeds, dialled, told, changed } = lab);
}

beforeEach(() => startFeeds(2));

/** The handshake succeeded, and the peer agrees to be our feed when it is asked. */
function connect(number: number, now: number): Peer {
  const peer = lab.meet(number, { now });
  feeds.peersChanged(now);
  lab.advanceTo(now);
  if (peer.roles.isFeed) agree(peer, now);
  return peer;
}

function agree(peer: Peer, now: number): void {
  peer.roles.isFeedActive = true;
  feeds.peersChanged(now);
  lab.advanceTo(now);
}

/** Number of the feed that is not the ring's, which is 8. */
const chosenNumber = () => lab.feedNumbers().find(number => number !== 8)!;

/** It is asked, and refuses. */
function refuse(number: number, now: number): void {
  const peer = lab.peers.get(idOf(number))!;
  expect(peer.roles.isFeed).toBe(true);
  feeds.refused(peer, now);
}

describe('the choice of feeds', () => {
  it('flags the ring predecessor, and signals when it changes', () => {
    lab.know(0, 5);
    lab.advanceTo(100);
    const first = connect(5, 100);
    expect(first.roles.isRingFeed).toBe(true);
    lab.know(200, 6);
    lab.advanceTo(300);
    const second = connect(6, 300);
    expect([first.roles.isRingFeed, second.roles.isRingFeed]).toEqual([false, true]);
    expect(told).toEqual([first, first, second]);
  });
});

describe('a node without subscribers', () => {
  it('dials its ring successor after a while, until it has one', () => {
    startFeeds(1);
    lab.know(0, 5, 0x90, 0xa0);
    lab.advanceTo(100);
    connect(5, 100);
    dialled.length = 0;
    lab.advanceTo(100 + UNWANTED_MS - 1);
    expect(dialled).toEqual([]);
    lab.advanceTo(100 + UNWANTED_MS + 2 * FEED_RETRY_MS);
    expect(new Set(dialled)).toEqual(new Set([idOf(0x90)]));
    lab.meet(0x90, { isSubscriber: true });
    feeds.peersChanged(10_000);
    lab.advanceTo(10_000);
    dialled.length = 0;
    lab.advanceTo(60_000);
    expect(dialled).toEqual([]);
    expect(lab.context.timers.size).toBe(0);
  });
});

describe('a chosen member that answers no Hello', () => {
  /** At an interval of a second and three missed. */
  const PATIENCE_MS = DIAL_TIMEOUT_FACTOR * 3_000;

  beforeEach(() => {
    startFeeds(1);
    lab.know(0, 5);
  });

  it('is not reported if it connects in time, which resets the timeout', () => {
    lab.advanceTo(PATIENCE_MS - 1_000);
    const peer = connect(5, PATIENCE_MS - 1_000);
    lab.advanceTo(20_000);
    lab.peers.remove(peer);
    feeds.peersChanged(20_000);
    lab.advanceTo(20_000 + PATIENCE_MS - 1);
    expect(lab.silences).toEqual([]);
    lab.advanceTo(20_000 + PATIENCE_MS);
    expect(lab.silences).toMatchObject([{ since: 20_000 }]);
  });
});

describe('feeds that are not chosen any more', () => {
  beforeEach(() => {
    startFeeds(1);
    lab.know(0, 5);
    lab.advanceTo(100);
    connect(5, 100);
    lab.know(200, 6);
    lab.advanceTo(300);
  });

  it('go when there is no room for a chosen one', () => {
    for (const number of [7, 8]) {
      lab.know(number * 100, number);
      lab.advanceTo(number * 100 + SELECTION_DELAY_MS);
      lab.meet(number, { now: number * 100 + SELECTION_DELAY_MS });
      feeds.peersChanged(number * 100 + SELECTION_DELAY_MS);
      lab.advanceTo(number * 100 + SELECTION_DELAY_MS);
    }
    expect(lab.feedNumbers().length).toBeLessThanOrEqual(2);
    expect(lab.feedNumbers()).toContain(8);
  });

  it('are reported to the engine, since readiness may change', () => {
    const peer = lab.peers.get(idOf(5))!;
    connect(6, 400);
    expect(changed).toEqual([peer]);
  });

  it('are notified, and keep their subscriber role', () => {
    const peer = lab.peers.get(idOf(5))!;
    peer.roles.isSubscriber = true;
    connect(6, 400);
    expect(peer).toMatchObject({ roles: { isFeed: false, isRingFeed: false }, isLink: true });
    expect(told.at(-1)).toBe(peer);
  });
});

describe('a member that is avoided', () => {
  beforeEach(() => {
    startFeeds(1);
    lab.know(0, 5, 6);
    lab.advanceTo(100);
    connect(6, 100);
  });

  it('is ignored if it is unknown', () => {
    feeds.avoid(idOf(99), 1_000);
    feeds.reached(idOf(99), 1_000);
    lab.advanceTo(10_000);
    expect(lab.feedNumbers()).toEqual([6]);
  });
});

describe('a feed that refuses', () => {
  beforeEach(() => {
    startFeeds(2);
    lab.know(0, 5, 6, 7, 8);
    lab.advanceTo(100);
  });

  it('is asked again after a while, which doubles each time', () => {
    for (const number of [5, 6, 7, 8]) lab.meet(number, { now: 100 });
    feeds.peersChanged(100);
    lab.advanceTo(100);
    const first = chosenNumber();
    let now = 200;
    for (const factor of [1, 2, 4]) {
      refuse(first, now);
      now += AVOID_MS * factor;
      lab.advanceTo(now - 1);
      expect(chosenNumber()).not.toBe(first);
      lab.advanceTo((now += SELECTION_DELAY_MS));
    }
    expect(table.get(idOf(first))!.history.refusals).toBe(3);
    agree(lab.peers.get(idOf(first))!, now);
    expect(table.get(idOf(first))!.history.refusals).toBe(0);
  });
});

describe('a peer that was idle for long', () => {
  it('is dialled as well as asked: it may have dropped the session', () => {
    startFeeds(1);
    const peer = lab.meet(5);
    lab.know(UNUSED_PEER_MS / 2, 5);
    lab.advanceTo(UNUSED_PEER_MS);
    expect(peer.roles.isFeed).toBe(true);
    expect(dialled).toEqual([idOf(5)]);
  });
});

describe('fallback feeds', () => {
  it('are never observers', () => {
    startFeeds(5);
    const numbers = [1, 2, 3, 4, 5];
    const peers = numbers.map(number => lab.meet(number));
    lab.know(0, ...numbers);
    for (let number = 6; number <= 12; number++) lab.meetObserver(number);
    lab.settle(100);
    const chosen = lab.feedNumbers();
    expect(chosen).toHaveLength(5);
    for (const peer of peers) Object.assign(peer.heartbeat, { isAnswered: false, pings: 9, firstPingAt: 100 });
    feeds.peersChanged(200);
    lab.advanceTo(200);
    expect(lab.feedNumbers()).toEqual(chosen);
  });

  it('replace unresponsive feeds without evicting each other, until those respond again', () => {
    startFeeds(5);
    const numbers = Array.from({ length: 12 }, (_, i) => i + 1);
    const peers = numbers.map(number => lab.meet(number));
    lab.know(0, ...numbers);
    lab.settle(100);
    const chosen = lab.feedNumbers();
    const failed = peers.filter(peer => peer.roles.isFeed);
    for (const { heartbeat } of failed) Object.assign(heartbeat, { isAnswered: false, pings: 9, firstPingAt: 100 });
    feeds.peersChanged(200);
    lab.advanceTo(200);
    expect(chosen).toHaveLength(5);
    expect(lab.feedNumbers().length).toBeGreaterThan(5);
    expect(changed).toEqual([]);

    for (const { heartbeat } of failed) heartbeat.isAnswered = true;
    lab.advanceTo(200 + FEED_RETRY_MS);
    expect(lab.feedNumbers()).toEqual(chosen);
  });

  it.each([
    ['are not used while one of its first feeds responds', 1, false],
    ['are used when none of its first feeds responds', 0, true],
  ])('of a joining node %s', (_, responding, isUsed) => {
    startFeeds(5);
    const numbers = Array.from({ length: 12 }, (_each, i) => i + 1);
    const peers = numbers.map(number => lab.meet(number));
    lab.know(0, ...numbers);
    // The chosen feeds are asked, and none has agreed yet.
    lab.advanceTo(100);
    const failed = peers.filter(peer => peer.roles.isFeed).slice(responding);
    for (const { heartbeat } of failed) Object.assign(heartbeat, { isAnswered: false, pings: 9, firstPingAt: 100 });
    feeds.peersChanged(200);
    lab.advanceTo(200);
    expect(lab.feedNumbers().length > 5).toBe(isUsed);
  });
});
