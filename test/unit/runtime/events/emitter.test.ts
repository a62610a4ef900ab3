import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, vi } from 'vitest';
import { FRAGMENT_BYTES } from '../../../../lib/engine/index.js';
import { GwyhQueueFullError } from '../../../../lib/shared/errors.js';
import { CHANNEL, Lab, times } from '../node-lab.js';

function start(settings = {}, members = 0) {
  const lab = new Lab(settings);
  const { parts } = lab;
  times(members, () => lab.add({ names: ['other'] }));
  return { lab, parts, lost: vi.spyOn(parts.undelivered, 'add') };
}

describe('an event without links', () => {
  it.each([
    [{}, 1],
    [{ pattern: null }, 1],
    [{ isOnly: true }, 0],
    [{ isOnly: true, deliverToSelf: false }, 1],
    [{ isOnly: true, pattern: 'b' }, 1],
    [{ isOnly: true, zones: ['us'] }, 1],
    [{ isOnly: true, hasJoined: true, deliverToSelf: false }, 0],
    [{ isOnly: true, hasJoined: true, pattern: 'b' }, 1],
    [{ hasJoined: true }, 1],
    [{ isOnly: true, pattern: null, zones: [CHANNEL] }, 0],
    [{ isOnly: true, pattern: null, zones: [CHANNEL], keys: [] }, 0],
    [{ isOnly: true, pattern: null, zones: [CHANNEL], isPeersDefault: true }, 0],
    [{ isOnly: true, pattern: null, zones: [CHANNEL], keys: [], isPeersDefault: true }, 1],
  ])('with %j is logged as %i lost', (state, count) => {
    const { isOnly = false, hasJoined = false, pattern, zones, ...settings } = state;
    const { lab, parts, lost } = start({ deliverToSelf: undefined, ...settings });
    if (hasJoined) lab.add({ names: null }).become(isOnly ? 'left' : 'down');
    else if (!isOnly) lab.engine.setSeeds(lab.time, [{ address: '10.0.0.1', port: 6969 }]);
    lab.listen([], CHANNEL);
    lab.emit(pattern, 1, zones);
    expect(lost).toHaveBeenCalledTimes(count);
    expect([lab.counters.broadcastsUndelivered, parts.undelivered.haveOthersLeft]).toEqual([1, isOnly && hasJoined]);
  });

  it.each([
    [false, 0],
    [true, 1],
  ])('that is gossiped, with deliverToSelf %s, counts as %i handled', (deliverToSelf, handled) => {
    const { lab } = start({ deliverToSelf });
    lab.gossip();
    expect(lab.delivery.unheard.discard()).toBe(handled);
  });
});

it('an event is logged as unhandled only if its emitter does not handle it either', () => {
  const { lab, lost } = start({}, 1);
  for (const pattern of ['a', 'b', 'other', null]) lab.emit(pattern);
  expect([lab.unhandled, lost.mock.calls, lab.parts.meters.emitted('b').count]).toEqual([['b'], [], 1]);
});

it('an event whose pattern the serializer hides goes to every listener, and to no group', () => {
  const { lab } = start({}, 1);
  void lab.delivery.emitter.emit(Buffer.of(1), undefined, 'b', undefined);
  lab.sender.flush();
  expect([[...lab.members.values()][0].takeEvents(), lab.sender.log.groupSequence]).toEqual([[1], 0]);
});

it('a direct event counts as sent, or as refused', () => {
  const { lab } = start({ maxSendQueueBytes: 100_000 }, 1);
  expect(() => times(9, () => lab.emit('other', 90_000))).toThrow(GwyhQueueFullError);
  expect([lab.counters.broadcastsSent, lab.queue.refused]).toEqual([4, 1]);
});

it.each([1, 100, 1_000])('a burst of %i-byte events shares messages that need no fragments', bytes => {
  const lab = new Lab();
  const listener = lab.add();
  times(200, () => lab.queueEvent('a', bytes));
  lab.sender.flush();
  const messages = listener.inbox.slice();
  expect(listener.takeEvents()).toEqual(times(200, i => i + 1));
  expect(messages.length).toBeLessThan(100);
  expect(Math.max(...messages.map(({ body }) => body.length))).toBeLessThanOrEqual(FRAGMENT_BYTES);
});

it('a lone event leaves within its emit, and those that follow it at once leave together', async () => {
  const lab = new Lab({ network: { afterReactions: queueMicrotask } });
  const listener = lab.add();
  lab.pass(1_000);
  await setImmediate();
  lab.time += 100;
  const takeCounts = () => listener.take().map(({ count }) => count);
  times(4, () => lab.queueEvent());
  expect(takeCounts()).toEqual([1]);
  await setImmediate();
  expect(takeCounts()).toEqual([3]);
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
});

it('the pump learns whether a message is an event, or belongs to a channel', () => {
  const { lab } = start({}, 1);
  const whenSent = vi.spyOn(lab.pump, 'whenSent');
  lab.emit();
  lab.emit(null, 1, [CHANNEL]);
  expect(whenSent.mock.calls.map(([kind]) => kind)).toEqual(['event', 'channel']);
});
