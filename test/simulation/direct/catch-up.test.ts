import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { createDeployment, emitEvents, listenTo } from '../../support/nodes/deployment.js';
import { internalsOf } from '../../../lib/runtime/node-internals.js';

/** An emitter, and instances with these options. By default they handle nothing. */
async function start(others: object[], options = {}) {
  const deployment = createDeployment(1, {}, { patterns: [], ...options });
  for (const own of [{}, ...others]) await deployment.start(own);
  await deployment.until(() => deployment.isWhole);
  await deployment.pass(2_000);
  const [origin, ...instances] = deployment.instances;
  const emit = (pattern, count = 1, bytes = 40) => emitEvents(deployment, origin, count, bytes, undefined, pattern);
  return { deployment, origin, instances, emit };
}

const P1 = { patterns: ['p1'] };

it('a listener raises missed for events of a new pattern that expired before the emitter knew of it', async () => {
  const { deployment, instances, emit } = await start([P1, {}], { repairCache: { maxBytes: 1_200_000 } });
  const [listener] = instances;
  deployment.network.partition([listener.host]);
  emit('p1');
  await deployment.pass(500);
  listenTo(listener, ['p1', 'p2']);
  await deployment.pass(100);
  emit('p2', 2_000, 1_000);
  await deployment.pass(500);
  deployment.network.heal();
  await deployment.pass(15_000);
  expect(listener.missed).toMatchObject([{ reason: 'lost', count: 2_001 - listener.handled.length }]);
});

it('a listener that subscribes again gets nothing from the time in between', async () => {
  const { deployment, origin, instances } = await start([{}]);
  const received = [];
  const subscribe = () => instances[0].node.channel('chat').onBroadcast(([number]) => received.push(number));
  const unsubscribe = subscribe();
  await deployment.pass(1_000);
  unsubscribe();
  const channel = origin.node.channel('chat');
  for (let number = 0; number < 50; number++) {
    await deployment.pass(1_000);
    void channel.broadcast(Uint8Array.of(number));
  }
  await deployment.pass(100);
  subscribe();
  void channel.broadcast(Uint8Array.of(50));
  await deployment.pass(5_000);
  expect([received, deployment.missed]).toEqual([[50], []]);
});

it('a listener raises missed within 15 s if the emitter crashes while it changes its patterns', async () => {
  const { deployment, origin, instances, emit } = await start([P1, {}]);
  listenTo(instances[0], ['p1', 'p2']);
  emit('p1', 3);
  await deployment.pass(1);
  origin.crash();
  await deployment.pass(15_000);
  expect(instances[0].missed).toMatchObject([{ reason: 'lost' }]);
});

it('an emitter that closes after thousands of patterns raises missed nowhere', async () => {
  const { deployment, origin, emit } = await start([{ patterns: undefined }, { ...P1, maxMessageBytes: 1_024 }]);
  for (let i = 0; i < 1_100; i++) void internalsOf(origin.node).emitEvent(`order.${i}`, Buffer.alloc(40));
  await deployment.pass(10_000);
  emit('p2', 50, 100);
  origin.close();
  await deployment.pass(15_000);
  expect([origin.isClosed, deployment.missed]).toEqual([true, []]);
});

it('a listener with a low maxMessageBytes gets its events around a cut path', async () => {
  disableRelays();
  const { deployment, origin, instances, emit } = await start([{ ...P1, maxMessageBytes: 1_024 }, {}]);
  deployment.cut(origin, instances[0]);
  emit('p1', 50, 100);
  await deployment.pass(10_000);
  expect([instances[0].handled.length, deployment.missed]).toEqual([50, []]);
});

it('the backlog of a listener that is down does not count in broadcastsWaiting', async () => {
  const { deployment, origin, instances, emit } = await start([P1, P1]);
  instances[1].crash();
  await deployment.pass(15_000);
  emit('p1', 100);
  await deployment.pass(1_000);
  expect([instances[0].handled.length, origin.node.metrics().broadcastsWaiting]).toEqual([100, 0]);
});

it('a request follows a burst that exceeds the window', async () => {
  const { deployment, origin, instances, emit } = await start([P1]);
  const handledBefore = [];
  instances[0].node.serve('count', () => Uint8Array.of(handledBefore.push(instances[0].handled.length)));
  await deployment.pass(1_000);
  emit('p1', 1_000, 500);
  void origin.node.request('count', new Uint8Array());
  await deployment.pass(2_000);
  expect(handledBefore).toEqual([1_000]);
});
