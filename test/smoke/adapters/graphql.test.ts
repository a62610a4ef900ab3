import { expect, it } from 'vitest';
import { GwyhPubSub } from '../../../lib/adapters/graphql/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

async function startPair(options = {}) {
  const cluster = new NodeCluster();
  const nodes = await cluster.add(2);
  const [here, there] = nodes.map(node => new GwyhPubSub(node, options));
  return { cluster, nodes, here, there };
}

async function listen(engine: GwyhPubSub, trigger: string, options = {}) {
  const received = [];
  await engine.subscribe(trigger, payload => received.push(payload), options);
  return received;
}

it('gives the subscribers of a trigger and key a copy of each payload, in order', async () => {
  const { cluster, nodes, here, there } = await startPair();
  const hearing = [await listen(here, 'added'), await listen(there, 'added')];
  const deaf = [await listen(there, 'removed'), await listen(new GwyhPubSub(nodes[1], { key: 'admin' }), 'added')];
  const comment = { id: 1, at: new Date(5) };
  for (; comment.id <= 2; comment.id++) await here.publish('added', comment);
  await cluster.pass(100);
  expect(hearing).toEqual(Array(2).fill([1, 2].map(id => ({ id, at: new Date(5) }))));
  expect(deaf).toEqual([[], []]);
});

it('matches patterns as Redis does', async () => {
  const { here } = await startPair();
  const triggers = ['a', 'a.b', 'a.b.c', 'a.c', 'a.x', 'a*', 'b.c'];
  const expected = {
    'a*': ['a', 'a.b', 'a.b.c', 'a.c', 'a.x', 'a*'],
    '*.c': ['a.b.c', 'a.c', 'b.c'],
    '*.?': ['a.b', 'a.b.c', 'a.c', 'a.x', 'b.c'],
    'a.?': ['a.b', 'a.c', 'a.x'],
    'a.[b-d]': ['a.b', 'a.c'],
    'a.[^b]': ['a.c', 'a.x'],
    'a\\*': ['a*'],
  };
  const received = {};
  for (const pattern of Object.keys(expected)) received[pattern] = await listen(here, pattern, { pattern: true });
  const literal = await listen(here, 'a.?');
  for (const trigger of triggers) await here.publish(trigger, trigger);
  expect(received).toEqual(expected);
  expect(literal).toEqual([]);
});

it.each(['asyncIterableIterator', 'asyncIterator'])('%s() yields the events of the transformed trigger', async name => {
  const { cluster, here, there } = await startPair({ triggerTransform: (trigger, { room }) => `${trigger}.${room}` });
  const iterator = there[name]('added', { room: 7 });
  const next = iterator.next();
  await cluster.pass(100);
  for (const room of [6, 7]) await here.publish(`added.${room}`, room);
  expect(await cluster.outcome(next)).toEqual({ value: 7, done: false });
});

it.each([
  ['a reviver', { reviver: (key, value) => (key === 'id' ? value + 1 : value) }, { id: 2 }],
  ['a serializer', { serializer: ({ id }) => `[${id}]` }, [1]],
  ['a serializer whose output is not JSON', { serializer: ({ id }) => `#${id}` }, '#1'],
  ['a deserializer', { deserializer: (message, { channel }) => `${channel} ${message}` }, 'added {"id":1}'],
])('applies %s', async (_title, options, expected) => {
  const { cluster, here, there } = await startPair(options);
  const received = await listen(there, 'added');
  await here.publish('added', { id: 1 });
  await cluster.pass(100);
  expect(received).toEqual([expected]);
});

it('ends only the subscriptions that unsubscribe() and close() concern', async () => {
  const { cluster, nodes, here, there } = await startPair();
  const closed = new GwyhPubSub(nodes[1]);
  const ended = await listen(closed, 'added');
  const staying = await listen(there, 'added');
  there.unsubscribe(await there.subscribe('added', payload => ended.push(payload)));
  await closed.close();
  await here.publish('added', 1);
  await cluster.pass(100);
  expect([ended, staying]).toEqual([[], [1]]);
  await expect(closed.publish('added', 2)).rejects.toMatchObject({ name: 'GwyhClosedError' });
  await expect(listen(closed, 'added')).rejects.toMatchObject({ name: 'GwyhClosedError' });
});

it('logs a subscriber that throws once in 10 s, and still calls the others', async () => {
  const { cluster, here } = await startPair();
  await here.subscribe('added', () => Promise.reject(new Error('No such user.')));
  const received = await listen(here, 'added');
  const lines = [];
  for (const pauseMs of [9_000, 2_000, 100]) {
    await here.publish('added', pauseMs);
    await cluster.pass(pauseMs, 100);
    lines.push(cluster.warnings.filter(line => line.includes('GWYH_EVENT_LISTENER_FAILED')).length);
  }
  expect(received).toHaveLength(3);
  expect(lines).toEqual([1, 1, 2]);
});

it('omits a function, and rejects a payload that would lose its data or is too large', async () => {
  const { cluster, here, there } = await startPair();
  const received = await listen(there, 'added');
  await here.publish('added', { id: 1, save() {} });
  expect(cluster.warnings).toEqual([]);
  await expect(here.publish('added', { id: 2, author: Promise.resolve() })).rejects.toThrow('data.author is a Promise');
  await expect(here.publish('added', 'x'.repeat(2 ** 21))).rejects.toMatchObject({ name: 'GwyhMessageTooLargeError' });
  await cluster.pass(100);
  expect(received).toEqual([{ id: 1 }]);
  expect(cluster.warnings).toEqual([expect.stringContaining('GWYH_EVENT_NOT_SENT')]);
});
