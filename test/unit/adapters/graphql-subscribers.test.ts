import { expect, it } from 'vitest';
import { compileGlob } from '../../../lib/adapters/graphql/glob.js';
import { GwyhPubSub } from '../../../lib/adapters/graphql/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

async function start(options = {}) {
  const cluster = new NodeCluster();
  const node = cluster.create();
  await node.start();
  return { cluster, engine: new GwyhPubSub(node, options), received: [] };
}

it.each([
  ['', '', true],
  ['', 'a', false],
  ['[c-a]', 'b', true],
  ['a*a', 'a', false],
  ['ab*b*c', 'abc', false],
  ['a**', 'a', true],
  ['a[*]b\\?c', 'a*b?c', true],
  ['a[bc', 'ac', true],
  ['a\\', 'a\\', true],
])('the pattern %j matches %j: %s', (pattern, name, matches) => expect(compileGlob(pattern)(name)).toBe(matches));

it('a subscriber that an earlier one removes or adds does not get the current event', async () => {
  const { engine, received } = await start();
  await engine.subscribe('a', () => {
    engine.unsubscribe(removed);
    void engine.subscribe('a', () => received.push('added'));
  });
  const removed = await engine.subscribe('a', () => received.push('removed'));
  await engine.publish('a', 1);
  expect(received).toEqual([]);
});

it('a pattern still gets remote events after the last plain subscription has ended twice', async () => {
  const cluster = new NodeCluster();
  const [sender, engine] = (await cluster.add(2)).map(node => new GwyhPubSub(node));
  const received = [];
  const id = await engine.subscribe('a', () => {});
  await engine.subscribe('*', payload => received.push(payload), { pattern: true });
  engine.unsubscribe(id);
  await sender.publish('a', 1);
  await cluster.pass(100);
  await engine.subscribe('a', payload => received.push(-payload));
  engine.unsubscribe(id);
  await sender.publish('a', 2);
  await cluster.pass(100);
  expect(received).toEqual([1, -2, 2]);
});

it('a deserializer gets bytes as they are, and null for no payload', async () => {
  const { engine, received } = await start({ deserializer: String });
  await engine.subscribe('a', payload => received.push(payload));
  for (const payload of [Buffer.from('raw'), undefined]) await engine.publish('a', payload);
  expect(received).toEqual(['raw', 'null']);
});

it('what a reviver throws is logged, and the subscriber gets nothing', async () => {
  const { cluster, engine, received } = await start({
    reviver() {
      throw 'no date';
    },
  });
  await engine.subscribe('a', payload => received.push(payload));
  await engine.publish('a', 1);
  expect([received, cluster.warnings]).toEqual([[], [expect.stringContaining('threw: no date')]]);
});

it('a trigger must be a string after its transformation', async () => {
  const { engine } = await start({ triggerTransform: () => 7 });
  await expect(engine.subscribe('a', () => {})).rejects.toThrow(/"trigger".*use a string/);
});
