import { beforeEach, describe, expect, it, vi } from 'vitest';
import { FAILED } from '../../../../../lib/runtime/messaging/group-messages.js';
import { override } from '../../../../support/nodes/wired-node.js';
import { GroupLab, ONCE, sequences, takeEvents, worker } from '../group-lab.js';
import { times } from '../../node-lab.js';

let lab;
beforeEach(() => (lab = new GroupLab()));

const emit = (key, more) => lab.emitToGroup({ key, ...more });
const createTracker = () => ({ confirm: true, copies: new Set(), settle: vi.fn<() => void>() });

function finish(member, name = 'groupDone', body) {
  const events = takeEvents(member);
  lab.answer(member, events, name, body);
  return sequences(events);
}

describe('the events of a key', () => {
  it('run one at a time across patterns, and hold up no other key', () => {
    const member = lab.addWorker(ONCE);
    for (const pattern of 'aba') emit('k', { pattern });
    emit('other');
    expect([times(3, () => finish(member)), lab.delivery.pending]).toEqual([[[1, 4], [2], [3]], 0]);
  });

  it('are all reported, in order, when the node stops', () => {
    lab.addWorker();
    for (const pattern of 'abab') emit('k', { pattern });
    lab.delivery.giveUpEvents();
    expect([lab.reasons, lab.delivery.pending]).toEqual([times(4, i => [i + 1, 'closed', i === 0]), 0]);
  });

  it('stay together with a confirmed one, until that is given up', () => {
    const member = lab.addWorker();
    for (const tracker of [undefined, createTracker(), undefined]) emit('k', { tracker });
    takeEvents(member);
    lab.releaseEvents();
    lab.pass(1_000);
    expect(member.inbox).toEqual([]);
    expect([lab.owner.closing.beginLastRound(lab.time), sequences(member.take('groupOffer'))]).toEqual([true, [3]]);
  });

  it('are offered, and not sent, if the first has no member yet when the node closes', () => {
    times(2, () => emit('k'));
    lab.releaseEvents();
    const member = lab.addWorker();
    expect([takeEvents(member), sequences(member.take('groupOffer'))]).toEqual([[], [1, 2]]);
  });

  it('expire together if the group has no member', () => {
    times(3, () => emit('k'));
    lab.pass(29_900);
    expect(lab.reasons).toEqual([]);
    lab.pass(200);
    expect(lab.reasons).toEqual(times(3, i => [i + 1, 'noMember', false]));
  });

  it('expire together whatever their patterns and keys', () => {
    times(300, i => emit(`k${Math.floor(i / 100)}`, { pattern: 'ab'[i % 2] }));
    lab.pass(29_900);
    expect(lab.reasons).toEqual([]);
    lab.pass(200);
    expect(lab.losses.map(({ reason }) => reason)).toEqual(times(300, () => 'noMember'));
  });

  it.each([
    ['has answered', () => lab.addWorker()],
    ['has not answered', () => lab.add(ONCE)],
  ])('wait for an earlier one that is about to be admitted, if their member %s the registration', (_, add) => {
    const member = add();
    override(lab.owner.others, { expectsEarlierEvents: () => true });
    emit('k');
    lab.pass(1_000);
    expect(takeEvents(member)).toEqual([]);
    override(lab.owner.others, { expectsEarlierEvents: () => false });
    lab.pass(50);
    expect(finish(member)).toEqual([1]);
  });

  it('try every member before one gets a second attempt', () => {
    const members = times(3, () => lab.addWorker(worker({ adopts: true, attempts: [['g', 'a', false, 7, 0, 0]] })));
    emit('k');
    const order = times(7, () => members.findIndex(member => finish(member, 'groupDone', FAILED).length > 0));
    expect(order).toEqual([0, 1, 2, 0, 1, 2, 0]);
  });

  it('do not expire with an earlier one if their own pattern has a member', () => {
    const member = lab.addWorker(worker({ adopts: true }, ['g b']));
    for (const pattern of 'ab') emit('k', { pattern });
    lab.pass(30_100);
    expect([lab.reasons, finish(member)]).toEqual([[[1, 'noMember', false]], [2]]);
  });
});

describe('cost', () => {
  it('of giving up many keys does not grow with the square of their number', () => {
    const count = 1_000;
    times(2 * count, i => emit(`k${i >> 1}`));
    let reads = 0;
    const [route] = lab.owner.events.routes.all();
    for (const event of route.queue.list()) {
      const { sequence } = event;
      Object.defineProperty(event, 'sequence', { get: () => (reads++, sequence) });
    }
    lab.delivery.giveUpEvents();
    expect(lab.losses).toHaveLength(2 * count);
    expect(reads).toBeLessThan(100 * count);
  });

  it('in memory is not kept for events that were given up behind a stuck one', () => {
    const tracker = createTracker();
    lab.addWorker();
    emit('k');
    times(1_000, () => {
      emit('k', { tracker });
      for (const copy of tracker.copies) lab.owner.giveUp(copy, 'timeout');
    });
    const [lines] = lab.owner.events.keys.scopes.values();
    const [{ events }] = lines.values();
    expect(events.length).toBeLessThan(100);
  });
});
