import { beforeEach, describe, expect, it } from 'vitest';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { settledIdOf } from '../../../../../lib/runtime/delivery/messages/positions-messages.js';
import { CHANNEL, Lab, times, TOOL } from '../../node-lab.js';

let lab, listener, bystander;
beforeEach(() => {
  lab = new Lab();
  [listener, bystander] = [lab.add(), lab.add({ names: ['b'] })];
});

/** What the farewell repeats, and what each of its positions messages names. */
function sayFarewell() {
  lab.sender.sayFarewell(lab.time);
  lab.openLinks();
  const farewells = bystander.take('eventPositions').filter(({ settled }) => settled);
  return {
    repeated: bystander.takeEvents(),
    named: farewells.map(({ positions }) => positions.map(({ sequence }) => sequence)),
  };
}

describe('a closing emitter', () => {
  it.each([
    ['nothing happens', 3, () => undefined],
    ['the listener confirms them', 0, () => listener.confirm(3)],
    ['the listener is silent', 0, () => listener.setPath('silent')],
    ['all members are silent', 3, () => [listener, bystander].map(each => each.setPath('silent'))],
    ['only a tool lacks them', 0, () => [listener.confirm(3), lab.add({}, TOOL)]],
    ['a new listener has not answered', 1, () => [listener.confirm(3), lab.add()]],
    ['it has said farewell', 0, sayFarewell],
  ])('with three events, if %s, waits for %i', (_, count, act) => {
    times(3, () => lab.emit());
    lab.beginLeave();
    act();
    lab.pass(1_000);
    expect(lab.delivery.countUnconfirmed(lab.time)).toBe(count);
  });

  it('polls again after each answer', () => {
    lab.emit();
    lab.beginLeave();
    listener.confirm(0);
    times(3, () => lab.sender.countAwaited(lab.time));
    expect(listener.take().map(({ count }) => count)).toEqual([1, 0, 0]);
  });

  it.each([
    [1, 1, true],
    [0, 1, false],
    [1, 0, false],
  ])('with %i events, and links heard for %i ms, waits for its farewell: %s', (events, ms, waits) => {
    lab.gossip();
    times(events, () => lab.emit());
    lab.beginLeave();
    lab.pass(ms);
    expect(lab.sender.sayFarewell(lab.time)).toBe(waits);
  });
});

describe('a farewell', () => {
  it('repeats the events of the last 3 s, each with its pattern', () => {
    lab.emit('x');
    lab.pass(30_000);
    lab.emit('y');
    lab.pass(3_000);
    lab.queueEvent('y');
    lab.emit('z');
    lab.queueEvent('y');
    lab.emit('y');
    lab.gossip();
    lab.sender.sayFarewell(lab.time);
    expect(bystander.take().map(({ topic, last }) => topic.pattern + last)).toEqual(['y3', 'z4', 'y6']);
    expect(bystander.take('eventPositions').at(-1).positions).toMatchObject([{ sequence: 2 }, { sequence: 1 }]);
  });

  it.each([
    ['x', 30_000],
    ['a', 400_000],
  ])('repeats 64 KiB, or 1 MiB of unconfirmed events: %s', (pattern, bytes) => {
    times(3, () => lab.emit(pattern, bytes));
    expect(sayFarewell()).toEqual({ repeated: [2, 3], named: [[1]] });
  });

  it('covers each lane once', () => {
    lab.emit();
    lab.emit(null, 1, [CHANNEL]);
    expect(sayFarewell().repeated).toEqual([1, 1]);
  });

  it.each([
    ['eu', [1]],
    ['us', []],
  ])('for the zone eu, with members in %s, repeats %j', (zone, repeated) => {
    for (const { id } of [listener, bystander]) lab.engine.member(id).zone = lab.engine.peer(id).zone = zone;
    lab.emit('x', 1, ['eu']);
    expect(sayFarewell().repeated).toEqual(repeated);
  });

  it('names a listener that has joined after an event, and no member that the positions cannot mislead', () => {
    lab.emit();
    listener.confirm(1);
    const newcomer = lab.add();
    newcomer.confirm(0, { epoch: 0, since: lab.time + 1 });
    sayFarewell();
    expect(listener.take('eventPositions')[0].settled).toEqual([settledIdOf(newcomer.id, 0)]);
  });

  it.each([
    ['goes to two keepers if it is large', {}, 'referral'],
    ['is gossiped if it is small', { bytes: 500 }, 'farewell'],
    ['is gossiped among eight other members', { others: 5 }, 'farewell'],
    ['is gossiped if a listener has not confirmed it', { confirmed: 0 }, 'farewell'],
  ])('%s', (_, { bytes = 1_024, others = 6, confirmed = 1 }, type) => {
    times(others + 1, () => lab.add({ names: ['b'] }));
    const members = [...lab.members.values()];
    for (const [i, member] of members.entries()) member.setRoundTrip(i);
    lab.pass(40_000);
    lab.emit('a', bytes);
    listener.confirm(confirmed);
    lab.sender.sayFarewell(lab.time);
    const keepers = members.filter(each => each.take('farewellEnd').length > 0);
    const warnings = confirmed === 0 ? [{ type: 'fence', late: 1, positions: [], nextOverdue: [{ sequence: 1 }] }] : [];
    expect(members.at(-1).take('eventPositions')).toMatchObject([...warnings, { type }]);
    expect(keepers).toEqual(type === 'referral' ? members.slice(0, 2) : []);
  });

  it('delivers the events before queued gossip, and raises missed for those behind it', () => {
    lab.emit();
    lab.emit();
    lab.areLinksFull = true;
    lab.gossip();
    lab.emit();
    sayFarewell();
    const other = new Lab({ id: listener.id });
    for (const { kind, id, body } of listener.inbox.filter(({ settled, flags }) => settled ?? flags & Flag.farewell))
      other.receive({ from: lab.self.id, kind, id, body });
    expect([other.sequences, other.missed]).toEqual([[1, 2], []]);
    other.pass(4_000);
    expect(other.missed).toMatchObject([{ reason: 'lost' }]);
  });
});

it('a closing emitter does not wait for a listener that has confirmed without a poll', () => {
  lab.beginLeave();
  lab.emit();
  lab.pass(1);
  listener.confirm(1);
  expect(lab.delivery.countUnconfirmed(lab.time)).toBe(0);
});
