import { expect, it, vi } from 'vitest';
import { channelIdOf, channelNameOf, channelOf, Channels } from '../../../../lib/runtime/messaging/channels/channel.js';
import { bytes } from '../../../support/nodes/node-cluster.js';

function create(isOrderedByDefault = true) {
  const ahead = new Map();
  const preambles = {
    open: id => ahead.set(id, { stopExpectingEarlier: vi.fn<() => void>() }),
    has: id => ahead.has(id),
    channelOf: id => ahead.get(id),
    beforeMessage: vi.fn<() => void>(),
  };
  const [listeners, meter, listings] = [new Set(), { count: 0, countBroadcast: vi.fn<() => void>() }, []];
  const add = listener => listeners.add(listener) && (() => listeners.delete(listener));
  const addHandler = () =>
    listings[listings.push({ isFirst: listings.length === 0, meter, remove: vi.fn<() => void>() }) - 1];
  const [missed, withdraw] = [{ follow: vi.fn<() => void>() }, vi.fn<() => void>()];
  const channels = new Channels(
    isOrderedByDefault,
    preambles,
    { channel: () => ({ add }), isChannelOpen: () => listeners.size > 0 },
    missed,
    { emittedAs: () => meter, addHandler },
    async () => undefined,
    () => withdraw,
  );
  return { channels, ahead, preambles, listeners, meter, listings, missed, withdraw };
}

it.each([
  ['', {}, '"name"'],
  [7, {}, '"name"'],
  ['x'.repeat(1_000), {}, '"name"'],
  ['a', { ordered: 1 }, '"ordered"'],
  ['a', { sendAhead: 1 }, '"sendAhead"'],
  ['a', { ordered: true, sendAhead: true }, 'keeps no order'],
  ['a', { onMissed: 1 }, '"onMissed"'],
])('a channel with an invalid name or option is refused (%#)', (name, options, message) => {
  expect(() => create().channels.open(name, options)).toThrow(message);
});

it.each([
  [true, [{}], true],
  [false, [{}], false],
  [false, [{ ordered: true }, { ordered: false }], true],
  [true, [{}, { sendAhead: true }], false],
])('on a node with ordered: %s, a channel that is opened with %j is ordered: %s', (byDefault, handles, isOrdered) => {
  const { channels } = create(byDefault);
  for (const options of handles) channels.open('a', options);
  expect(channels.isOrdered(channelIdOf('a'))).toBe(isOrdered);
});

const onMissed = () => undefined;

it('a late join concerns the channels with onMissed that track no gaps', () => {
  const { channels, ahead, missed } = create();
  channels.open('plain', {});
  channels.open('told', { onMissed });
  channels.open('tracking', { onMissed, sendAhead: true });
  ahead.get(channelIdOf('tracking')).gaps = {};
  expect([channels.listUnawareOfJoin(), missed.follow.mock.calls[0]]).toEqual([
    [channelIdOf('told')],
    [channelIdOf('told'), onMissed],
  ]);
});

it('a message is counted once for all listeners, and a removed listener is withdrawn', () => {
  const { channels, ahead, listeners, meter, listings, withdraw } = create();
  const [channel, heard] = [channels.open('a', { sendAhead: true }), []];
  const [remove] = [1, 2].map(number => channel.onBroadcast(() => heard.push(number)));
  listeners.forEach(listener => listener());
  remove();
  expect([heard, meter.count, listeners.size]).toEqual([[1, 2], 1, 1]);
  for (const once of [withdraw, listings[0].remove, ahead.get(channelIdOf('a')).stopExpectingEarlier])
    expect(once).toHaveBeenCalledTimes(1);
});

it.each([
  ['a', 1],
  ['gwyh.probe', 0],
])('the channel %s appears in the statistics %i times', async (name, count) => {
  const { channels, meter, listings, preambles } = create();
  const channel = channels.open(name, {});
  channel.onBroadcast(() => undefined);
  await channel.broadcast(bytes());
  expect([meter.countBroadcast.mock.calls.length, listings.length, preambles.beforeMessage.mock.calls]).toEqual([
    count,
    count,
    [[name]],
  ]);
});

it('only a single reserved zone is a channel', () => {
  const id = channelIdOf('a');
  expect([[id], [id, 'eu'], ['eu'], undefined].map(channelOf)).toEqual([id, undefined, undefined, undefined]);
  expect([id, ''].map(channelNameOf)).toEqual(['a', undefined]);
});
