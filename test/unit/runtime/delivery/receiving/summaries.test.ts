import { beforeEach, describe, expect, it, vi } from 'vitest';
import { PressureLevel } from '../../../../../lib/engine/context/pressure.js';
import { Topic } from '../../../../../lib/runtime/delivery/log/topic.js';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { Lab, times } from '../../node-lab.js';

let lab, emitter, other;
beforeEach(() => {
  lab = new Lab();
  [emitter, other] = [lab.add(), lab.add()];
  times(3, i => emitter.sendEvent(i + 1));
  emitter.sendEvent(3, { count: 0 });
});

const take = (member = other) => member.take('eventPositions');
const waysAfter = ms => [lab.pass(ms), take().map(({ isGossiped }) => (isGossiped ? 'gossip' : 'unicast'))][1];
function askForRepair() {
  other.sendPositions({}, { origin: emitter.id, lacks: 1 });
  return other.take('eventsRepair');
}

describe('an emitter counts as failed', () => {
  it('3 s after a leave without a farewell, even if it polls', () => {
    emitter.become('left');
    emitter.sendEvent(3, { count: 0 });
    expect([2_999, 1].map(waysAfter)).toEqual([[], ['unicast']]);
  });

  it('not if its farewell follows its leave, and then its events are forgotten', () => {
    emitter.become('left');
    emitter.sendPositions({}, { settled: [] });
    expect([waysAfter(10_000), askForRepair()]).toEqual([[], []]);
  });

  it('at once if it was ending, and goes down', () => {
    emitter.announce({ handling: { ending: true } });
    emitter.become('down');
    expect(waysAfter(0)).toEqual(['unicast']);
  });

  it('no later for being suspected', () => {
    emitter.sendEvent(4);
    lab.pass(4_000);
    emitter.become('suspect');
    expect(waysAfter(1_000)).toEqual(['unicast']);
  });

  it('not for a warning', () => {
    emitter.sendEvent(3, { flags: Flag.late });
    expect(waysAfter(10_000)).toEqual([]);
  });

  it('no more once it is up again', () => {
    ['down', 'up'].forEach(type => emitter.become(type));
    expect(take(lab.add())).toEqual([]);
  });

  it.each([
    ['suspect', []],
    ['left', ['unicast']],
  ])('in a severe shortage of CPU only if it is not live: %s', (state, ways) => {
    const level = vi.spyOn(lab.pressure, 'level').mockReturnValue(PressureLevel.severe);
    vi.spyOn(lab.pressure, 'reviewAt').mockImplementation((_, deadline) => deadline);
    emitter.become(state);
    expect(waysAfter(10_000)).toEqual(ways);
    level.mockReturnValue(PressureLevel.none);
    expect(waysAfter(1_000)).toHaveLength(1 - ways.length);
  });
});

it('the events of an emitter that has returned are not released', () => {
  ['down', 'up'].forEach(type => emitter.become(type));
  lab.pass(700_000);
  expect(askForRepair()).toHaveLength(2);
});

it('the positions of an emitter that has left without a farewell are not released', () => {
  emitter.become('left');
  lab.pass(700_000);
  const member = lab.add();
  member.sendPositions({}, { joined: 0 });
  expect(take(member)).toMatchObject([{ type: 'joinQuery' }, { positions: [{ sequence: 3 }] }]);
});

it('a repair has the age of its events, follows the preambles, and hides the events of another service', () => {
  const preambles = vi.spyOn(lab.delivery.receiver.parts.messenger, 'sendPreamblesOf');
  for (const [i, service] of ['shop', 'billing'].entries())
    emitter.sendEvent(4 + i, { topic: new Topic('', 'a', undefined, service), ageMs: 50, passes: 7 });
  lab.pass(100);
  expect(askForRepair().slice(1)).toMatchObject([
    { count: 1, ageMs: 100, after: 0 },
    { count: 1, ageMs: 150, after: 7, passes: undefined },
    { count: 0, last: 5 },
  ]);
  expect(preambles.mock.calls).toEqual([[emitter.id, other.id, 0]]);
});

describe('a join query', () => {
  it('is answered on the clock of the member that asks', () => {
    other.sendPositions({}, { asked: 50_000 });
    expect(take()).toMatchObject([{ type: 'joinAnswer', joinedAt: 40_000 }]);
  });

  it('is sent once, and again after the member was down', () => {
    emitter.become('down');
    lab.pass(31_000);
    const member = lab.add();
    member.sendPositions({}, { joined: 0 });
    member.sendPositions({}, { joined: 0 });
    member.discardStream();
    ['down', 'up'].forEach(type => member.become(type));
    member.discardStream();
    member.become('down');
    lab.pass(5_000);
    expect(take(member).map(({ type }) => type)).toEqual(['joinQuery', 'summary', 'summary', 'joinQuery']);
  });

  it.each([
    [7, 'summary'],
    [8, 'joinQuery'],
  ])('after %i further recent topics, a newcomer that has added a pattern gets a %s', (count, type) => {
    times(count, i => emitter.sendEvent(4 + i, { pattern: `p${i}` }));
    emitter.become('down');
    expect(take(lab.add({ names: 'all', epoch: 1 }))).toMatchObject([{ type }]);
  });
});

/** The members' ids are lower than this node's. */
function failAmong(inZone, total = 65) {
  const members = times(total - 1, i => lab.add({}, { zone: i < inZone - 1 ? 'eu' : 'us' }));
  emitter.become('down');
  return members;
}

describe('a summary', () => {
  it.each([
    ['stays behind 8 KiB', 8_193, () => undefined, ['gossip']],
    ['stays behind less', 8_192, () => undefined, []],
    ['has left', 8_193, () => (other.isAcknowledged = true), []],
    ['is for a member that has gone down', 8_193, () => other.become('down'), []],
    ['is outdated', 8_193, () => emitter.become('up'), []],
  ])('that %s is gossiped too, or not, after 500 ms and a turn', (_, bytes, act, ways) => {
    lab.engine.unicast.queuedFor = () => bytes;
    emitter.become('down');
    act();
    expect([699, 1].map(waysAfter)).toEqual([['unicast'], ways]);
  });

  it('is sent to each of 64 listeners', () => {
    failAmong(1, 64);
    expect(waysAfter(5_000)).toEqual(['unicast']);
  });

  it.each([
    [1, 200],
    [3, 400],
    [4, 600],
  ])('for more, with %i lower ids in the zone, is gossiped after %i ms', (rank, ms) => {
    failAmong(rank);
    expect([ms - 1, 1].map(waysAfter)).toEqual([[], ['gossip']]);
  });

  it.each([
    ['has gossiped as much', 0, [3], true, []],
    ['has gossiped as much, and then less', 0, [3, 2], true, []],
    ['has gossiped less', 0, [2], true, ['gossip']],
    ['has sent as much to this node alone', 0, [3], false, ['gossip']],
    ['has gossiped as much in another zone', 9, [3], true, ['gossip']],
  ])('after another listener %s', (_, index, sequences, isByNotice, ways) => {
    const speaker = Object.assign(failAmong(2)[index], { isByNotice });
    for (const a of sequences) speaker.sendPositions({ a }, { origin: emitter.id });
    expect(waysAfter(1_000)).toEqual(ways);
  });

  it.each([
    [3, 0, 1],
    [4, 0, 0],
    [4, 1_000, 1],
  ])('reaches a newcomer from the first four listeners, and those that spoke: rank %i, %i ms', (rank, ms, count) => {
    const speaker = Object.assign(failAmong(rank)[0], { isByNotice: true });
    lab.pass(ms);
    speaker.sendPositions({ a: 3 }, { origin: emitter.id });
    expect(take(lab.add())).toHaveLength(count);
  });
});
