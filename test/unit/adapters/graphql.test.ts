import { withFilter } from 'graphql-subscriptions';
import { expect, it } from 'vitest';
import { GwyhPubSub } from '../../../lib/adapters/graphql/index.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

async function startEngines(size: number, seed = 1) {
  const cluster = new NodeCluster(seed);
  const nodes = await cluster.add(size);
  return { cluster, network: cluster.network, nodes, engines: nodes.map(node => new GwyhPubSub(node)) };
}

async function listen(engine: GwyhPubSub, trigger: string) {
  const received = [];
  await engine.subscribe(trigger, payload => received.push(payload));
  return received;
}

it('delivers a copy to local and remote subscribers of the trigger and key', async () => {
  const { network, nodes, engines } = await startEngines(2);
  const hearing = await Promise.all([...engines, new GwyhPubSub(nodes[0])].map(engine => listen(engine, 'added')));
  const deaf = [await listen(engines[1], 'removed'), await listen(new GwyhPubSub(nodes[1], { key: 'admin' }), 'added')];
  const payload = { at: new Date(5), id: 7n };
  await engines[0].publish('added', payload);
  payload.id++;
  await network.run(100);
  expect(hearing).toEqual(Array(3).fill([{ at: new Date(5), id: 7n }]));
  expect(deaf).toEqual([[], []]);
});

it.each([1, 2])(
  'keeps the order across triggers at 5 % loss, also while a member is unreachable, seed %i',
  async seed => {
    const { cluster, network, nodes, engines } = await startEngines(4, seed);
    const received = [];
    for (const trigger of ['even', 'odd']) await engines[1].subscribe(trigger, ({ n }) => received.push(n));
    network.conditions = () => ({ loss: 0.05, latencyMs: 2 });
    const sent = Array.from({ length: 200 }, (_, n) => n);
    for (const n of sent) {
      if (n === 50) cluster.isolate(nodes[3]);
      void engines[0].publish(n % 2 ? 'odd' : 'even', { n, padding: 'x'.repeat(n % 9 ? 0 : 8_000) });
      await network.run(2);
    }
    await network.run(3_000);
    expect(received).toEqual(sent);
  },
);

it('works with withFilter(), and keeps nothing of ended subscriptions', async () => {
  const { network, engines } = await startEngines(2);
  const subscribe = withFilter(
    () => engines[1].asyncIterableIterator(['a', 'b']),
    n => n > 1,
  );
  const iterator = await subscribe();
  const first = iterator.next();
  await engines[0].publish('a', 1);
  await engines[0].publish('b', 2);
  expect(await network.until(first)).toEqual({ value: 2, done: false });
  await iterator.return();
  engines[1].unsubscribe(1);
  expect(engines[1]).toMatchObject({
    subscriptions: new Map(),
    bus: { triggers: new Map(), stopReceiving: undefined },
  });
  const later = await listen(engines[1], 'a');
  await engines[0].publish('a', 3);
  await network.run(100);
  expect(later).toEqual([3]);
});

it('publishes before the node has started', async () => {
  const { cluster, engines } = await startEngines(1);
  const received = await listen(engines[0], 'a');
  await cluster.outcome(new GwyhPubSub(cluster.create()).publish('a', 1));
  await cluster.converge();
  expect(received).toEqual([1]);
});

it('a subscriber that throws does not affect the others', async () => {
  const { cluster, engines } = await startEngines(1);
  await engines[0].subscribe('a', () => Promise.reject(new Error('out of paper')));
  const received = await listen(engines[0], 'a');
  await engines[0].publish('a', 1);
  expect(received).toEqual([1]);
  expect(cluster.complaints).toEqual([expect.stringContaining('out of paper')]);
});

it('omits a function without a warning', async () => {
  const { cluster, engines } = await startEngines(1);
  const received = await listen(engines[0], 'a');
  for (const id of [1, 2]) await engines[0].publish('a', { id, save() {} });
  expect(received).toEqual([{ id: 1 }, { id: 2 }]);
  expect(cluster.complaints).toEqual([]);
});

it('rejects a payload above the size limit, and logs it when nobody awaits', async () => {
  const { cluster, network, engines } = await startEngines(1);
  const received = await listen(engines[0], 'a');
  void engines[0].publish('a', 'x'.repeat(2 ** 20));
  await network.run(1);
  expect(cluster.complaints).toEqual([expect.stringMatching(/was not sent.*"a".*raise "maxMessageBytes"/)]);
  await expect(engines[0].publish('a', 'x'.repeat(2 ** 20))).rejects.toThrow(/maxMessageBytes/);
  expect(received).toEqual([]);
});

it('refuses invalid arguments', async () => {
  const { nodes, engines } = await startEngines(1);
  expect(() => new GwyhPubSub()).toThrow(/pass a GwyhNode/);
  expect(() => new GwyhPubSub(nodes[0], { eventEmitter: {} })).toThrow(/no such option. Known options: key/);
  await expect(engines[0].subscribe('a')).rejects.toThrow(/"onMessage"/);
  await expect(engines[0].publish(undefined, 1)).rejects.toThrow(/use a string/);
});

it.each([
  ['project.7.*', ['project.7.', 'project.7.task', 'project.7.a.b/c'], ['project.7', 'project.77.task', 'projectx7.a']],
  ['h?llo', ['hello', 'h😀llo'], ['hllo', 'heello']],
  ['[a-cx\\]]1', ['b1', 'x1', ']1'], ['d1', '-1', '\\1']],
  ['[^a]*z', ['bz', 'bzaz'], ['az', 'bza']],
  ['a\\*', ['a*'], ['ab', 'a\\*']],
  ['*a'.repeat(30), ['a'.repeat(30)], ['a'.repeat(200) + 'b']],
])('matches the pattern %s as Redis does', async (pattern, matching, others) => {
  const { network, engines } = await startEngines(2);
  const received = [[], []];
  for (const i of [0, 1]) await engines[i].subscribe(pattern, name => received[i].push(name), { pattern: true });
  for (const name of [...others, ...matching]) void engines[0].publish(name, name);
  await network.run(100);
  expect(received).toEqual([matching, matching]);
});

it.each(['asyncIterableIterator', 'asyncIterator'])('%s() passes its options to triggerTransform', async method => {
  const { cluster, nodes, engines } = await startEngines(2);
  const engine = new GwyhPubSub(nodes[1], { triggerTransform: (trigger, { repo }) => `${trigger}.${repo}.*` });
  const next = engine[method]('comments', { repo: 'a', pattern: true }).next();
  for (const repo of 'ba') await engines[0].publish(`comments.${repo}.added`, repo);
  expect(await cluster.outcome(next)).toEqual({ value: 'a', done: false });
});

const reviver = (key, value) => (key === 'n' ? value + 1 : value);
const deserializer = (message, context) => [message.toString(), context];

it.each([
  [{}, { reviver }, { n: 2, at: '1970-01-01T00:00:00.000Z' }],
  [{}, { deserializer }, ['{"n":1,"at":"1970-01-01T00:00:00.000Z"}', { channel: 'ab', pattern: 'a*' }]],
  [{ serializer: ({ n }) => `{"n":${n}}` }, {}, { n: 1 }],
  [{ serializer: ({ n }) => `{"n":${n}}` }, { reviver }, { n: 2 }],
  [{ serializer: () => 'no JSON' }, {}, 'no JSON'],
  [{ serializer: () => Buffer.from('bytes') }, { deserializer }, ['bytes', { channel: 'ab', pattern: 'a*' }]],
])('converts a payload from %o to %o', async (publisher, subscriber, expected) => {
  const { network, nodes } = await startEngines(2);
  const received = [];
  await new GwyhPubSub(nodes[1], subscriber).subscribe('a*', payload => received.push(payload), { pattern: true });
  await new GwyhPubSub(nodes[0], publisher).publish('ab', { n: 1, at: new Date(0) });
  await network.run(100);
  expect(received).toEqual([expected]);
});

it('close() ends the subscriptions of one engine only', async () => {
  const { nodes, engines } = await startEngines(1);
  const other = new GwyhPubSub(nodes[0]);
  const received = [await listen(engines[0], 'added'), await listen(other, 'added')];
  await engines[0].close();
  await other.publish('added', 1);
  expect(received).toEqual([[], [1]]);
  await expect(engines[0].publish('added', 2)).rejects.toMatchObject({ name: 'GwyhClosedError' });
  await expect(listen(engines[0], 'added')).rejects.toMatchObject({ name: 'GwyhClosedError' });
});

it('refuses options that exclude each other or belong to Redis', async () => {
  const [node] = (await startEngines(1)).nodes;
  expect(() => new GwyhPubSub(node, { reviver, deserializer })).toThrow(/"reviver".*either/);
  expect(() => new GwyhPubSub(node, { serializer: 'json' })).toThrow(/"serializer".*use a function/);
  expect(() => new GwyhPubSub(node, { connection: {} })).toThrow(/"connection".*no such option/);
});
