import { beforeEach, describe, expect, it } from 'vitest';
import {
  MAX_INCARNATION,
  type Member,
  MEMBER_STATES,
  type MemberState,
  MIN_SUSPICION_RATIO,
} from '../../../../lib/engine/base/member.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { PressureLevel } from '../../../../lib/engine/context/pressure.js';
import { BUSY_PROPAGATION_MS, PROPAGATION_MS } from '../../../../lib/engine/membership/anti-entropy.js';
import { STALL_RATIO } from '../../../../lib/engine/membership/failure-detector.js';
import { ALONE_FACTOR } from '../../../../lib/engine/membership/isolation.js';
import { LocalHealth, WORST_SCORE } from '../../../../lib/engine/membership/local-health.js';
import { MANY_UPDATES, UPDATE_PAUSE_MS } from '../../../../lib/engine/membership/membership-updates.js';
import { MANY_SUSPECTS, Membership, SETTLING_MS, VERDICTS_MS } from '../../../../lib/engine/membership/membership.js';
import { NON_PEER_EXTRA_RATIO, UNCONFIRMED_FACTOR } from '../../../../lib/engine/membership/suspicions.js';
import type { Peer } from '../../../../lib/engine/peers/peer.js';
import { encodeEndpoint } from '../../../../lib/engine/wire/endpoint-codec.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, endpointOf, frameReader, framesTo, idOf } from '../../../support/engine/engine-lab.js';
import { checkMembership } from '../../../support/engine/invariants.js';

const SELF = 0x80;
const OWN_INCARNATION = 1_000;
/** At an interval of a second and three missed. */
const DETECTION_MS = 3_000;

let lab: EngineLab;
let health: LocalHealth;
let membership: Membership;
/** Recorded listener calls. */
let gone: Peer[];
let back: string[];
let outlived: string[];
/** Members that became suspect. */
let doubted: string[];
let changes: number;
let knocked: string[];
let peer: Peer;
/** A source of updates. Not a link, so it receives no gossip. */
let teller: Peer;
/** Advances with each `sendPending()`, so that the pause has always passed. */
let clock: number;

function startLab(overrides: ConstructorParameters<typeof EngineLab>[0] = {}): void {
  lab = new EngineLab(overrides);
  health = new LocalHealth();
  gone = [];
  back = [];
  outlived = [];
  doubted = [];
  changes = 0;
  knocked = [];
  clock = 0;
  membership = startMembership(lab);
  peer = meet(1);
  teller = lab.meet(0x70);
}

function startMembership({ context, peers }: EngineLab, incarnation = OWN_INCARNATION): Membership {
  const host = {
    membersChanged: () => changes++,
    peerLost: (each: Peer) => gone.push(each),
    memberSuspected: ({ id }: Member) => doubted.push(id),
    memberRefuted: (id: string, wasUp: boolean) => (wasUp ? outlived : back).push(id),
    addressVacated: () => undefined,
    handshakeNeeded: ({ id }: Member) => knocked.push(id),
  };
  return new Membership(context, peers, health, incarnation, host);
}

const requestsAt = (now: number) => {
  membership.digestReceived(peer, membership.digest + 1, now);
  return framesTo(peer).filter(([type]) => type === Frame.membersRequest).length;
};

/** Connects a node as a link. */
function meet(number: number, now = clock, incarnation = 1): Peer {
  const met = lab.meet(number, { now, isSubscriber: true });
  membership.peerConnected(met, incarnation, endpointOf(number), now);
  membership.isolation.linksChanged(now);
  sendPending();
  for (const link of lab.peers.links) framesTo(link);
  return met;
}

/** Sends pending updates, so that later ones are not delayed. */
function sendPending(): void {
  membership.updates.sendPending(clock);
  clock += UPDATE_PAUSE_MS;
}

beforeEach(() => startLab());

/** A wire record. The default suspecter is node 7. */
function record(
  number: number,
  incarnation: number,
  state: MemberState = 'up',
  endpoint: unknown = encodeEndpoint(endpointOf(number)),
  suspectedBy: readonly number[] = state === 'suspect' ? [7] : [],
) {
  const said = [nodeIdToBytes(idOf(number)), incarnation, MEMBER_STATES.indexOf(state), endpoint, 'here'];
  return [...said, ...suspectedBy.map(suspecter => nodeIdToBytes(idOf(suspecter)))];
}

const suspicionOf = (number: number, incarnation: number, ...suspectedBy: number[]) =>
  record(number, incarnation, 'suspect', undefined, suspectedBy);

function hear(from: Peer, records: unknown[], now = clock): void {
  const { reader, length } = frameReader([Frame.membershipUpdates, ...records]);
  membership.onUpdates(from, reader, length, now);
  checkMembership(membership);
}

function page(from: Peer, next: number | undefined, records: unknown[], now = clock): void {
  const after = next === undefined ? null : nodeIdToBytes(idOf(next));
  const { reader, length } = frameReader([Frame.membersPage, after, ...records]);
  membership.onPage(from, reader, length, now);
}

const numberIn = (id: Uint8Array) => Buffer.from(id).readUInt32BE().toString(16);

/** Records sent to the peer, as number, incarnation, state and suspecters. */
function newsTo(to: Peer): string[] {
  sendPending();
  return framesTo(to)
    .filter(([type]) => type === Frame.membershipUpdates)
    .flatMap(frame => frame.slice(1) as [Uint8Array, number, number, unknown, string, ...Uint8Array[]][])
    .map(([id, incarnation, state, , , ...suspectedBy]) => {
      const by = suspectedBy.length === 0 ? '' : ` by ${suspectedBy.map(numberIn).join(' ')}`;
      return `${numberIn(id)} ${incarnation} ${MEMBER_STATES[state]}${by}`;
    });
}

/** Ages the suspicions enough for a `down` report to be accepted. */
const doubtRipens = () => void (clock += MIN_SUSPICION_RATIO * DETECTION_MS);

const stateOf = (number: number) => membership.table.get(idOf(number))?.state;

/** Member events since the last call. */
function eventsSince(): string[] {
  const events: string[] = [];
  for (let event = lab.context.events.shift(); event !== undefined; event = lab.context.events.shift()) {
    events.push('member' in event ? `${event.type} ${Number.parseInt(event.member.id.slice(0, 8), 16)}` : event.type);
  }
  return events;
}

function request(from: Peer, after: number | undefined): void {
  const bytes = after === undefined ? new Uint8Array(0) : nodeIdToBytes(idOf(after));
  membership.onRequest(from, frameReader([Frame.membersRequest, bytes]).reader);
}

/** Of each page, where the next one begins and the numbers of its members. */
const pagesTo = (to: Peer) =>
  framesTo(to)
    .filter(([type]) => type === Frame.membersPage)
    .map(([, next, ...records]) => ({
      next: next === null ? undefined : Buffer.from(next as Uint8Array).readUInt32BE(),
      numbers: (records as [Uint8Array][]).map(([id]) => Buffer.from(id).readUInt32BE()),
    }));

describe('a membership update', () => {
  it('is forwarded once to the links that did not send it', () => {
    const [second, third] = [meet(2), meet(3)];
    hear(peer, [record(9, 5)]);
    hear(second, [record(9, 5)]);
    expect([newsTo(third), newsTo(second), newsTo(peer)]).toEqual([['9 5 up'], [], []]);
    hear(second, [record(9, 5)]);
    expect([newsTo(third), newsTo(peer)]).toEqual([[], []]);
  });

  it('emits events only for changes', () => {
    eventsSince();
    hear(peer, [record(9, 5), record(9, 5, 'suspect')]);
    doubtRipens();
    hear(peer, [record(9, 5, 'down'), record(9, 5, 'left'), record(9, 6)]);
    hear(peer, [record(9, 6), record(9, 5, 'down'), record(10, 1, 'left')]);
    expect(eventsSince()).toEqual(['up 9', 'suspect 9', 'down 9', 'up 9']);
  });

  it('between up and suspect does not trigger feed selection', () => {
    hear(peer, [record(9, 5)]);
    changes = 0;
    hear(peer, [suspicionOf(9, 5, 7), suspicionOf(9, 5, 8), record(9, 6)]);
    expect([stateOf(9), changes]).toEqual(['up', 0]);
    hear(peer, [suspicionOf(9, 6, 7)]);
    doubtRipens();
    hear(peer, [record(9, 6, 'down')]);
    expect(changes).toBe(1);
    hear(peer, [record(9, 7)]);
    expect(changes).toBe(2);
  });

  it('fills as many frames as it needs, none longer than a datagram carries', () => {
    for (let number = 0x100; number < 0x200; number += 10) {
      hear(
        teller,
        Array.from({ length: 10 }, (_, i) => record(number + i, 5)),
      );
    }
    sendPending();
    const frames = framesTo(peer).filter(([type]) => type === Frame.membershipUpdates);
    expect(frames.flatMap(frame => frame.slice(1)).length).toBe(260);
    expect(frames.length).toBeGreaterThan(5);
    expect(lab.context.counters.drops.too_long).toBe(0);
  });

  it('of a member without an address is dropped and counted', () => {
    hear(peer, [record(9, 5, 'up', null)]);
    expect(stateOf(9)).toBeUndefined();
    expect(lab.context.counters.drops.member).toBe(1);
  });

  it('is read past a record in an unknown state', () => {
    const unknown = [new Uint8Array(16), 5, 9, null, 'a'];
    const { reader, length } = frameReader([Frame.membershipUpdates, unknown, record(10, 5)]);
    membership.onUpdates(peer, reader, length, 0);
    expect([stateOf(0), stateOf(10), reader.failed]).toEqual([undefined, 'up', false]);
  });
});

describe('consecutive updates', () => {
  it('set a timer for the end of the pause', () => {
    hear(peer, [record(9, 5)], 1_000);
    membership.updates.sendPending(1_000);
    expect(lab.context.timers.size).toBe(0);
    hear(peer, [record(10, 5)], 1_010);
    expect(lab.context.timers.deadline()).toBe(1_000 + UPDATE_PAUSE_MS);
  });
});

describe('a down report', () => {
  it('of a responsive peer is not applied as a second-hand leave either', () => {
    const other = meet(2);
    hear(other, [record(1, 1, 'left')]);
    expect([stateOf(1), newsTo(peer)]).toEqual(['up', ['1 1 left']]);
    hear(peer, [record(1, 1, 'left')]);
    expect(stateOf(1)).toBe('left');
  });

  it('of a silent peer is accepted once it is suspect', () => {
    const other = meet(2);
    peer.lastReceivedAt = 1_000;
    hear(other, [suspicionOf(1, 1, 7)], 1_750);
    hear(other, [record(1, 1, 'down')], 3_250);
    expect(stateOf(1)).toBe('down');
    expect([gone, membership.table.lostCount]).toEqual([[peer], 1]);
  });

  it('of a link heard from since the suspicion is not applied', () => {
    const other = meet(2);
    hear(other, [suspicionOf(1, 1, 7)], 10_000);
    peer.lastReceivedAt = 10_050;
    hear(other, [record(1, 1, 'down')], 13_000);
    expect(stateOf(1)).toBe('suspect');
  });

  it('begins with a suspicion, which is reported once despite confirmations', () => {
    const other = meet(2);
    clock += 10_000;
    hear(other, [record(9, 5), suspicionOf(1, 1, 7), suspicionOf(9, 5, 7), suspicionOf(1, 1, 7, 8)]);
    expect(doubted).toEqual([idOf(1), idOf(9)]);
  });

  it.each([
    ['was not suspect', []],
    ['was just confirmed as suspect', [suspicionOf(9, 5, 1, 2, 3)]],
  ])('of a member that %s is accepted after the time to refute, regardless of local health', (_, doubts) => {
    hear(teller, [record(9, 5), ...doubts]);
    for (let i = 0; i < WORST_SCORE; i++) health.penalize(clock);
    const end = clock + (1 + NON_PEER_EXTRA_RATIO) * DETECTION_MS;
    hear(teller, [record(9, 5, 'down')]);
    lab.advanceTo(end - 1);
    expect(stateOf(9)).toBe('suspect');
    lab.advanceTo(end);
    expect(stateOf(9)).toBe('down');
  });

  it('of a newly suspected member counts as a confirmation', () => {
    hear(teller, [record(9, 5), suspicionOf(9, 5, 7)]);
    clock += MIN_SUSPICION_RATIO * DETECTION_MS - 1;
    hear(teller, [record(9, 5, 'down')]);
    expect([stateOf(9), membership.table.lostCount]).toEqual(['suspect', 0]);
    expect(membership.table.get(idOf(9))!.suspectedBy).toEqual([7, 0x70].map(idOf));
  });

  it('with a higher incarnation than the tombstone does not revive the member', () => {
    hear(teller, [record(9, 5), suspicionOf(9, 5, 7)]);
    doubtRipens();
    hear(teller, [record(9, 5, 'down')]);
    eventsSince();
    hear(teller, [record(9, 6, 'down')]);
    expect([stateOf(9), eventsSince()]).toEqual(['down', []]);
  });
});

describe('a suspicion', () => {
  beforeEach(() => {
    hear(peer, [record(9, 5)]);
    newsTo(peer);
    eventsSince();
  });

  it('of our own confirms that of others', () => {
    hear(peer, [suspicionOf(9, 5, 7)]);
    newsTo(peer);
    membership.suspect(idOf(9), clock);
    expect(newsTo(peer)).toEqual(['9 5 suspect by 7 80']);
    expect(membership.table.get(idOf(9))!.suspectedBy).toEqual([7, 0x80].map(idOf));
  });

  it('is unconfirmed only for a live member without a second suspecter', () => {
    expect(membership.isUnconfirmed(idOf(0x99))).toBe(false);
    membership.suspect(idOf(9), clock);
    expect(membership.isUnconfirmed(idOf(9))).toBe(true);
    hear(peer, [record(9, 6)]);
    expect(membership.isUnconfirmed(idOf(9))).toBe(true);
    hear(peer, [suspicionOf(9, 6, 7, 8)]);
    expect(membership.isUnconfirmed(idOf(9))).toBe(false);
    hear(peer, [record(9, 6, 'down')]);
    expect(membership.isUnconfirmed(idOf(9))).toBe(false);
  });

  it.each(['down', 'left'] as const)('of a member that is already %s is ignored', state => {
    hear(peer, [suspicionOf(9, 5, 7)]);
    doubtRipens();
    hear(peer, [record(9, 5, state)]);
    newsTo(peer);
    membership.suspect(idOf(9), clock);
    membership.suspect(idOf(0x99), clock);
    expect([stateOf(9), newsTo(peer)]).toEqual([state, []]);
  });

  it('is not cleared by an up record of the same incarnation', () => {
    membership.suspect(idOf(9), clock);
    newsTo(peer);
    hear(peer, [record(9, 5)]);
    expect([stateOf(9), newsTo(peer)]).toEqual(['suspect', ['9 5 suspect by 80']]);
  });

  it('without confirmations ends in a down update after the max timeout', () => {
    const from = clock;
    membership.suspect(idOf(9), from);
    newsTo(peer);
    const end = from + (UNCONFIRMED_FACTOR + NON_PEER_EXTRA_RATIO) * DETECTION_MS;
    lab.advanceTo(end - 1);
    expect(stateOf(9)).toBe('suspect');
    lab.advanceTo(end);
    clock = end;
    expect([stateOf(9), newsTo(peer), membership.table.lostCount]).toEqual(['down', ['9 5 down'], 1]);
    expect(eventsSince()).toEqual(['suspect 9', 'down 9']);
    checkMembership(membership);
  });

  it('with enough confirmations ends in down after the detection time', () => {
    // Confirmations require other members.
    hear(peer, [record(10, 1), record(11, 1), record(12, 1)]);
    const from = clock;
    membership.suspect(idOf(9), from);
    hear(peer, [suspicionOf(9, 5, 10, 11)], from + 100);
    const end = from + (1 + NON_PEER_EXTRA_RATIO) * DETECTION_MS;
    lab.advanceTo(end - 1);
    expect(stateOf(9)).toBe('suspect');
    lab.advanceTo(end);
    expect(stateOf(9)).toBe('down');
  });

  it('of a responsive peer is sent to it to refute, and does not expire', () => {
    const heard = meet(2);
    const from = clock;
    membership.suspect(heard.id, from);
    newsTo(heard);
    for (let now = from; now <= from + 60_000; now += 1_000) {
      heard.lastReceivedAt = now;
      lab.advanceTo(now);
    }
    expect(stateOf(2)).toBe('suspect');
    expect(newsTo(heard)).toContain('2 1 suspect by 80');
  });
});

/** The number of refutations, including preemptive ones. */
const refutations = () => membership.self.record.incarnation - OWN_INCARNATION;

describe('a stalled node', () => {
  const LONG_MS = STALL_RATIO * DETECTION_MS;
  beforeEach(() => (clock = 10_000));

  it('refutes preemptively', () => {
    const { digest } = membership;
    membership.woke(clock, LONG_MS, () => true);
    expect(newsTo(peer)).toEqual([`80 ${OWN_INCARNATION + 1} up`]);
    expect(membership.digest).not.toBe(digest);
    expect(lab.context.counters.refutations).toBe(0);
    hear(peer, [suspicionOf(SELF, OWN_INCARNATION, 1)]);
    expect(refutations()).toBe(1);
    checkMembership(membership);
  });

  it('does not refute when its host disallows it', () => {
    membership.woke(clock, LONG_MS, () => false);
    expect([refutations(), newsTo(peer)]).toEqual([0, []]);
  });

  it('does not refute while it is starved', () => {
    const { ownDelay } = lab.context;
    while (!ownDelay.isStarved) ownDelay.woke(50, 0, clock);
    membership.woke(clock, LONG_MS, () => true);
    expect([refutations(), newsTo(peer)]).toEqual([0, []]);
  });

  it('does not refute after a short stall', () => {
    membership.woke(clock, LONG_MS - 1, () => true);
    expect([refutations(), newsTo(peer), health.score(clock)]).toEqual([0, [], 1]);
  });

  it('does not refute if it stalls constantly or has just started', () => {
    for (let times = 1; times <= 10; times++) membership.woke(clock + times * LONG_MS, LONG_MS, () => true);
    expect(refutations()).toBe(WORST_SCORE);
    startLab();
    membership.woke(SETTLING_MS - 1, LONG_MS, () => true);
    expect(refutations()).toBe(0);
  });

  it('does not refute until a burst of updates is over', () => {
    hear(
      peer,
      Array.from({ length: MANY_UPDATES + 1 }, (_, i) => record(1_000 + i, 1)),
    );
    membership.woke(clock, LONG_MS, () => true);
    expect(refutations()).toBe(0);
    // No updates or stalls occur meanwhile.
    clock += 60_000;
    membership.woke(clock - 1, 0, () => true);
    membership.woke(clock, LONG_MS, () => true);
    expect(refutations()).toBe(1);
  });

  it('does not refute twice if it has read the suspicion first', () => {
    hear(peer, [suspicionOf(SELF, OWN_INCARNATION, 1)]);
    membership.woke(clock, LONG_MS, () => true);
    expect(refutations()).toBe(1);
    clock += 20_000;
    membership.woke(clock - 1, 0, () => true);
    membership.woke(clock, LONG_MS, () => true);
    expect(refutations()).toBe(2);
  });

  it('does not refute after leaving', () => {
    membership.leave(clock);
    membership.woke(clock, LONG_MS, () => true);
    expect(membership.self.record).toMatchObject({ incarnation: OWN_INCARNATION, state: 'left' });
  });
});

describe('an update about this node', () => {
  it('with a higher incarnation is refuted too', () => {
    hear(peer, [record(SELF, OWN_INCARNATION + 50, 'suspect')]);
    expect(newsTo(peer)).toEqual([`80 ${OWN_INCARNATION + 51} up`]);
  });

  it('that is current is not gossiped', () => {
    hear(peer, [record(SELF, OWN_INCARNATION, 'up', null)]);
    expect(newsTo(peer)).toEqual([]);
  });

  it('never drives the incarnation beyond what others accept', () => {
    hear(peer, [record(SELF, MAX_INCARNATION, 'down', null)]);
    expect(membership.self.record.incarnation).toBe(MAX_INCARNATION);
    newsTo(peer);
    // The max incarnation cannot be exceeded, so refuting it would loop.
    hear(peer, [record(SELF, MAX_INCARNATION, 'down', null)]);
    expect(newsTo(peer)).toEqual([]);
  });

  it('changes nothing any more once we have left', () => {
    membership.leave(clock);
    hear(peer, [record(SELF, OWN_INCARNATION, 'down', null)]);
    expect(membership.self.record).toMatchObject({ state: 'left', incarnation: OWN_INCARNATION });
  });
});

describe('a handshake', () => {
  it('with a higher incarnation revives the member', () => {
    hear(peer, [record(9, 5, 'down')]);
    membership.peerConnected(lab.meet(9), 6, endpointOf(9), 0);
    expect(stateOf(9)).toBe('up');
    expect(newsTo(peer)).toContain('9 6 up');
    expect(back).toEqual([idOf(9)]);
  });

  it('from a new address updates the endpoint, also in the refutation', () => {
    const elsewhere = { address: '10.9.9.9', port: 4321 };
    hear(peer, [record(9, 5), record(9, 5, 'down')]);
    const met = lab.meet(9, { isSubscriber: true, endpoint: elsewhere });
    membership.peerConnected(met, 5, elsewhere, clock);
    expect(membership.table.get(idOf(9))!.endpoint).toEqual(elsewhere);
    newsTo(peer);
    hear(met, [record(9, 6, 'up', null)]);
    sendPending();
    expect(framesTo(peer)).toMatchObject([
      [Frame.membershipUpdates, [nodeIdToBytes(idOf(9)), 6, 0, encodeEndpoint(elsewhere), 'here']],
    ]);
  });

  it('from a new address marks a possible move until gossip confirms it', () => {
    const [elsewhere, anywhere] = [endpointOf(99), endpointOf(98)];
    hear(peer, [record(9, 5)]);
    const met = lab.meet(9, { endpoint: elsewhere });
    membership.peerConnected(met, 5, elsewhere, clock);
    expect([met.address.listedAt, met.address.mayHaveMoved]).toEqual([endpointOf(9), true]);
    hear(peer, [record(9, 6, 'up', encodeEndpoint(anywhere))]);
    expect(met.address.mayHaveMoved).toBe(true);
    hear(peer, [record(9, 7, 'up', encodeEndpoint(elsewhere))]);
    expect([met.address.listedAt, met.address.mayHaveMoved]).toEqual([undefined, false]);
  });

  it('over loopback does not hide the address that others can dial', () => {
    membership.peerConnected(peer, 1, { address: '127.0.0.1', port: 5 }, clock);
    expect(membership.table.get(peer.id)!.endpoint).toEqual(endpointOf(1));
  });
});

describe('a tombstone', () => {
  it('is not turned back into a suspicion by other nodes', () => {
    hear(peer, [record(9, 5, 'down')]);
    newsTo(peer);
    hear(peer, [suspicionOf(9, 5, 7)]);
    expect(stateOf(9)).toBe('down');
    hear(peer, [record(9, 6)]);
    expect(stateOf(9)).toBe('up');
  });
});

describe('a node without any link', () => {
  const ALONE_MS = ALONE_FACTOR * DETECTION_MS;

  beforeEach(() => {
    hear(peer, [record(9, 5), record(10, 5), suspicionOf(10, 5, 7), record(11, 5, 'down')]);
    newsTo(peer);
    eventsSince();
    lab.peers.remove(peer);
    membership.isolation.linksChanged(1_000);
  });

  it('eventually drops all members and tries to reconnect', () => {
    lab.advanceTo(1_000 + ALONE_MS - 1);
    expect(membership.table.live.map(({ id }) => id)).toContain(idOf(9));
    eventsSince();
    lab.advanceTo(1_000 + ALONE_MS);
    checkMembership(membership);
    expect(membership.table.live).toEqual([]);
    expect(eventsSince().toSorted()).toEqual(['down 1', 'down 9']);
    expect(membership.suspicions.size).toBe(0);
    // The seeds may be gone for good.
    knocked = [];
    lab.advanceTo(1_000 + ALONE_MS + 60_000);
    expect(new Set(knocked)).toEqual(new Set([1, 9, 10, 11].map(idOf)));
  });

  it('keeps no tombstones, so that members can return unchanged', () => {
    lab.advanceTo(1_000 + ALONE_MS);
    expect(stateOf(9)).toBeUndefined();
    expect(stateOf(11)).toBe('down');
    clock = 1_000 + ALONE_MS;
    const met = meet(9, clock, 5);
    expect([stateOf(9), newsTo(met)]).toEqual(['up', []]);
  });

  it('keeps its members if it regains a link in time', () => {
    lab.advanceTo(1_000 + ALONE_MS - 1);
    meet(1, 1_000 + ALONE_MS - 1);
    lab.advanceTo(1e6);
    expect(stateOf(9)).toBe('up');
  });
});

describe('a peer that proved a new address', () => {
  it('is not suspected if it is down or unknown', () => {
    hear(peer, [record(1, 1, 'left')]);
    membership.moved(peer);
    const stranger = lab.meet(0x99);
    membership.moved(stranger);
    expect(framesTo(stranger)).toEqual([]);
    expect(newsTo(peer)).not.toContain('1 1 suspect by 80');
  });
});

describe('pages of members', () => {
  it('begin with ourselves, and go through all live members in order of id', () => {
    hear(peer, [record(5, 1), record(7, 1, 'down'), record(3, 1)]);
    framesTo(peer);
    request(peer, undefined);
    expect(pagesTo(peer)).toEqual([{ next: undefined, numbers: [SELF, 1, 3, 5] }]);
  });

  it('come eight at a time, and the next request goes on where they ended', () => {
    for (let number = 0x100; number < 0x100 + 300; number++) hear(peer, [record(number, 1)]);
    sendPending();
    const numbers: number[] = [];
    let after: number | undefined;
    for (let round = 0; round < 10; round++) {
      framesTo(peer);
      request(peer, after);
      const pages = pagesTo(peer);
      expect(pages.length).toBeLessThanOrEqual(8);
      numbers.push(...pages.flatMap(each => each.numbers));
      after = pages.at(-1)!.next;
      if (after === undefined) break;
    }
    expect(numbers).toEqual([SELF, 1, ...Array.from({ length: 300 }, (_, i) => 0x100 + i)]);
    expect(lab.context.counters.drops.too_long).toBe(0);
  });

  it('are not sent again while the last ones still wait', () => {
    request(peer, undefined);
    request(peer, undefined);
    expect(pagesTo(peer).length).toBe(1);
  });

  it('are empty, but not missing, when they are asked for beyond the end', () => {
    request(peer, 0xffff);
    expect(pagesTo(peer)).toEqual([{ next: undefined, numbers: [] }]);
  });

  it('are applied but not gossiped by a node that has just joined', () => {
    page(teller, undefined, [record(9, 5)], SETTLING_MS - 1);
    expect([stateOf(9), newsTo(peer)]).toEqual(['up', []]);
    page(teller, undefined, [record(10, 5)], SETTLING_MS);
    expect(newsTo(peer)).toEqual(['a 5 up']);
  });

  it('with stale records are answered', () => {
    hear(peer, [record(9, 5, 'down')]);
    newsTo(peer);
    page(peer, undefined, [record(9, 5)]);
    expect(newsTo(peer)).toEqual(['9 5 down']);
  });
});

describe.each(['this node', 'the sender'])('while %s is swamped', who => {
  beforeEach(() => {
    hear(peer, [record(9, 5, 'down'), record(1, 5)]);
    newsTo(peer);
    if (who === 'the sender') lab.context.memberDelays.record(peer.id, 8, clock);
    else lab.context.pressure.level = () => PressureLevel.swamped;
  });

  it('a stale update is corrected only if it concerns one of the two', () => {
    hear(peer, [record(9, 5), record(1, 4), record(SELF, OWN_INCARNATION - 1)]);
    expect(newsTo(peer)).toEqual(['1 5 up', `80 ${OWN_INCARNATION} up`]);
  });

  it('a stale record of a page is corrected', () => {
    page(peer, undefined, [record(9, 5)]);
    expect(newsTo(peer)).toEqual(['9 5 down']);
  });
});

describe('a different digest', () => {
  it('triggers a sync after joining only if the difference persists', () => {
    const later = SETTLING_MS + clock;
    membership.digestReceived(peer, membership.digest + 1, later);
    expect(framesTo(peer)).toEqual([]);
    membership.digestReceived(peer, membership.digest, later + PROPAGATION_MS);
    membership.digestReceived(peer, membership.digest + 2, later + 2 * PROPAGATION_MS);
    expect(framesTo(peer)).toEqual([]);
    membership.digestReceived(peer, membership.digest + 3, later + 3 * PROPAGATION_MS);
    expect(framesTo(peer)).toEqual([[Frame.membersRequest, new Uint8Array(0)]]);
  });

  it('is tolerated for longer during a burst of updates', () => {
    clock = SETTLING_MS + 10_000;
    hear(
      peer,
      Array.from({ length: MANY_UPDATES + 1 }, (_, i) => record(1_000 + i, 1)),
    );
    membership.digestReceived(peer, membership.digest + 1, clock);
    membership.digestReceived(peer, membership.digest + 2, clock + BUSY_PROPAGATION_MS - 1);
    expect(framesTo(peer)).toEqual([]);
    membership.digestReceived(peer, membership.digest + 3, clock + BUSY_PROPAGATION_MS);
    expect(framesTo(peer)).toEqual([[Frame.membersRequest, new Uint8Array(0)]]);
  });

  it.each([
    ['waits for the verdicts of a mass failure on a starved node', MANY_SUSPECTS + 1, true, [0, 1]],
    ['does not wait for those of a few suspects', MANY_SUSPECTS, true, [1, 0]],
    ['does not wait for them with enough CPU', MANY_SUSPECTS + 1, false, [1, 0]],
  ])('%s', (_, count, isStarved, requests) => {
    const { ownDelay } = lab.context;
    if (isStarved) while (!ownDelay.isStarved) ownDelay.woke(50, 0, 0);
    for (let number = 0x100; number < 0x100 + count; number++) {
      const record = { id: idOf(number), incarnation: 1, endpoint: endpointOf(number), zone: 'here' };
      membership.introduce([{ ...record, state: 'suspect', suspectedBy: [teller.id] }], 0);
    }
    requestsAt(SETTLING_MS);
    expect([requestsAt(VERDICTS_MS - 1), requestsAt(VERDICTS_MS)]).toEqual(requests);
  });

  it('counts ourselves as the other counts us', () => {
    const other = startMembership(new EngineLab({ id: idOf(1) }), 1);
    other.table.merge({ ...membership.self.record, endpoint: endpointOf(SELF) }, 0);
    expect(other.digest).toBe(membership.digest);
  });
});
