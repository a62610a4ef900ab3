import { beforeEach, describe, expect, it } from 'vitest';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { decodeOutcome, decodeStatus } from '../../../../../lib/runtime/delivery/messages/outcome-messages.js';
import { decodeFailure, encodeGroupMessage } from '../../../../../lib/runtime/messaging/group-messages.js';
import { Lab, times } from '../../node-lab.js';

let lab, emitter, service, events, isTaking;
const handle = (_, event) => events.push(event) && isTaking;
beforeEach(() => {
  lab = new Lab();
  [emitter, events, isTaking] = [lab.add(), [], true];
  ({ service } = lab.delivery.receiver);
  lab.ownGroups.listen(handle, { names: ['a'], wildcards: [] });
});

/** @param body empty for an event that the emitter has given up. */
function send(last, { pattern = 'a', group = '', body, ...more } = {}) {
  body ??= encodeGroupMessage({ sequence: last, group, attempt: 1, pattern, payload: Buffer.from('data') });
  const payloads = Buffer.concat([Buffer.of(0, 0, 0, body.length), body]);
  emitter.sendEvent(last, { topic: new Topic('', pattern, undefined, 'shop'), payloads, ...more });
}
const outcomes = () => emitter.take('eventOutcome').map(({ id, body }) => `${id} ${decodeOutcome(body)}`);
function check(arrived = 9) {
  emitter.send('eventCheck', arrived);
  return decodeStatus(emitter.take('eventStatus')[0].body);
}
const stopListening = () => lab.listen(['a'])();

describe('an event for this service', () => {
  it.each([
    ['done', event => event.end()],
    ['failed', event => event.end({ name: 'Error', message: 'no' })],
    ['dropped', event => event.drop()],
    ['refused', event => event.handBack()],
  ])('runs, and is answered once as %s', (outcome, end) => {
    send(1);
    expect(events).toMatchObject([{ from: { id: emitter.id, zone: 'eu' }, isLogged: true }]);
    expect([events[0].begin(), events[0].begin(), service.running, service.received]).toEqual([true, true, 1, 1]);
    times(2, () => end(events[0]));
    expect([outcomes(), service.running, events[0].begin(), lab.delivered]).toEqual([[`1 ${outcome}`], 0, false, []]);
  });

  it('is answered with the error of its handler', () => {
    send(1);
    events[0].end({ name: 'RangeError', message: 'no' });
    expect(decodeFailure(emitter.take('eventOutcome')[0].body)).toEqual({ name: 'RangeError', message: 'no' });
  });

  it('can be withdrawn only before it runs', () => {
    emitter.send('eventWithdraw', 1);
    times(2, i => send(i + 1));
    events[0].begin();
    times(3, i => emitter.send('eventWithdraw', i + 1));
    expect([events.map(each => each.begin()), outcomes(), service.running]).toEqual([[true, false], ['2 dropped'], 1]);
  });

  it.each([
    ['its handler is gone', () => lab.ownGroups.listen(handle)],
    ['its handler does not take it', () => (isTaking = false)],
    ['the node is closing', () => lab.shutdown.enter('refusingEvents', lab.time)],
    ['the node has stopped listening', stopListening],
  ])('is refused if %s', (_, act) => {
    act();
    send(1);
    expect([outcomes(), service.received]).toEqual([['1 refused'], 0]);
  });

  it.each([
    ['a repetition', 1, {}],
    ['a farewell', 2, { flags: Flag.farewell }],
    ['a poll', 2, { count: 0, payloads: Buffer.alloc(0) }],
    ['an event for all', 2, { topic: new Topic('', 'a') }],
  ])('is refused by a node that has stopped listening, but %s is not', (_, last, more) => {
    send(1);
    stopListening();
    send(last, more);
    expect([outcomes(), lab.drops]).toEqual([[], []]);
  });

  it.each([{ body: Buffer.of(1) }, { group: 'workers' }])('is dropped if it is malformed: %j', more => {
    send(1, more);
    expect([outcomes(), lab.drops, events]).toEqual([['1 dropped'], ['malformed'], []]);
  });

  it.each([
    ['a', 1],
    ['b', 0],
    ['x'.repeat(1_025), 1],
  ])(
    'that was given up raises missed, before the next event, only if it may have had a handler (%#)',
    (pattern, count) => {
      send(1, { pattern, body: Buffer.alloc(0) });
      emitter.sendEvent(2);
      expect(lab.missed).toMatchObject(times(count, () => ({ reason: 'lost', count: 1 })));
      expect(lab.delivered).toEqual([...times(count, () => '!'), 'd2']);
    },
  );

  it('runs even after later gossip', () => {
    emitter.gossip(5);
    send(1);
    expect([events.length, lab.counters.eventsTooLate]).toEqual([1, 0]);
  });

  it.each([
    [4, '1 done'],
    [3, undefined],
  ])('counts only its payload against a maxMessageBytes of %i', (limit, outcome) => {
    lab.parts.settings.maxMessageBytes = limit;
    send(1);
    events[0]?.end();
    expect(outcomes()[0]).toBe(outcome);
  });

  it.each([
    ['shop', 'a', 1],
    ['billing', 'a', 0],
    ['shop', 'b', 0],
  ])('is expected only with a handler: a position for %s and %s raises missed %i times', (name, pattern, count) => {
    lab.listen(['a', 'b']);
    emitter.sendPositions({}, { positions: [[new Topic('', pattern, undefined, name).wireForm, 1, 0]] });
    lab.pass(10_000);
    expect(lab.missed).toHaveLength(count);
  });
});

it('a check is answered with the last delivered event, and the oldest open one', () => {
  expect(check()).toEqual({ delivered: 0, oldestOpen: undefined });
  times(3, i => send(i + 1));
  events[0].end();
  expect(check()).toEqual({ delivered: 3, oldestOpen: 2 });
  stopListening();
  expect(check(9)).toEqual({ delivered: 9, oldestOpen: 2 });
});

it('events that an emitter has skipped raise missed, and are acknowledged', () => {
  emitter.send('eventsSkipped');
  expect(lab.missed).toEqual([{ reason: 'lost', origin: { id: emitter.id, zone: 'eu' }, channel: null }]);
  expect(emitter.take('eventsSkippedAck')).toHaveLength(1);
});

describe('an outcome', () => {
  it.each([
    ['is acknowledged', () => (emitter.isAcknowledged = true)],
    ['is discarded with its stream', () => emitter.discardStream()],
  ])('is awaited by a closing node until it %s', (_, act) => {
    times(2, i => send(i + 1));
    expect(service.unackedEmitters).toBe(0);
    events[0].end();
    expect(service.unackedEmitters).toBe(1);
    act();
    expect([service.unackedEmitters, check().oldestOpen]).toEqual([0, 2]);
  });

  it('is not sent after the stream was discarded, until the emitter is heard again', () => {
    times(2, i => send(i + 1));
    emitter.discardStream();
    events[0].end();
    expect(check().oldestOpen).toBe(2);
    events[1].end();
    expect(outcomes()).toEqual(['2 done']);
  });

  it.each([
    [false, []],
    [true, ['1 done']],
  ])('goes to an emitter that is down only if it has a session: %s', (hasSession, expected) => {
    send(1);
    emitter.become('down');
    if (hasSession) emitter.link();
    events[0].end();
    expect(outcomes()).toEqual(expected);
  });
});
