import { beforeEach, describe, expect, it } from 'vitest';
import type { MemberRecord } from '../../../../lib/engine/base/member.js';
import {
  type UpdateResult,
  MAX_UPDATES,
  MAX_UPDATE_PAUSE_MS,
  MembershipUpdates,
  UPDATE_PAUSE_MS,
  PAUSE_PER_UPDATE_MS,
  FANOUT,
  PIGGYBACK_INTERVALS,
  TRICKLE_MS,
} from '../../../../lib/engine/membership/membership-updates.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, endpointOf, framesTo, idOf } from '../../../support/engine/engine-lab.js';

/** More than the fanout. */
const LINKS = 3 * FANOUT;
const INTERVAL_MS = 1_500;

let lab: EngineLab;
let news: MembershipUpdates;
let links: Peer[];
/** The local member records. */
let held: Map<string, MemberRecord>;

beforeEach(() => {
  lab = new EngineLab({ heartbeat: { intervalMs: INTERVAL_MS, missed: 2 } });
  held = new Map();
  news = new MembershipUpdates(lab.context, lab.peers, id => held.get(id));
  links = Array.from({ length: LINKS }, (_, i) => lab.meet(i + 1, { isSubscriber: true }));
});

function record(number: number, change: Partial<MemberRecord> = {}): MemberRecord {
  return { id: idOf(number), incarnation: 1, state: 'up', endpoint: endpointOf(number), zone: 'here', ...change };
}

/** Stores a record as received from a link or observed locally. */
function learn(what: UpdateResult, now: number, from?: Peer, told = record(0x99)): void {
  held.set(told.id, told);
  news.record(told, what, now, from);
}

/** The links that `sendPending()` sends to. */
function sendPending(now: number): Peer[] {
  news.sendPending(now);
  return links.filter(link => framesTo(link).length > 0);
}

/** The number of records piggybacked on a heartbeat to the peer. */
function heartbeat(to: Peer, now: number): number {
  news.piggyback(to, now);
  return framesTo(to).reduce((sum, [type, ...records]) => {
    expect(type).toBe(Frame.membershipUpdates);
    return sum + records.length;
  }, 0);
}

describe('sendPending()', () => {
  it('forwards received updates to some links, round-robin', () => {
    const [teller] = links;
    learn('changed', 0, teller);
    const first = sendPending(0);
    learn('changed', 1_000, teller, record(0x98));
    const second = sendPending(1_000);
    expect([first.length, second.length]).toEqual([FANOUT, FANOUT]);
    expect(new Set([...first, ...second]).size).toBe(2 * FANOUT);
    expect([...first, ...second]).not.toContain(teller);
  });

  it('sends local observations and the own record to all links', () => {
    learn('changed', 0);
    expect(sendPending(0).length).toBe(LINKS);
    held.set(lab.context.options.id, record(0x80));
    news.announce(1_000);
    expect(sendPending(1_000).length).toBe(LINKS);
  });

  it('sends a down update to all links', () => {
    learn('changed', 0, links[0], record(0x99, { state: 'down' }));
    expect(sendPending(0)).toEqual(expect.arrayContaining(links.slice(1)));
  });

  it('trickles to the remaining links, except those that sent the update', () => {
    learn('changed', 0, links[0]);
    const told = sendPending(0);
    const [first, teller, ...others] = links.slice(1).filter(link => !told.includes(link));
    expect(sendPending(TRICKLE_MS - 1)).toEqual([]);
    expect(sendPending(TRICKLE_MS)).toEqual([first]);
    learn('known', TRICKLE_MS, teller);
    const rounds = Array.from({ length: others.length + 1 }, (_, i) => sendPending((i + 2) * TRICKLE_MS));
    expect(rounds).toEqual([...others.map(link => [link]), []]);
  });

  it('is not triggered by a confirmation', () => {
    learn('confirmed', 0, links[0]);
    expect([sendPending(0), lab.context.timers.size]).toEqual([[], 0]);
    expect(heartbeat(links[1]!, 10)).toBe(1);
  });

  it('waits for the pause, then uses the highest pending fanout', () => {
    learn('changed', 0, links[0]);
    sendPending(0);
    learn('changed', 1, links[0], record(0x98));
    learn('changed', 2, undefined, record(0x97));
    expect(sendPending(UPDATE_PAUSE_MS - 1)).toEqual([]);
    expect(sendPending(UPDATE_PAUSE_MS).length).toBe(LINKS);
  });

  it.each([
    ['a few', 25, UPDATE_PAUSE_MS],
    ['many', 100, 100 * PAUSE_PER_UPDATE_MS],
    ['very many', MAX_UPDATES, MAX_UPDATE_PAUSE_MS],
  ])('waits longer after %s, to batch them', (_, count, pauseMs) => {
    for (let i = 0; i < count; i++) learn('changed', 0, undefined, record(0x100 + i));
    expect(sendPending(0).length).toBe(LINKS);
    learn('changed', 1, undefined, record(0x99));
    expect(sendPending(pauseMs - 1)).toEqual([]);
    expect(sendPending(pauseMs).length).toBe(LINKS);
  });
});

describe('a heartbeat', () => {
  it('piggybacks each missing update once', () => {
    learn('changed', 0, links[0]);
    const told = sendPending(0);
    const others = links.slice(1).filter(link => !told.includes(link));
    expect([...told, links[0]!].map(link => heartbeat(link, 10))).toEqual([0, 0, 0, 0]);
    expect(others.map(link => heartbeat(link, 10))).toEqual(others.map(() => 1));
    expect(others.map(link => heartbeat(link, 20))).toEqual(others.map(() => 0));
  });

  it('omits updates that the receiver has sent, but not newer ones', () => {
    learn('changed', 0, links[0]);
    learn('known', 1, links[1]);
    expect(heartbeat(links[1]!, 10)).toBe(0);
    learn('confirmed', 20, links[0], record(0x98, { state: 'suspect', suspectedBy: [idOf(1), idOf(2)] }));
    news.record(record(0x98, { state: 'suspect', suspectedBy: [idOf(1)] }), 'known', 21, links[1]);
    news.record(record(0x98), 'known', 22, links[2]);
    expect([heartbeat(links[1]!, 30), heartbeat(links[2]!, 30)]).toEqual([1, 2]);
  });

  it('omits updates from before the peer connected', () => {
    learn('changed', 0, links[0]);
    const late = lab.meet(0x70, { now: 1, isSubscriber: true });
    expect(heartbeat(late, 10)).toBe(0);
  });

  it('carries no updates to a peer that is not a link', () => {
    learn('changed', 0, links[0]);
    expect(heartbeat(lab.meet(0x70), 10)).toBe(0);
  });

  it('omits expired updates', () => {
    const until = PIGGYBACK_INTERVALS * INTERVAL_MS;
    learn('confirmed', 0, links[0]);
    expect([heartbeat(links[1]!, until), heartbeat(links[2]!, until + 1)]).toEqual([1, 0]);
  });

  it('carries the latest updates after an overflow', () => {
    for (let i = 0; i <= MAX_UPDATES; i++) learn('confirmed', 0, links[0], record(0x1000 + i));
    expect(heartbeat(links[1]!, 0)).toBe(MAX_UPDATES);
  });
});
