import { inspect } from 'node:util';
import { expect, it, vi } from 'vitest';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';
import { bytes, KEYS, NodeCluster } from '../../support/nodes/node-cluster.js';

it('a node describes itself in each state, without its keys', async () => {
  const cluster = new NodeCluster();
  const node = cluster.create({ cluster: 'shop', zone: 'a', bind: '10.0.0.7' });
  const summary = { id: node.id, cluster: 'shop', zone: 'a', address: undefined, state: 'new' };
  expect([node.toJSON(), inspect(node)]).toEqual([summary, `GwyhNode ${inspect(summary)}`]);
  expect([node.members(), node.feedCount, node.subscriberCount, node.freezeCount, node.isRunning]).toEqual([
    [],
    0,
    0,
    0,
    false,
  ]);
  expect(node.statistics()).toEqual({ patterns: [], takesAnyEvent: false, avoided: [] });
  expect(() => node.address).toThrow('await start() first');
  await expect(node.request('job', bytes())).rejects.toThrow('The node is not running');
  await expect(node.rotateKeys(KEYS)).rejects.toThrow('The node is not running');
  await node.start();
  expect(node.toJSON()).toEqual({ ...summary, address: '10.0.0.7:6969', state: 'running' });
  await cluster.outcome(node.close());
  expect([node.toJSON().state, node.isRunning]).toEqual(['closed', false]);
  for (const call of [node.start(), node.ready()]) await expect(call).rejects.toThrow('The node was closed.');
});

it('a node that is closed during its start frees its port', async () => {
  const cluster = new NodeCluster();
  const node = cluster.create({ bind: '10.0.0.7' });
  const starting = node.start();
  await cluster.outcome(node.close());
  await expect(cluster.create({ bind: '10.0.0.7' }).start()).resolves.toBeUndefined();
  await starting;
  expect(node.isRunning).toBe(false);
});

it('setTag() changes one tag, and members hear of it', async () => {
  const cluster = new NodeCluster();
  const [node, other] = await cluster.add([{ tags: { a: '1', b: '2' } }, {}]);
  const onTags = vi.fn<() => void>();
  other.on('tags', onTags);
  node.setTag('c', '3');
  node.setTag('a', undefined);
  await cluster.pass(100);
  expect([node.tags, ...onTags.mock.calls.map(([{ tags }]) => tags)]).toEqual(Array(2).fill({ b: '2', c: '3' }));
  expect([node.feedCount, node.subscriberCount]).toEqual([1, 1]);
});

it('a broadcast listener that was removed gets nothing, and senders stop counting on it', async () => {
  const cluster = new NodeCluster();
  const listener = vi.fn<() => void>();
  let remove;
  const [sender, node] = await cluster.add(2, (each, i) => i === 1 && (remove = each.onBroadcast(listener)));
  expect(node.statistics().takesAnyEvent).toBe(true);
  remove();
  await cluster.outcome(sender.broadcast(bytes()));
  await cluster.pass(100);
  await cluster.outcome(internalsOf(sender).emitEvent('a', bytes()));
  await cluster.pass(1_000);
  expect([node.statistics().takesAnyEvent, listener.mock.calls, sender.metrics().eventsUnhandled]).toEqual([
    false,
    [],
    1,
  ]);
});

it('an observer cannot broadcast', async () => {
  const { node } = await new NodeCluster().start({ observer: true });
  expect(node.isObserver).toBe(true);
  for (const sender of [node, node.channel('a')])
    await expect(sender.broadcast(bytes())).rejects.toThrow('an observer cannot broadcast');
});

it("a broadcast on a channel starts the node, and fails with the start's error", async () => {
  const cluster = new NodeCluster();
  const [first] = await cluster.add([{ bind: '10.0.0.7' }]);
  const heard = vi.fn<() => void>();
  first.channel('a').onBroadcast(heard);
  const outcomes = [];
  for (const bind of ['10.0.0.8', '10.0.0.7'])
    outcomes.push(await cluster.outcome(cluster.create({ bind }).channel('a').broadcast(bytes())));
  await cluster.pass(1_000);
  expect([outcomes.map(error => error?.name), heard.mock.calls.length]).toEqual([[undefined, 'GwyhBindError'], 1]);
});

it('a status has the times, settings and setup warnings of its node, and the last eight probes', async () => {
  const cluster = new NodeCluster();
  cluster.network.advance(500);
  const [node, other] = await cluster.add([
    { heartbeat: { intervalMs: 700, missed: 3 }, service: 'shop', bind: '10.0.0.7' },
    {},
  ]);
  const inspector = new GwyhInspector(node);
  const ids = [];
  for (let i = 0; i < 9; i++) ids.push(await cluster.outcome(inspector.probe(other.id)));
  await cluster.pass(100);
  const status = await cluster.outcome(inspector.status(node.id));
  expect(status).toMatchObject({
    uptimeMs: node.clock.now() - 500,
    settings: { detectionTimeMs: 2_100 },
    instance: { service: 'shop', host: '10.0.0.7' },
    probes: ids.slice(1).map(id => ({ id })),
  });
  expect([new Set(ids).size, status.setupWarnings]).toEqual([9, undefined]);
  internalsOf(node).logger.warnOfSetup('GWYH_MODULE_INIT_LATE', 'late');
  expect((await cluster.outcome(inspector.status(node.id))).setupWarnings).toEqual([
    { code: 'GWYH_MODULE_INIT_LATE', message: 'late' },
  ]);
  const paths = [node.id, '0'.repeat(32)].map(to => inspector.checkPath(node.id, to));
  expect(await cluster.outcome(Promise.all(paths))).toEqual(['ok', 'unreachable']);
});
