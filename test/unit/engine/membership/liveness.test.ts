import { beforeEach, describe, expect, it } from 'vitest';
import { Liveness } from '../../../../lib/engine/membership/liveness.js';
import { LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import { Membership } from '../../../../lib/engine/membership/membership.js';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { Heartbeats } from '../../../../lib/engine/peers/heartbeats.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, endpointOf, frameReader, framesTo, idOf, tap, pin } from '../../../support/engine/engine-lab.js';

/** This node is 0x80, so its ring neighbours are 0x70 and 0x90. */
const MEMBERS = [0x10, 0x20, 0x30, 0x40, 0x70, 0x90];
const numberOf = id => Number.parseInt(id.slice(0, 8), 16);

let lab, health, membership, handshakes, liveness, dials, pings, told;

const ignore = () => {};

function start(members = MEMBERS) {
  [lab, health, dials, pings, told] = [new EngineLab(), new LocalHealth(), [], [], []];

  const listener = { membersChanged: ignore, memberSuspected: ignore, handshakeNeeded: () => told.push('others') };
  membership = new Membership(lab.context, lab.peers, health, 1, listener);
  ({ handshakes } = lab);
  const heartbeats = new Heartbeats(lab.context, lab.peers, {
    membership,
    isReady: () => true,
    heartbeatSent: ignore,
    fanOut: { isActive: false },
  });
  tap(handshakes, 'dial', (_now, endpoint) => dials.push(endpoint));
  tap(heartbeats, 'ping', ({ id }) => pings.push(numberOf(id)));
  liveness = new Liveness(lab.context, lab.peers, membership, health, handshakes, heartbeats, {
    peerLost: peer => [told.push('lost'), lab.peers.remove(peer)],
    memberUnreachable: () => told.push('unreachable'),
    memberReachable: () => told.push('reachable'),
    memberProbed: (_, isReached) => told.push(isReached ? 'ack' : 'nack'),
  });
  for (const number of members) learn(number);
}

beforeEach(() => start());

function learn(number, state = 'up', suspecter = 7) {
  const record = { id: idOf(number), incarnation: 1, state, endpoint: endpointOf(number), zone: 'here' };
  membership.introduce([{ ...record, suspectedBy: state === 'suspect' ? [idOf(suspecter)] : [] }], 0);
  return membership.table.get(record.id);
}

const link = (number, now = 0) => lab.meet(number, { now, isSubscriber: true });
const suspect = (number, now) => liveness.suspected(learn(number, 'suspect'), now);

function receive(method, from, ...elements) {
  liveness.probes[method](from, frameReader([0, nodeIdToBytes(idOf(0x10)), ...elements]).reader, 100);
}

describe('a silent member', () => {
  it.each([
    ['nothing explains its silence', () => {}, 0, 1],
    ['this node has stalled once', () => health.woke(0, 300), 5_999, 0],
    ['the silence has outlasted that stall', () => health.woke(0, 300), 6_000, 1],
    ['it has announced a delay', () => lab.context.memberDelays.record(idOf(0x10), 2, 0), 1_999, 0],
    ['this node suspects it already', () => learn(0x10, 'suspect', 0x80), 0, 0],
    ['it answers a Hello', () => pin(handshakes.initiator, { isAnsweredSince: () => true }), 0, 0],
    [
      'it answers a Hello but not its session',
      () => [link(0x10), pin(handshakes.initiator, { isAnsweredSince: () => true })],
      0,
      1,
    ],
  ])('is probed unless its silence is explained or settled: %s', (_, prepare, now, inquiries) => {
    prepare();
    liveness.silent(idOf(0x10), 100, 100 + now);
    expect(liveness.metrics).toEqual({ inquiries, favours: 0 });
  });

  it('is dialled at the address of its session, and not at all if it is unknown', () => {
    lab.meet(0x10, { endpoint: endpointOf(9) });
    for (const number of [0x10, 0x20, 0x55]) liveness.silent(idOf(number), 0, 0);
    expect(dials).toEqual([endpointOf(9), endpointOf(0x20)]);
  });

  it('makes a node that hears no link ping the idle ones, and dial others', () => {
    link(0x20).heartbeat.isAnswered = false;
    link(0x30);
    liveness.silent(idOf(0x10), 0, 0);
    expect([pings, told]).toEqual([[0x30], Array(8).fill('others')]);
  });

  it.each([
    [0, 'suspect', ['nack', 'unreachable']],
    [1, 'up', ['ack', 'lost', 'unreachable']],
    [undefined, 'up', ['lost']],
  ])('whose helper reports %s ends as %s, with %j', (result, state, expected) => {
    const [, helper] = [(link(0x10).heartbeat.pings = 20), link(0x20, 1)];
    liveness.silent(idOf(0x10), 0, 10);
    expect(framesTo(helper)).toMatchObject([{ 0: Frame.probeRequest }]);
    if (result !== undefined) receive('onResult', helper, result);
    lab.advanceTo(4_000);
    expect([membership.table.get(idOf(0x10)).state, told]).toEqual([state, expected]);
  });

  it('is suspected without helpers if it is the only one', () => {
    start([0x10]);
    liveness.silent(idOf(0x10), 0, 0);
    lab.advanceTo(1_200);
    expect(membership.table.get(idOf(0x10)).state).toBe('suspect');
  });

  it.each([
    [true, []],
    [false, ['reachable']],
  ])('that refutes, and was up before (%s), ends its probe with %j', (wasUp, expected) => {
    link(0x20, 1);
    liveness.silent(idOf(0x10), 0, 10);
    liveness.refuted(idOf(0x10), wasUp, 20);
    expect([liveness.metrics.inquiries, told]).toEqual([0, expected]);
  });

  it('that connects ends all probes of it, and helps with those of others', () => {
    const requester = link(0x30);
    for (const number of [0x10, 0x20]) liveness.silent(idOf(number), 0, 10);
    receive('onRequest', requester);
    expect(liveness.metrics).toEqual({ inquiries: 2, favours: 1 });
    const peer = lab.meet(0x10, { now: 200 });
    liveness.peerConnected(peer, 200);
    expect([liveness.metrics, framesTo(peer).length]).toEqual([{ inquiries: 1, favours: 0 }, 1]);
  });
});

describe('a new suspect', () => {
  it.each([
    [750, [0x20]],
    [751, [0x20, 0x10, 0x30]],
  ])('whose links were heard %i ms ago has these pinged: %j', (now, expected) => {
    for (const number of [0x10, 0x20, 0x30, 0x40]) link(number, 100);
    suspect(0x20, 100 + now);
    expect([pings, liveness.metrics.inquiries]).toEqual([expected, 0]);
  });

  it('has no neighbour pinged that is no link, or whose answer is awaited', () => {
    lab.meet(0x10);
    link(0x30).heartbeat.isAnswered = false;
    suspect(0x20, 5_000);
    expect(pings).toEqual([]);
  });

  it.each([
    [1, []],
    [2, [0x70]],
  ])('after %i others, which may outnumber the links, has the quiet links %j pinged', (count, expected) => {
    link(0x70);
    link(0x90, 4_000);
    for (const number of [0x10, 0x30].slice(0, count)) learn(number, 'suspect');
    suspect(0x20, 5_000);
    expect(pings).toEqual(expected);
  });

  it.each([
    ['has no session', () => {}, 1, false],
    ['has an unused session', () => lab.meet(0x70), 1, true],
    ['was heard lately', () => lab.meet(0x70, { now: 1 }), 0, false],
    ['is a link', () => link(0x70), 0, false],
    ['is being probed for another node', () => (lab.meet(0x70).isProbed = true), 0, false],
  ])(
    'beside this node on the ring is probed by a handshake unless its session is in use: it %s',
    (_, prepare, inquiries, isDropped) => {
      prepare();
      suspect(0x70, 3_001);
      expect([liveness.metrics.inquiries, told.includes('lost')]).toEqual([inquiries, isDropped]);
    },
  );
});
