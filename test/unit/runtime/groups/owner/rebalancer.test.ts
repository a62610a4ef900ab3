import { beforeEach, describe, expect, it } from 'vitest';
import { encodeNumber, FAILED } from '../../../../../lib/runtime/messaging/group-messages.js';
import { GroupLab, ONCE, RETRYING, sequences, takeEvents, worker } from '../group-lab.js';
import { times } from '../../node-lab.js';

const LINE = 7;
let lab, busy;
beforeEach(() => (lab = new GroupLab()));

const markWaiting = (member, events) => lab.answer(member, events, 'groupWaiting', encodeNumber(LINE));

function fill(count, profile = ONCE, event) {
  busy = lab.addWorker(profile);
  times(count, () => lab.emitToGroup(event));
  const events = takeEvents(busy);
  markWaiting(busy, events);
  return events;
}

/** Lets the busy member return what was recalled. */
function returnRecalled() {
  const recalls = busy.take('groupRecall');
  lab.answer(busy, recalls, 'groupRefused');
  return recalls.length;
}

describe('waiting events', () => {
  it('move to a member with room after 250 ms, oldest first', () => {
    fill(20);
    const idle = lab.addWorker();
    lab.pass(249);
    expect(returnRecalled()).toBe(0);
    lab.pass(1);
    returnRecalled();
    expect([sequences(takeEvents(idle)), takeEvents(busy), lab.losses]).toEqual([[1, 2, 3, 4], [], []]);
  });

  it('move in batches that double, up to half of the backlog', () => {
    fill(40);
    lab.addWorker();
    lab.pass(240);
    const batches = times(4, () => {
      for (let ms = 0; ms < 1_000 && busy.inbox.length === 0; ms++) lab.pass(1);
      return returnRecalled();
    });
    expect(batches).toEqual([4, 8, 14, 7]);
  });

  it.each([
    ['do not move to a silent member', 0, member => member.setPath('silent')],
    ['do not move to a suspected member', 0, member => member.become('suspect')],
    ['do not move to a member that fails often', 0, member => lab.recordFailures(member, 5)],
    ['move to a member that fails less often', 4, member => lab.recordFailures(member, 3)],
  ])('%s', (_, count, act) => {
    fill(20);
    act(lab.addWorker());
    lab.pass(250);
    expect(returnRecalled()).toBe(count);
  });

  it('do not move to a member at which events have waited, until that line has room', () => {
    fill(20);
    const other = lab.addWorker();
    lab.pass(250);
    returnRecalled();
    const moved = takeEvents(other);
    markWaiting(other, moved);
    lab.answer(other, moved, 'groupStarted');
    other.send('groupRoom', LINE + 1);
    lab.pass(1_000);
    expect(returnRecalled()).toBe(0);
    other.send('groupRoom', LINE);
    lab.pass(0);
    expect(returnRecalled()).toBe(8);
  });

  it('do not move to the member at which their last attempt has failed', () => {
    const [broken, healthy] = times(2, () => lab.addWorker(RETRYING));
    lab.emitToGroup();
    lab.answer(broken, takeEvents(broken), 'groupDone', FAILED);
    lab.pass(500);
    const retries = takeEvents(healthy);
    markWaiting(healthy, retries);
    lab.pass(1_000);
    expect([retries.length, healthy.take('groupRecall')]).toEqual([1, []]);
  });

  it('with a key move only when the key does', () => {
    fill(1, ONCE, { key: 'k' });
    const other = lab.addWorker();
    lab.pass(1_000);
    expect(returnRecalled()).toBe(0);
    busy.announce({ names: null });
    lab.pass(250);
    returnRecalled();
    expect(sequences(takeEvents(other))).toEqual([1]);
  });
});

function crash(member) {
  const next = lab.addWorker(RETRYING);
  member.become('down');
  member.discardStream();
  lab.pass(2_000);
  return next;
}

describe('a crash', () => {
  it('costs an attempt for running events and the oldest waiting one only', () => {
    const [running] = fill(4, RETRYING);
    busy.send('groupStarted', running.id);
    const attempts = takeEvents(crash(busy)).map(({ sequence, attempt }) => [sequence, attempt]);
    expect(Object.fromEntries(attempts)).toEqual({ 1: 2, 2: 2, 3: 1, 4: 1 });
  });

  it('repeats nothing without attempts', () => {
    fill(2);
    expect([takeEvents(crash(busy)), lab.reasons]).toEqual([[], [1, 2].map(each => [each, 'memberLost', true])]);
  });

  it('costs a waiting event no attempt, up to five times', () => {
    const profile = worker({ adopts: true, attempts: [['g', 'a', false, 100, 0, 0]] });
    fill(2, profile);
    const attempts = times(6, () => {
      const next = lab.addWorker(profile);
      next.setPath('silent');
      busy.become('down');
      lab.pass(1);
      next.setPath('responsive');
      lab.pass(0);
      busy = next;
      const events = takeEvents(next);
      markWaiting(next, events);
      return events.find(({ sequence }) => sequence === 2).attempt;
    });
    expect(attempts).toEqual([1, 1, 1, 1, 1, 2]);
  });
});
