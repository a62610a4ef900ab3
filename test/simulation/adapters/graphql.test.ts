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
    bus: { listeners: new Map(), stopReceiving: undefined },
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

it('warns once of a payload that loses a part', async () => {
  const { cluster, engines } = await startEngines(1);
  const received = await listen(engines[0], 'a');
  for (const id of [1, 2]) await engines[0].publish('a', { id, save() {} });
  expect(received).toEqual([{ id: 1 }, { id: 2 }]);
  expect(cluster.complaints).toEqual([expect.stringContaining('"a": data.save is a function')]);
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
  expect(() => new GwyhPubSub(nodes[0], { eventEmitter: {} })).toThrow(/unknown. Use key/);
  await expect(engines[0].subscribe('a')).rejects.toThrow(/"onMessage"/);
  await expect(engines[0].publish(undefined, 1)).rejects.toThrow(/use a string/);
});
