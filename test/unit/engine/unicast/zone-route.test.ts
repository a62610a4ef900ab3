import { beforeEach, describe, expect, it } from 'vitest';
import { nodeIdFromBytes } from '../../../../lib/engine/base/node-id.js';
import { MAX_STEPS, STEP_FLAG } from '../../../../lib/engine/wire/unicast-frames.js';
import { framesTo, idOf } from '../../../support/engine/engine-lab.js';
import { frameOf, MEMBER, numberOf, UnicastLab } from '../../../support/engine/unicast-lab.js';

let lab, route, previous;

beforeEach(() => {
  lab = new UnicastLab();
  route = lab.zoneRoute;
  previous = lab.link(9, { zone: 'third', ms: 81 });
});

const relayed = (steps, to = MEMBER, byte = 0) => ({
  from: idOf(7),
  to,
  flags: steps * STEP_FLAG,
  frame: Uint8Array.of(byte),
});

/** Takes what waits for the peers, as `[peer, steps]`. */
const taken = () =>
  [...lab.peers.all()].flatMap(peer => framesTo(peer).map(([, , , flags]) => [numberOf(peer), flags / STEP_FLAG]));

describe('the route to a member of another zone', () => {
  it.each([
    [[], undefined],
    [[{ ms: 11 }], undefined],
    [[{ ms: 10 }], 2],
    [[{ ms: 1 }, { zone: 'there', ms: 80 }], 3],
  ])('with the links %j begins at link %s', (links, first) => {
    links.forEach((options, i) => lab.link(2 + i, options));
    route.send(MEMBER, frameOf());
    expect([route.leadsTo(MEMBER), taken()]).toEqual(first ? [true, [[first, MAX_STEPS]]] : [false, []]);
  });

  it('does not exist within one zone', () => {
    lab.link(2);
    lab.learn(MEMBER, 'here');
    expect(route.leadsTo(MEMBER)).toBe(false);
  });

  it("is chosen by other digits of the member's id at each step", () => {
    const id = '00102'.padEnd(32, '0');
    lab.learn(id, 'there');
    for (const number of [2, 3, 4]) lab.link(number, { ms: number });
    route.send(id, frameOf());
    const sent = taken();
    for (const steps of [15, 13]) {
      route.forward(previous, relayed(steps, id), 0);
      sent.push(...taken());
    }
    expect(sent).toEqual([
      [2, 15],
      [3, 14],
      [4, 12],
    ]);
  });

  it.each([
    [1, []],
    [2, [[2, 1]]],
    [40, [[2, 14]]],
  ])('with %i steps left goes on as %j', (steps, next) => {
    lab.link(2);
    route.forward(previous, relayed(steps), 0);
    expect([taken(), lab.dials]).toEqual([next, []]);
  });

  it('does not turn back', () => {
    route.forward(lab.link(2), relayed(5), 0);
    expect(taken()).toEqual([]);
  });

  it('ends at a node that has a session with the member', () => {
    lab.link(2);
    lab.connect();
    route.forward(previous, relayed(5), 0);
    expect(taken()).toEqual([[1, 0]]);
  });
});

const drops = () => lab.context.counters.drops;

describe("a node in the member's zone", () => {
  beforeEach(() => [MEMBER, idOf(3)].forEach(id => lab.learn(id, 'here')));

  it('dials the member, and delivers copies of the frames once, in order', () => {
    const frames = [1, 2].map(byte => relayed(5, MEMBER, byte));
    for (const each of frames) {
      route.forward(previous, each, 7);
      each.frame.fill(0);
    }
    expect([lab.dials, taken()]).toEqual([[7, 7], []]);
    const member = lab.connect();
    route.peerConnected(member);
    route.peerConnected(member);
    expect(framesTo(member).map(([, from, , flags, frame]) => [nodeIdFromBytes(from), flags, ...frame])).toEqual([
      [idOf(7), 0, 1],
      [idOf(7), 0, 2],
    ]);
  });

  it('dials a member that may have dropped their session', () => {
    lab.connect();
    route.forward(previous, relayed(5), 9_000);
    expect([lab.dials, taken()]).toEqual([[9_000], []]);
  });

  it.each([
    ['its handshake would take as long as the way here', () => (lab.roundTripMs = 41)],
    ['the member has departed', () => lab.learn(MEMBER, 'here', 'left')],
    ['it is behind with its own work', () => lab.context.overload.woke(100, 0)],
  ])('holds nothing if %s', (_, prepare) => {
    prepare();
    route.forward(previous, relayed(5), 0);
    route.peerConnected(lab.connect());
    expect([lab.dials, taken()]).toEqual([[], []]);
  });

  it("drops each member's frames a second after the first", () => {
    route.forward(previous, relayed(5), 0);
    route.forward(previous, relayed(5, idOf(3)), 300);
    route.forward(previous, relayed(5), 900);
    expect([999, 1_000, 1_299, 1_300].map(at => (lab.advanceTo(at), drops().peer_gone))).toEqual([0, 2, 2, 3]);
    route.peerConnected(lab.connect());
    expect(taken()).toEqual([]);
  });

  it('holds 512 frames at a time', () => {
    for (let i = 0; i < 513; i++) route.forward(previous, relayed(5), 0);
    lab.advanceTo(1_000);
    route.forward(previous, relayed(5), 1_000);
    expect(drops()).toMatchObject({ outbox_full: 1, peer_gone: 512 });
  });
});
