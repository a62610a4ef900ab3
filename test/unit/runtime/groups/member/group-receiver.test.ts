import { beforeEach, describe, expect, it } from 'vitest';
import { encodeGroupMessage } from '../../../../../lib/runtime/messaging/group-messages.js';
import { Kind } from '../../../../../lib/runtime/messaging/messages.js';
import { GroupLab, takeKinds } from '../group-lab.js';

let lab, emitter, events, leave;
beforeEach(() => {
  [lab, events] = [new GroupLab({ maxMessageBytes: 100 }), []];
  emitter = lab.add();
  const listener = ({ pattern }, event) => pattern === 'a' && events.push(event) > 0;
  leave = lab.ownGroups.join([{ group: 'g', pattern: 'a' }], listener);
  lab.ownGroups.listen(listener, { names: ['a'], wildcards: [] });
});

const send = (id, more, from = emitter) =>
  from.send('groupEvent', id, encodeGroupMessage({ sequence: id, group: 'g', pattern: 'a', payload: [], ...more }));
const answers = (to = emitter) => takeKinds(to);

describe('an event', () => {
  it.each([false, true])('runs once, and its outcome is reported once (failed: %s)', hasFailed => {
    const receiver = lab.delivery.groupReceiver;
    send(1);
    send(1);
    emitter.send('groupCheck', 1);
    expect([events.length, events[0].begin(), events[0].begin(), emitter.inbox]).toEqual([1, true, true, []]);
    expect([undefined, 'g', 'h'].map(group => receiver.countRunning(group))).toEqual([1, 1, 0]);
    events[0].end(hasFailed ? { name: 'Error', message: 'No.' } : undefined);
    emitter.send('groupCheck', 1);
    expect([emitter.inbox[0].body.length > 0, answers(), receiver.countRunning()]).toEqual([
      hasFailed,
      ['groupDone', 'groupUnknown'],
      0,
    ]);
  });

  it.each([
    ['is too large', 'groupDropped', ['message_refused'], () => send(1, { payload: Buffer.alloc(101) })],
    [
      'has lost its body',
      'groupDropped',
      ['message_refused'],
      () => lab.receive({ from: emitter.id, kind: Kind.groupEvent }),
    ],
    ['is malformed', 'groupDropped', ['malformed'], () => emitter.send('groupEvent', 1)],
    ['is for another group', 'groupRefused', [], () => send(1, { group: 'h' })],
    ['finds no room', 'groupRefused', [], () => send(1, { pattern: 'b' })],
    ['reaches a closing node', 'groupRefused', [], () => [lab.releaseEvents(), send(1)]],
  ])('that %s is answered with %s', (_, answer, drops, act) => {
    act();
    expect([answers(), lab.drops, events, lab.delivery.groupReceiver.countRunning()]).toEqual([[answer], drops, [], 0]);
  });

  it('that was withdrawn does not begin', () => {
    send(1);
    emitter.send('groupWithdraw', 1);
    expect([events[0].begin(), events[0].begin(), answers(), lab.delivery.groupReceiver.size]).toEqual([
      false,
      false,
      [],
      0,
    ]);
  });

  it('can be handed back, also to this node', () => {
    send(1);
    send(1, {}, lab.self);
    for (const each of events) each.handBack();
    expect([answers(), answers(lab.self)]).toEqual([['groupRefused'], ['groupRefused']]);
  });

  it.each([
    ['has released it', ['groupDone'], () => emitter.send('groupRelease', 1)],
    ['is suspected', [], () => emitter.become('suspect')],
    ['is gone', [], () => emitter.discardStream()],
  ])('is handed back to this node if its emitter %s', (_, expected, act) => {
    send(1);
    act();
    events[0].handBack();
    expect([answers(), answers(lab.self), lab.delivery.pending]).toEqual([expected, ['groupRefused'], 1]);
  });

  it('is named as adopted to an emitter that returns', () => {
    send(1);
    send(2);
    emitter.discardStream();
    events[0].end();
    emitter.send('groupCheck', 2);
    events[1].end();
    expect(answers()).toEqual(['groupAdopted']);
  });
});

describe('a drain', () => {
  it('waits until the present emitters know of it, and the events of groups have ended', () => {
    const gone = lab.add();
    emitter.send('groupRegister');
    send(1, { group: '' }, gone);
    gone.discardStream();
    lab.delivery.beginDrain();
    expect(lab.delivery.groupReceiver.isDraining).toBe(true);
    send(1);
    for (const each of [emitter, lab.self]) each.send('groupLeavingAck');
    events[0].end();
    expect([answers(), answers(gone), lab.delivery.groupReceiver.isDraining]).toEqual([
      ['groupRegistered', 'groupLeaving'],
      [],
      true,
    ]);
    events[1].end();
    expect(lab.delivery.groupReceiver.isDraining).toBe(false);
  });

  it('of a node without groups ends at once', () => {
    leave();
    lab.delivery.beginDrain();
    expect(lab.delivery.groupReceiver.isDraining).toBe(false);
  });
});

it.each([
  ['has them', () => (emitter.isAcknowledged = true)],
  ['is gone', () => [send(2), emitter.discardStream()]],
])('a closing node waits for its answers until the emitter %s', (_, act) => {
  send(1);
  events[0].end();
  expect([lab.delivery.countUnconfirmed(lab.time), lab.delivery.groupReceiver.unackedOwners]).toEqual([1, 1]);
  act();
  expect(lab.delivery.groupReceiver.unackedOwners).toBe(0);
});

it('an emitter that is gone is remembered only while its events run', () => {
  send(1);
  events[0].end();
  emitter.discardStream();
  send(2);
  emitter.discardStream();
  events[1].end();
  send(3);
  send(4);
  expect(new Set(events.map(({ from }) => from)).size).toBe(3);
});

it('an idle emitter is told of a drain', () => {
  send(1);
  lab.delivery.beginDrain();
  expect(answers()).toEqual(['groupLeaving']);
});
