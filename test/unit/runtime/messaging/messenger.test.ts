import { setImmediate } from 'node:timers/promises';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { EVENT_LANE } from '../../../../lib/runtime/messaging/group-messages.js';
import { Kind } from '../../../../lib/runtime/messaging/messages.js';
import { watch } from '../../../support/nodes/wired-node.js';
import { CHANNEL, Lab } from '../node-lab.js';

const MIB = 2 ** 20;
let lab, messenger, member, self;
function start(limits) {
  lab = new Lab({ maxSendQueueBytes: 8 * MIB, maxMessageBytes: MIB, ...limits });
  ({ messenger } = lab.messaging);
  [member, self] = [lab.add(null), lab.self.id];
}
beforeEach(() => start());

const CALL = { content: 'call', preambles: [expect.any(Uint8Array)] };

it.each([
  ['request', { ...CALL, isStable: true, behind: EVENT_LANE }],
  ['reply', CALL],
  ['groupEvent', { ...CALL, isStable: true }, 3],
  ['groupEventWithHeader', { ...CALL, isStable: true }, 3],
  ['groupDone', { ackDelay: 'delayed', preambles: CALL.preambles }],
  ['eventProgress', { ackDelay: 'delayed' }],
  ['groupRegister', { isPrelude: true }],
  ['groupRegistered', { isPrelude: true }],
  ['cancel', {}],
])('a message of the kind %s is sent with its own fields (%#)', (name, fields, eagerBytes) => {
  const [send, drain] = [vi.spyOn(lab.engine, 'send'), vi.spyOn(lab.pump, 'drainAfterSend')];
  const message = { lane: 4, kind: Kind[name], id: 4, body: new Uint8Array(3) };
  const sendEvents = vi.spyOn(lab.delivery, 'sendBeforeRequest');
  lab.sendAhead();
  messenger.send(member.id, message.kind, 4, message.body);
  const plain = { isStable: false, ackDelay: 'normal', isPrelude: false, isRestricted: false };
  expect(send.mock.calls).toEqual([[lab.time, member.id, { ...message, ...plain, ...fields }]]);
  expect([drain.mock.calls, sendEvents.mock.calls.length]).toEqual([[[eagerBytes]], Number(name === 'request')]);
});

it.each(['probe', 'abandon'])('%s() reaches the engine, and causes a drain', method => {
  const command = vi.spyOn(lab.engine, method);
  lab.drains = 0;
  messenger[method](member.id);
  expect([command.mock.calls, lab.drains]).toEqual([[[lab.time, member.id]], 1]);
});

it('an unawaited message causes a drain, and its ack is deferred', () => {
  lab.drains = 0;
  messenger.sendUnawaited(member.id, Kind.cancel, 1, 2);
  expect([member.inbox, lab.drains]).toMatchObject([[{ lane: 2, ackDelay: 'deferred' }], 1]);
});

it('a member gets the preambles again after its stream was discarded', () => {
  const reply = () => messenger.send(member.id, Kind.reply, 1);
  lab.sendAhead();
  reply();
  reply();
  messenger.abandon(member.id);
  reply();
  expect(member.inbox.map(({ preambles }) => preambles?.length)).toEqual([1, undefined, 1]);
});

it('the preambles of another emitter are passed on only to other members', () => {
  const origin = lab.add(null);
  lab.parts.preambles.receive({ channelId: CHANNEL, previous: { number: 1, ageMs: 0 }, payloads: [] }, { origin });
  for (const to of [self, member.id]) messenger.sendPreamblesOf(origin.id, to, 6);
  expect([member.inbox, messenger.queuedFor(self)]).toMatchObject([[{ kind: Kind.preamble, lane: 6 }], 0]);
});

const figures = () => [messenger.queuedBytes, messenger.queuedFor(self), messenger.queuedInLane(self, 1)];

describe('messages to this node', () => {
  let calls;
  beforeEach(async () => {
    await setImmediate();
    calls = [];
    messenger.on([Kind.reply, Kind.cancel], ({ id, body }) => calls.push(`${id}:${body.join('')}`));
    watch(lab.messaging.server.replies, 'resume', () => calls.push('resume'));
  });

  it('are copied, and count as queued until the turn ends', async () => {
    const body = Uint8Array.of(1, 2);
    for (const kind of [Kind.reply, Kind.reply, Kind.cancel]) messenger.send(self, kind, 1, body);
    body.fill(0);
    expect([figures(), calls]).toEqual([[390, 390, 260], []]);
    expect([messenger.queuedFor(member.id), messenger.queuedInLane(member.id, 1)]).toEqual([1, 0]);
    await setImmediate();
    expect(figures()).toEqual([0, 0, 0]);
    expect(calls).toEqual(['1:12', '1:12', '1:12', 'resume']);
  });

  it('keep their order around a callback, and in the next turn', async () => {
    const send = id => messenger.sendUnawaited(self, Kind.cancel, id, 0);
    send(1);
    messenger.afterLocalMessages(() => [calls.push('callback'), send(3)]);
    send(2);
    await setImmediate();
    send(4);
    await setImmediate();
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
  messenger.send(self, Kind.reply, 1, new Uint8Array(MIB / 2 - 128));
  expect(messenger.isCrowded(self, (own - 0.5) * MIB, (total - 0.5) * MIB)).toBe(isCrowded);
});

it.each([
  [{ maxMessageBytes: 3 * MIB }, 12],
  [{ maxSendQueueBytes: 65_536, maxMessageBytes: 1_024 }, 4],
])('with %j, the queue holds %i MiB', (limits, mib) => {
  start(limits);
  expect(messenger.maxBytes).toBe(mib * MIB);
});

it('this node is live and known, and a peer has a zone before it is a member', () => {
  const peer = lab.add(null, { zone: 'us', become() {} });
  peer.link();
  expect([self, peer.id, 'stranger'].map(id => [messenger.isLive(id), messenger.identify(id).zone])).toEqual([
    [true, 'eu'],
    [false, 'us'],
    [false, ''],
  ]);
});
