import { decode } from '@msgpack/msgpack';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { nodeIdToBytes } from '../../../../lib/engine/base/node-id.js';
import { IndirectProbes } from '../../../../lib/engine/membership/indirect-probes.js';
import { LocalHealth } from '../../../../lib/engine/membership/local-health.js';
import { MemberTable } from '../../../../lib/engine/membership/member-table.js';
import { writeHeader } from '../../../../lib/engine/unicast/message-framing.js';
import { Unicast } from '../../../../lib/engine/unicast/unicast.js';
import { Frame } from '../../../../lib/engine/wire/frame.js';
import { EngineLab, endpointOf, frameReader, framesTo, idOf, tap, pin } from '../../../support/engine/engine-lab.js';
import { pack } from '../../../support/engine/insider.js';
import { CREATED_AT, sessionPair } from '../../../support/engine/session-pair.js';

const MEMBER = idOf(1);

let lab, table, handshakes, unicast, dials, asked, alone;

function start(options = {}) {
  [lab, table, dials, asked, alone] = [new EngineLab(options), new MemberTable(), [], [], []];
  ({ handshakes } = lab);
  const probes = new IndirectProbes(lab.context, lab.peers, new LocalHealth(), {});
  tap(handshakes, 'dial', (_now, endpoint, id, ms) => dials.push({ endpoint, id, ms }));
  tap(probes, 'request', (helper, id) => asked.push([helper.id, id]));
  tap(lab.transmits, 'sendAlone', (_, frame) => alone.push(decode(frame)));
  unicast = new Unicast(lab.context, lab.peers, table, handshakes, probes, lab.transmits);
  learn(1);
}

beforeEach(() => start());

function learn(number, { state = 'up', zone = 'there', incarnation = 1 } = {}) {
  const suspectedBy = state === 'suspect' ? [idOf(99)] : [];
  table.merge({ id: idOf(number), incarnation, state, endpoint: endpointOf(number), zone, suspectedBy }, 0);
}

function connect(number, { ms = undefined, zone = 'there', ...options } = {}) {
  const peer = lab.meet(number, { zone, ...options });
  lab.peers.describe(peer, { isObserver: false, usesBridges: false });
  if (ms !== undefined) peer.roundTrip.sample(ms, 0);
  return peer;
}

const link = (number, options = {}) => connect(number, { isSubscriber: true, ...options });

function send({ to = MEMBER, size = 9, now = 0, ...fields } = {}) {
  return unicast.send(to, { lane: 0, kind: 1, id: 0, body: new Uint8Array(size), isStable: true, ...fields }, now);
}

/** A data frame with the first `size` bytes of a message. */
function dataFrame({ length = 0, size = 11 + length } = {}) {
  const bytes = new Uint8Array(size);
  writeHeader(bytes, 0, 1, 5, length);
  return [Frame.unicastData, 1, 1, 0, bytes];
}

function receive(method, peer, frame, now = 0) {
  const { reader, length } = frameReader(frame);
  if (method === 'onRelayed') unicast.onRelayed(peer, reader, now);
  else unicast[method](peer, reader, length, now);
  return reader;
}

function relayed(inner, { from = MEMBER, to = lab.context.options.id, flags = 0 } = {}) {
  return [Frame.relayed, nodeIdToBytes(from), nodeIdToBytes(to), flags, pack(inner)];
}

const events = () => Array.from({ length: lab.context.events.length }, () => lab.context.events.shift());
const states = () => events().map(({ state, reason }) => state ?? reason);

describe('the queue for a member', () => {
  it('is empty, and has no stream, before the first message', () => {
    const answers = ['queuedFor', 'queuedInLane', 'busySince', 'hasStream', 'isBypassed', 'isCongested', 'withdraw'];
    expect(answers.map(name => unicast[name](MEMBER, 0))).toEqual([0, 0, Infinity, false, false, false, false]);
    expect([unicast.incompleteFrom(MEMBER), [...unicast.streams()], unicast.isIdle]).toEqual([[], [], true]);
  });

  it('is counted from the first message until the ack', () => {
    const member = connect(1);
    for (const now of [5, 7]) send({ now });
    expect([unicast.queuedFor(MEMBER), unicast.queuedBytes, unicast.busySince(MEMBER)]).toEqual([40, 40, 5]);
    expect([[...unicast.streams()], unicast.isIdle]).toEqual([[MEMBER], false]);
    unicast.sendPending(7);
    receive('onAck', member, [Frame.unicastAck, 1, 41, []], 9);
    expect([unicast.queuedBytes, unicast.busySince(MEMBER), unicast.isIdle]).toEqual([0, Infinity, true]);
    expect(member.unicastAt).toBe(9);
  });

  it('shrinks by the bodies of withdrawn messages and lanes', () => {
    const [first] = [send({ size: 100 }), send({ size: 200 }), send({ size: 400, lane: 3 })];
    const sizes = () => [unicast.queuedInLane(MEMBER, 0), unicast.queuedInLane(MEMBER, 3), unicast.queuedBytes];
    expect(sizes()).toEqual([812, 656, 1_468]);
    expect([unicast.withdraw(MEMBER, first), unicast.withdraw(MEMBER, first)]).toEqual([true, false]);
    expect(sizes()).toEqual([712, 656, 1_368]);
    unicast.withdrawLane(MEMBER, 3);
    expect(sizes()).toEqual([712, 256, 968]);
  });

  it('makes no stream of what the member sends', () => {
    const member = connect(1);
    receive('onData', member, dataFrame({ length: 50, size: 13 }), 4);
    expect([unicast.hasStream(MEMBER), [...unicast.streams()], member.unicastAt]).toEqual([false, [], 4]);
    expect(unicast.incompleteFrom(MEMBER)).toMatchObject([{ id: 5, length: 50 }]);
  });

  it('leaves as soon as a dial has succeeded', () => {
    send();
    unicast.sendPending(0);
    expect(dials).toEqual([{ endpoint: endpointOf(1), id: MEMBER, ms: 100 }]);
    const member = connect(1);
    unicast.peerConnected(member);
    unicast.sendPending(1);
    expect([...alone, ...framesTo(member)]).toHaveLength(1);
  });
});

it('a probe opens a stream', () => {
  unicast.probe(MEMBER, 0);
  expect(unicast.queuedFor(MEMBER)).toBe(11);
});

describe('an abandoned stream', () => {
  it.each([
    ['is live', () => connect(1), ['silent'], 11],
    ['has no session', () => {}, ['silent'], 11],
    ['has left', () => learn(1, { state: 'left' }), [], 0],
  ])('of a member that %s is replaced by a probe only if the member can answer that', (_, prepare, expected, bytes) => {
    send();
    prepare();
    unicast.abandon(MEMBER, 0);
    expect([states(), unicast.queuedBytes, unicast.hasStream(MEMBER)]).toEqual([expected, bytes, bytes > 0]);
  });

  it('makes a live member silent without any earlier message, and ignores an unknown one', () => {
    for (const id of [MEMBER, idOf(2)]) unicast.abandon(id, 0);
    expect(events()).toEqual([{ type: 'unicast_path', id: MEMBER, state: 'silent' }]);
  });

  it.each([
    ['left', ['silent', 'responsive'], 0, false],
    ['up', ['silent'], 1, true],
  ])(
    'of a member that is %s leaves the states %j, %i large bodies, and early keys: %s',
    (state, expected, bodies, keys) => {
      receive('onData', connect(1), dataFrame({ length: 5_000, size: 20 }));
      unicast.abandon(MEMBER, 0);
      learn(1, { state });
      unicast.abandon(MEMBER, 0);
      expect([states(), unicast.incompleteFrom(MEMBER).length]).toEqual([expected, bodies]);
      expect(unicast.early.canSend(MEMBER)).toBe(keys);
    },
  );

  it.each([
    [4_096, () => {}, 1],
    [4_096, () => learn(1, { incarnation: 2 }), 0],
    [4_096, () => send(), 0],
  ])(
    'keeps its offset until %i other members have departed, unless its own has returned (case %#)',
    (count, prepare, again) => {
      const member = connect(1);
      receive('onData', member, dataFrame());
      learn(1, { state: 'left' });
      unicast.abandon(MEMBER, 0);
      prepare();
      for (let i = 0; i < count; i++) {
        unicast.probe(`other ${i}`, 0);
        unicast.abandon(`other ${i}`, 0);
      }
      events();
      receive('onData', member, dataFrame());
      expect(events()).toHaveLength(again);
    },
  );
});

describe('the address of a member', () => {
  it.each([
    ['another node answers there', 2, 1, ['replaced']],
    ['the member answers there', 1, 1, []],
    ['another node answers elsewhere', 2, 2, []],
  ])('fails its stream only when it has passed to another node: %s', (_, newcomer, at, reasons) => {
    send();
    unicast.peerConnected(connect(newcomer, { endpoint: endpointOf(at) }));
    expect(states()).toEqual(reasons);
  });

  it('is that of its session, if that differs from the listed one', () => {
    connect(1, { endpoint: endpointOf(7) });
    send();
    expect([1, 7].map(at => (unicast.failReplaced(idOf(2), endpointOf(at)), states()))).toEqual([[], ['replaced']]);
  });

  it('concerns no member that has only sent', () => {
    receive('onData', connect(1), dataFrame({ length: 50, size: 13 }));
    unicast.failReplaced(idOf(2), endpointOf(1));
    unicast.portClosed(endpointOf(1), 0);
    expect(events()).toEqual([]);
  });

  it('makes the member silent when its port is closed, and draws one probe', () => {
    connect(1);
    send({ ackDelay: 'deferred' });
    for (const now of [0, 1]) unicast.portClosed(endpointOf(1), now);
    expect([states(), unicast.queuedBytes]).toEqual([['silent'], 20 + 11]);
  });
});

describe('a silent member', () => {
  it.each([
    ['others reach it', () => {}, true, ['cut']],
    ['others do not reach it', () => {}, false, []],
    ['it is suspect', () => learn(1, { state: 'suspect' }), true, []],
    ['its link still reports', member => (member.flow.path.reportedAt = 1_000), true, []],
    ['it answers a handshake', () => pin(handshakes.initiator, { isAnsweredSince: () => true }), true, []],
  ])('is on a cut path only if it is up, and answers only others: %s', (_, prepare, isReached, expected) => {
    prepare(connect(1));
    send();
    unicast.portClosed(endpointOf(1), 0);
    for (const now of [1_500, 3_000]) for (const id of [MEMBER, idOf(2)]) unicast.probedIndirectly(id, isReached, now);
    expect(states()).toEqual(['silent', ...expected]);
  });

  it('is probed through two other responsive links, which take turns', () => {
    const links = [1, 2, 3, 4, 5].map(number => link(number));
    pin(links[2], { isUnresponsive: true });
    for (const round of [0, 2]) unicast.probeIndirectly(MEMBER, round);
    expect(asked).toEqual([2, 4, 5, 2].map(number => [idOf(number), MEMBER]));
  });

  it.each([
    ['up', 1],
    ['suspect', 0],
  ])('that is %s is probed through the only link %i times', (state, count) => {
    link(2);
    learn(1, { state });
    unicast.probeIndirectly(MEMBER, 0);
    expect(asked).toHaveLength(count);
  });

  it('is dialled with patience for its announced delay, unless it is unknown', () => {
    lab.context.memberDelays.record(MEMBER, 2, 0);
    for (const id of [MEMBER, idOf(2)]) unicast.dial(id, 0);
    expect(dials).toMatchObject([{ id: MEMBER, ms: 2_100 }]);
    pin(handshakes.initiator, { isAnsweredSince: () => true });
    expect([MEMBER, idOf(2)].map(id => unicast.isAnswering(id, 0))).toEqual([true, false]);
  });

  it.each([
    [false, 1],
    [true, 0],
  ])('whose dial had to wait, and that has connected meanwhile (%s), gets %i more', (hasConnected, count) => {
    vi.spyOn(handshakes, 'dial').mockReturnValueOnce('full');
    unicast.dial(MEMBER, 0);
    if (hasConnected) unicast.peerConnected(connect(1));
    for (const now of [1, 2]) unicast.dials.startWaiting(now);
    expect(dials).toHaveLength(count);
  });
});

it.each([
  ['its own session', () => [connect(1, { ms: 7 }), table.get(MEMBER).remember({ roundTripMs: 8 })], 7],
  ['an earlier measurement', () => [table.get(MEMBER).remember({ roundTripMs: 8 }), link(2, { ms: 30 })], 8],
  ['the farthest link into its zone', () => [link(2, { ms: 30 }), link(3, { ms: 20 }), link(4)], 30],
  ['its zone, not a farther one', () => [link(2, { ms: 30 }), link(3, { ms: 300, zone: 'third' })], 30],
  ['the farthest of all links', () => [link(2, { ms: 300, zone: 'third' }), link(3, { ms: 1, zone: 'here' })], 300],
  ['the default, if all links are nearer', () => link(2, { ms: 1, zone: 'here' }), 100],
])('the round trip to a member is expected from %s', (_, prepare, ms) => {
  prepare();
  expect(unicast.expectedRoundTripMs(MEMBER)).toBe(ms);
});

describe('a relayed frame', () => {
  it('delivers its data under the name of its sender', () => {
    const relay = link(2);
    receive('onRelayed', relay, relayed(dataFrame()));
    expect(events()).toMatchObject([{ type: 'unicast', from: MEMBER, via: relay.id }]);
  });

  it('with an ack moves the stream to the relay', () => {
    const [, relay] = [connect(1), link(2)];
    send();
    unicast.sendPending(0);
    receive('onRelayed', relay, relayed([Frame.unicastAck, 1, 21, []]));
    expect([unicast.queuedBytes, unicast.isBypassed(MEMBER)]).toEqual([0, true]);
  });

  it('of a node that is no live member is dropped and counted', () => {
    receive('onRelayed', link(2), relayed(dataFrame(), { from: idOf(7) }));
    expect([events(), lab.context.counters.drops.unicast_window]).toEqual([[], 1]);
  });

  it.each([
    ['malformed data', () => relayed([Frame.unicastData, 1, 1, 0, 'text']), true],
    ['a malformed ack', () => relayed([Frame.unicastAck, 1, 1, [1]]), true],
    ['no addressee', () => [Frame.relayed, 1, 2, 3, 4], true],
    ['a frame of another type', () => relayed([Frame.heartbeat, 'text']), false],
  ])('with %s changes nothing, and only a malformed one fails its datagram', (_, frameOf, hasFailed) => {
    send();
    expect([receive('onRelayed', link(2), frameOf()).failed, events()]).toEqual([hasFailed, []]);
  });

  it.each([
    [1, [], 1],
    [5 * 8, [4 * 8], 0],
  ])('for another member, with the flags %i, goes on with %j after %i dials', (flags, forwarded, count) => {
    const [sender, next] = [link(2, { zone: 'here' }), link(3)];
    receive('onRelayed', sender, relayed(dataFrame(), { from: sender.id, to: MEMBER, flags }), 6);
    expect([framesTo(next).map(frame => frame[3]), dials.length, sender.unicastAt]).toEqual([forwarded, count, 6]);
  });

  it("that has waited in the member's zone is delivered with the new session", () => {
    learn(1, { zone: 'here', incarnation: 2 });
    link(3, { zone: 'here', ms: 1 });
    receive('onRelayed', link(2, { ms: 300 }), relayed(dataFrame(), { to: MEMBER, flags: 8 }));
    const member = connect(1);
    unicast.peerConnected(member);
    expect(framesTo(member)).toHaveLength(1);
  });

  it.each([
    ['nearest', 'there', true],
    ['nearest', 'here', false],
    ['hub-and-spoke', 'there', false],
    ['prefer-local', 'there', false],
  ])('under %s, for a member in the zone %s, may take a third zone: %s', (strategy, zone, mayTake) => {
    start({ strategy });
    learn(1, { zone, incarnation: 2 });
    expect(unicast.canRelay(MEMBER)).toBe(false);
    const [, relay] = [connect(1), link(2, { zone: 'third' })];
    send();
    unicast.sendPending(0);
    receive('onRelayed', relay, relayed([Frame.unicastAck, 1, 21, []]));
    expect([unicast.canRelay(MEMBER), unicast.isBypassed(MEMBER)]).toEqual([true, mayTake]);
  });
});

it.each([
  ['a message on a fresh session', () => [connect(1), send()], true],
  ['a message on a session that the member may have dropped', () => [connect(1), send({ now: 9_000 })], false],
  ['a session for a waiting message', () => [send(), unicast.peerConnected(connect(1))], true],
  ['a session without messages', () => unicast.peerConnected(connect(1)), false],
])('keys for early data need a connection and a certain session: %s', (_, prepare, hasKeys) => {
  prepare();
  expect(unicast.early.canSend(MEMBER)).toBe(hasKeys);
});

describe('early data', () => {
  const SENDER = 'b'.repeat(32);

  /** Returns the frame as a datagram under the early keys that both ends have derived from their last session. */
  function sealed(frame) {
    const { initiator, responder } = sessionPair();
    unicast.early.renew({ id: SENDER, current: initiator, attachedAt: CREATED_AT });
    const datagram = Uint8Array.of(...new Uint8Array(24), ...pack(frame));
    responder.deriveEarly().seal(datagram, datagram.length - 24, CREATED_AT);
    return datagram;
  }

  it.each([
    ['up', dataFrame(), 1, 0],
    ['left', dataFrame(), 0, 0],
    ['up', [Frame.unicastAck, 1, 1, []], 0, 0],
    ['up', [Frame.unicastData, 'text'], 0, 1],
  ])('is delivered only if it is valid data of a live member (case %#)', (state, frame, delivered, malformed) => {
    table.merge({ id: SENDER, incarnation: 1, state, endpoint: endpointOf(2), zone: 'there' }, 0);
    const datagram = sealed(frame);
    for (let i = 0; i < 2; i++) unicast.early.receive(datagram.slice(), CREATED_AT);
    expect(events()).toHaveLength(delivered);
    expect(lab.context.counters.drops).toMatchObject({ malformed, replayed: 1 });
  });

  it('leaves one timer however often its keys are renewed, and none when they are erased', () => {
    const [datagram] = [sealed(dataFrame()), sealed(dataFrame())];
    expect(lab.context.timers.size).toBe(1);
    unicast.early.erase(SENDER);
    expect([lab.context.timers.size, unicast.early.receive(datagram, CREATED_AT)]).toEqual([0, false]);
  });

  it('is unreadable once its keys are wiped', () => {
    const datagram = sealed(dataFrame());
    unicast.early.wipe();
    expect(unicast.early.receive(datagram, CREATED_AT)).toBe(false);
  });
});
