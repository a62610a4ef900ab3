import { expect, it, vi } from 'vitest';
import { channelIdOf, channelNameOf, channelOf } from '../../../../lib/runtime/messaging/channels/channel.js';
import { bytes, NodeCluster } from '../../../support/nodes/node-cluster.js';

const create = options => new NodeCluster().create(options);

it.each([
  ['', {}, '"name"'],
  [7, {}, '"name"'],
  ['x'.repeat(1_000), {}, '"name"'],
  ['a', { ordered: 1 }, '"ordered"'],
  ['a', { sendAhead: 1 }, '"sendAhead"'],
  ['a', { ordered: true, sendAhead: true }, 'keeps no order'],
  ['a', { onMissed: 1 }, '"onMissed"'],
])('a channel with an invalid name or option is refused (%#)', (name, options, message) => {
  expect(() => create().channel(name, options)).toThrow(message);
});

it.each([
  [true, [{}], true],
  [false, [{}], false],
  [false, [{ ordered: true }, { ordered: false }], true],
  [true, [{}, { sendAhead: true }], false],
])('on a node with ordered: %s, a channel that is opened with %j is ordered: %s', (byDefault, handles, isOrdered) => {
  const node = create({ ordered: byDefault });
  for (const options of handles) node.channel('a', options);
  expect(node.parts.channels.isOrdered(channelIdOf('a'))).toBe(isOrdered);
});

const onMissed = () => undefined;

it('a late join concerns the channels with onMissed that track no gaps', () => {
  const node = create();
  node.channel('plain');
  node.channel('told', { onMissed });
  node.channel('tracking', { onMissed, sendAhead: true });
  node.parts.preambles.trackGaps(channelIdOf('tracking'), {});
  expect(node.parts.channels.listUnawareOfJoin()).toEqual([channelIdOf('told')]);
});

it.each([
  ['a', ['sent 1', 'handled 1']],
  ['gwyh.probe', []],
])('the channel %s reaches listeners until they are removed, and has the statistics %j', async (name, rows) => {
  const cluster = new NodeCluster();
  const [sender, receiver] = await cluster.add(2);
  const heard = [];
  const removers = [1, 2].map(number => receiver.channel(name).onBroadcast(() => heard.push(number)));
  async function send() {
    await cluster.pass(100);
    await cluster.outcome(sender.channel(name).broadcast(bytes()));
    await cluster.pass(100);
  }
  await send();
  const patterns = [sender, receiver].flatMap(node => node.statistics().patterns);
  expect(patterns.map(({ direction, count }) => `${direction} ${count}`)).toEqual(rows);
  for (const remove of removers) {
    remove();
    await send();
  }
  expect([heard, receiver.statistics().patterns]).toEqual([[1, 2, 2], []]);
  expect(receiver.parts.handlers.interest.of(channelIdOf(name))).toBeUndefined();
});

it('a channel is told of its losses, and only its first listener ends the wait for earlier messages', async () => {
  const [node, told, id] = [create(), vi.fn<() => void>(), channelIdOf('a')];
  const { missed, preambles } = node.parts;
  const channel = node.channel('a', { onMissed: told, sendAhead: true });
  const stopExpecting = vi.spyOn(preambles.channelOf(id), 'stopExpectingEarlier');
  preambles.beforeMessage = vi.fn<() => void>();
  for (let i = 0; i < 2; i++) channel.onBroadcast(() => i);
  expect(stopExpecting).toHaveBeenCalledOnce();
  missed.add({ reason: 'lost' }, id);
  missed.raise();
  await channel.broadcast(bytes());
  for (const once of [told, preambles.beforeMessage]) expect(once).toHaveBeenCalledOnce();
});

it('only a single reserved zone is a channel', () => {
  const id = channelIdOf('a');
  expect([[id], [id, 'eu'], ['eu'], undefined].map(channelOf)).toEqual([id, undefined, undefined, undefined]);
  expect([id, ''].map(channelNameOf)).toEqual(['a', undefined]);
});
