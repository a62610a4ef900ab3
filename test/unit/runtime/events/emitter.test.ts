import { describe, expect, it, vi } from 'vitest';
import { GwyhQueueFullError } from '../../../../lib/runtime/base/errors.js';
import { CHANNEL, isPending, Lab, times } from '../delivery/lab.js';

function start(settings = {}, members = 0) {
  const lab = new Lab(settings);
  const { parts } = lab.delivery.receiver;
  times(members, () => lab.add({ names: ['other'] }));
  const [lost, skipped] = [vi.spyOn(parts.undelivered, 'add'), vi.spyOn(parts.unhandled, 'logSkippedOwnHandler')];
  return { lab, parts, lost, skipped };
}

describe('an event without links', () => {
  it.each([
    [{}, 1, true],
    [{ pattern: 'b' }, 1, false],
    [{ zones: ['us'] }, 1, false],
    [{ pattern: null }, 1, false],
    [{ listensToAll: true }, 1, false],
    [{ isOnly: true }, 1, true],
    [{ isOnly: true, deliverToSelf: true }, 0, false],
    [{ isOnly: true, deliverToSelf: true, pattern: 'b' }, 1, false],
    [{ isOnly: true, deliverToSelf: true, zones: ['us'] }, 1, false],
    [{ deliverToSelf: true }, 1, false],
    [{ isOnly: true, hasJoined: true }, 1, true],
    [{ isOnly: true, hasJoined: true, hasHadReplica: true }, 0, false],
    [{ isOnly: true, hasJoined: true, listensToAll: true }, 0, false],
    [{ isOnly: true, hasJoined: true, hasHadReplica: true, pattern: 'b' }, 1, false],
    [{ hasJoined: true, hasHadReplica: true }, 1, true],
    [{ isOnly: true, pattern: null, zones: [CHANNEL] }, 0, false],
    [{ isOnly: true, pattern: null, zones: [CHANNEL], keys: [] }, 0, false],
    [{ isOnly: true, pattern: null, zones: [CHANNEL], isPeersDefault: true }, 0, false],
    [{ isOnly: true, pattern: null, zones: [CHANNEL], keys: [], isPeersDefault: true }, 1, false],
  ])('with %j is logged as %i lost, and suggests deliverToSelf: %s', (state, count, isSuggested) => {
    const { isOnly = false, hasJoined = false, hasHadReplica, pattern, zones, listensToAll, ...settings } = state;
    const { lab, parts, lost } = start(settings);
    Object.assign(parts.joinState, { isOnlyInstance: () => isOnly, hasJoined });
    Object.assign(parts.undelivered, { hasHadReplica });
    lab.listen([], CHANNEL);
    if (listensToAll) lab.interest.set('', {});
    lab.emit(pattern, 1, zones);
    const { hasSkippedOwnHandler, haveOthersLeft } = parts.undelivered;
    expect([lost.mock.calls.length, hasSkippedOwnHandler === true]).toEqual([count, isSuggested]);
    expect([lab.counters.broadcastsUndelivered, haveOthersLeft]).toEqual([1, isOnly && hasJoined]);
  });

  it.each([
    [false, true, 0],
    [true, false, 0],
    [true, true, 1],
  ])(
    'that is gossiped, with deliverToSelf %s, before the first link %s, counts as %i handled',
    (deliverToSelf, isFirst, handled) => {
      const { lab, parts } = start({ deliverToSelf });
      parts.joinState.isOnlyInstance = () => true;
      lab.engine.hasHadLink = !isFirst;
      lab.gossip();
      lab.engine.hasHadLink = false;
      expect([lab.delivery.emitter.lone.discard(), parts.undelivered.hasSkippedOwnHandler]).toEqual([
        handled,
        isFirst ? !deliverToSelf : undefined,
      ]);
    },
  );
});

it('an event that only its emitter handles is logged as skipped, and one that nobody handles as unhandled', () => {
  const { lab, skipped, lost } = start({}, 1);
  for (const pattern of ['a', 'b', 'other', null]) lab.emit(pattern);
  expect([skipped.mock.calls, lab.unhandled, lost.mock.calls, lab.meter.count]).toEqual([[['a']], ['b'], [], 3]);
});

it('an event whose pattern the serializer hides goes to every listener, and to no group', () => {
  const { lab } = start({}, 1);
  void lab.delivery.emitter.emit(Buffer.of(1), undefined, 'b', undefined);
  lab.sender.sendPending();
  expect([[...lab.members.values()][0].takeEvents(), lab.sender.log.groupSequence]).toEqual([[1], 0]);
});

it('an overridden broadcast() leaves the event in the log for groups, and reports it if nobody handles it', () => {
  const { lab } = start({}, 1);
  for (const pattern of ['other', 'b']) lab.delivery.emitter.emitToGroups(Buffer.of(1), undefined, pattern, pattern);
  expect([lab.unhandled, lab.sender.log.groupSequence]).toEqual([['b'], 2]);
});

it('a direct event counts as sent, or as refused', () => {
  const { lab } = start({ maxSendQueueBytes: 100_000 }, 1);
  const countSent = vi.spyOn(lab.counters, 'countSent');
  expect(() => times(9, () => lab.emit('other', 90_000))).toThrow(GwyhQueueFullError);
  expect([countSent.mock.calls.length, lab.queue.refused]).toEqual([4, 1]);
});

describe('with deliverToSelf', () => {
  it('own events ascend, also while gossip is queued, and leave out those for other zones', async () => {
    const { lab } = start({ deliverToSelf: true }, 1);
    lab.emit();
    lab.emit('a', 1, ['us']);
    lab.gossip();
    lab.areLinksFull = true;
    times(2, () => lab.gossip());
    await Promise.resolve();
    expect(lab.sequences).toEqual([1, 4, 5, 6]);
  });

  it.each([true, false])('an emit waits for the own handlers: %s', async deliverToSelf => {
    const { lab, parts } = start({ deliverToSelf }, 1);
    parts.handlerScheduler.whenCaughtUp = () => new Promise(() => undefined);
    expect(await isPending(lab.emit())).toBe(deliverToSelf);
  });
});

it('the pump learns whether a message is an event, or belongs to a channel', () => {
  const { lab, parts } = start({}, 1);
  const whenSent = vi.spyOn(parts.pump, 'whenSent');
  lab.emit();
  lab.emit(null, 1, [CHANNEL]);
  expect(whenSent.mock.calls.map(([kind]) => kind)).toEqual(['event', 'channel']);
});
