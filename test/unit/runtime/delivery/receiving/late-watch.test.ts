import { beforeEach, describe, expect, it } from 'vitest';
import { Flag } from '../../../../../lib/runtime/delivery/messages/direct-messages.js';
import { Lab, times } from '../../node-lab.js';

let lab, emitter;
beforeEach(() => {
  lab = new Lab();
  emitter = lab.add();
  emitter.sendEvent(1);
});

const poll = (last, more) => emitter.sendEvent(last, { count: 0, ...more });
const forewarn = last => poll(last, { flags: Flag.late, previous: 0 });
const warn = (overdue, last) => poll(last, { flags: Flag.late, previous: overdue });
const gossipWarning = (overdue, next, late) =>
  emitter.sendPositions({ a: next }, { offset: late, late, overdue: [[0, overdue, 0]] });
function countMissedAfter(ms) {
  lab.pass(ms);
  return lab.missed.splice(0).length;
}

describe('a forewarning', () => {
  it.each([
    ['in the stream', () => forewarn(3)],
    ['by gossip', () => emitter.sendPositions({ a: 3 }, { offset: 3, late: 0 })],
  ])('%s raises missed once, after 4 s of silence', (_, act) => {
    act();
    expect([3_975, 25, 30_000].map(countMissedAfter)).toEqual([0, 1, 0]);
    expect(lab.isIdle).toBe(true);
  });

  it('raises nothing if its events arrive', () => {
    lab.pass(30_000);
    forewarn(2);
    emitter.sendEvent(2);
    expect([countMissedAfter(10_000), lab.isIdle]).toEqual([0, true]);
  });

  it('waits anew after each message, and keeps the highest sequence', () => {
    forewarn(3);
    lab.pass(3_000);
    forewarn(2);
    emitter.sendEvent(2);
    expect([3_975, 25].map(countMissedAfter)).toEqual([0, 1]);
  });

  it('by gossip counts the silence from the first one', () => {
    emitter.sendPositions({ a: 3 }, { offset: 3 });
    times(2, () => [lab.pass(2_000), emitter.sendPositions({ a: 3 }, { offset: 3, late: 0 })]);
    expect([1_975, 25].map(countMissedAfter)).toEqual([0, 1]);
  });
});

it('one warning stands for all events that were emitted by then', () => {
  const counts = [
    [2, 5],
    [5, 9],
    [6, 9],
  ].map(([overdue, last]) => [warn(overdue, last), countMissedAfter(0)][1]);
  expect(counts).toEqual([1, 0, 1]);
});

it.each([
  [3, 0],
  [4, 1],
])('after a warning up to 3, the wait for event %i ends with %i further missed', (a, count) => {
  warn(2, 3);
  emitter.sendPositions({ a });
  expect([0, 10_000].map(countMissedAfter)).toEqual([1, count]);
});

describe('14 s after a gossiped warning', () => {
  it.each([
    ['sends the events, and no poll', 1, () => emitter.sendEvent(2)],
    ['polls after the events', 0, () => [emitter.sendEvent(2), poll(2)]],
    [
      'repeats a warning after its poll',
      0,
      () => [emitter.sendEvent(2), poll(2), emitter.sendEvent(2, { flags: Flag.late })],
    ],
    ['polls, but holds more', 1, () => [emitter.sendEvent(2), poll(2, { flags: Flag.more })]],
    ['polls without the events', 1, () => poll(1)],
    ['says farewell', 0, () => [emitter.sendEvent(2), emitter.sendPositions({}, { settled: [] })]],
    ['is still heard', 0, () => [lab.pass(10_025), emitter.sendEvent(2)]],
  ])('an emitter that %s causes %i further missed', (_, count, act) => {
    const end = lab.time + 14_000;
    gossipWarning(2, 2, 2);
    act();
    expect([countMissedAfter(end - 25 - lab.time), countMissedAfter(25)]).toEqual([1, count]);
  });

  it.each([
    [5, [0, 1]],
    [3, [1, 0]],
  ])('a warning up to %i that came a second after one up to 4 has the times %j', (last, counts) => {
    gossipWarning(2, 2, 4);
    lab.pass(1_000);
    gossipWarning(2, 2, last);
    lab.missed.length = 0;
    expect([13_000, 1_000].map(countMissedAfter)).toEqual(counts);
  });
});

it('eight gossiped warnings are deferred, and a ninth applies the oldest', () => {
  times(8, () => gossipWarning(1, 2, 2));
  gossipWarning(1, 1, 2);
  expect(countMissedAfter(0)).toBe(0);
  gossipWarning(1, 2, 2);
  expect(countMissedAfter(0)).toBe(1);
});
