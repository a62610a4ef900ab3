import { beforeEach, describe, expect, it, vi } from 'vitest';
import { EVENT_LANE } from '../../../../lib/runtime/messaging/group-messages.js';
import { Kind } from '../../../../lib/runtime/messaging/messages.js';
import { Messenger } from '../../../../lib/runtime/messaging/messenger.js';

const MIB = 2 ** 20;
const SELF = { id: 'self', zone: 'eu' };
let engine, calls, turns, sent, messenger;
function start(limits) {
  [calls, turns, sent] = [[], [], []];
  const record =
    name =>
    (...args) =>
      void calls.push([name, ...args].join(' ').trim());
  engine = {
    unicast: { queuedBytes: 0, queuedFor: () => 7, queuedInLane: () => 5 },
    send: (_now, _to, message) => sent.push(message) && 'queued',
    member() {},
    peer() {},
    probe: record('probe'),
    abandon: record('abandon'),
  };
  const network = { now: () => 9, endOfTurn: turn => turns.push(turn) };
  const pump = {
    drainAfterSend: record('drain'),
    drainAfterCommand: record('drain later'),
    handlers: { deliver: (receive, ...args) => receive(...args) },
  };
  const preambles = { takeForMember: () => ['preamble'], of: () => [Uint8Array.of(1)], forgetMember: record('forget') };
  const hooks = { resumeWriters: record('resume'), beforeRequest: record('before') };
  const settings = { network, maxSendQueueBytes: 8 * MIB, maxMessageBytes: MIB, ...limits };
  messenger = new Messenger(SELF, settings, engine, pump, preambles, hooks);
}
beforeEach(() => start());
const endTurn = () => turns.splice(0).forEach(turn => turn());

it.each([
  ['request', { isStable: true, content: 'call', behind: EVENT_LANE, preambles: ['preamble'] }, ['before a', 'drain']],
  ['reply', { content: 'call', preambles: ['preamble'] }, ['drain']],
  ['groupEvent', { isStable: true, content: 'call', preambles: ['preamble'] }, ['drain 3']],
  ['groupEventWithHeader', { isStable: true, content: 'call', preambles: ['preamble'] }, ['drain 3']],
  ['groupDone', { ackDelay: 'delayed', preambles: ['preamble'] }, ['drain']],
  ['eventProgress', { ackDelay: 'delayed' }, ['drain']],
  ['groupRegister', { isPrelude: true }, ['drain']],
  ['groupRegistered', { isPrelude: true }, ['drain']],
  ['cancel', {}, ['drain']],
])('a message of the kind %s is sent with %j', (name, fields, expected) => {
  const body = new Uint8Array(3);
  expect(messenger.send('a', Kind[name], 4, body)).toBe('queued');
  const plain = {
    lane: 4,
    kind: Kind[name],
    id: 4,
    body,
    isStable: false,
    ackDelay: 'normal',
    isPrelude: false,
    isRestricted: false,
  };
  expect([sent, calls]).toEqual([[{ ...plain, ...fields }], expected]);
});

it('a probe, a discarded stream and an unawaited message each cause a drain', () => {
  messenger.probe('a');
  messenger.abandon('a');
  messenger.sendUnawaited('a', Kind.cancel, 1, 2);
  expect(calls).toEqual(['probe 9 a', 'drain later', 'forget a', 'abandon 9 a', 'drain later', 'drain']);
  expect(sent).toMatchObject([{ lane: 2, ackDelay: 'deferred' }]);
});

it('the preambles of another emitter are passed on only to other members', () => {
  for (const to of ['self', 'a']) messenger.sendPreamblesOf('b', to, 6);
  expect([sent, turns]).toMatchObject([[{ kind: Kind.preamble, lane: 6 }], []]);
});

describe('messages to this node', () => {
  beforeEach(() => messenger.on([Kind.reply, Kind.cancel], ({ id, body }) => calls.push(`${id}:${body.join('')}`)));

  it('are copied, and count as queued until the turn ends', () => {
    const body = Uint8Array.of(1, 2);
    const figures = () => [messenger.queuedBytes, messenger.queuedFor('self'), messenger.queuedInLane('self', 1)];
    engine.unicast.queuedBytes = 1_000;
    for (const kind of [Kind.reply, Kind.reply, Kind.cancel]) messenger.send('self', kind, 1, body);
    body.fill(0);
    expect([figures(), calls, messenger.queuedFor('a'), messenger.queuedInLane('a', 1)]).toEqual([
      [1_390, 390, 260],
      [],
      7,
      5,
    ]);
    endTurn();
    expect([figures(), calls, sent]).toEqual([[1_000, 0, 0], ['1:12', '1:12', '1:12', 'resume'], []]);
  });

  it('keep their order around a callback, and in the next turn', () => {
    const send = id => messenger.sendUnawaited('self', Kind.cancel, id, 0);
    send(1);
    messenger.afterLocalMessages(() => [calls.push('callback'), send(3)]);
    send(2);
    endTurn();
    send(4);
    endTurn();
    expect(calls).toEqual(['1:', 'resume', 'callback', '2:', '3:', 'resume', '4:', 'resume']);
  });
});

it.each([
  [3.9, 4, false],
  [4, 4, true],
  [7.9, 3.9, false],
  [8, 1, true],
  [8, 0.9, false],
])('with %d of 8 MiB queued, a member that has %d MiB of them is crowded: %s', (total, own, isCrowded) => {
  engine.unicast.queuedBytes = (total * MIB) / 2;
  engine.unicast.queuedFor = vi.fn<(...args) => unknown>(() => (own * MIB) / 2);
  expect(messenger.isCrowded('a', (own * MIB) / 2, (total * MIB) / 2)).toBe(isCrowded);
});

it.each([
  [{ maxMessageBytes: 3 * MIB }, 12],
  [{ maxSendQueueBytes: 1, maxMessageBytes: 1 }, 4],
])('with %j, the queue holds %i MiB', (limits, mib) => {
  start(limits);
  expect(messenger.maxBytes).toBe(mib * MIB);
});

it('this node is live and known, and a peer has a zone before it is a member', () => {
  engine.peer = id => (id === 'peer' ? { zone: 'us' } : undefined);
  expect(['self', 'peer', 'stranger'].map(id => [messenger.isLive(id), messenger.identify(id).zone])).toEqual([
    [true, 'eu'],
    [false, 'us'],
    [false, ''],
  ]);
});
