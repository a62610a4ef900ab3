import { lastValueFrom } from 'rxjs';
import { expect, it } from 'vitest';
import { GwyhClientProxy, GwyhContext, GwyhServer } from '../../../../lib/index.js';
import { GWYH_VISITOR, GwyhInspector } from '../../../../lib/runtime/index.js';
import { NodeCluster } from '../../../support/nodes/node-cluster.js';
import { Peer } from '../peer.js';
import { MemoryLogger } from '../memory-logger.js';
import { listen, startPair } from '../servers.js';

/** A server and a client on a node that is alone. */
async function startAlone(setUp, nodeOptions = {}, options = {}) {
  const cluster = new NodeCluster();
  const { node, logger } = cluster.createInstance(nodeOptions);
  const server = new GwyhServer(node, { logger, requests: true, ...options });
  setUp(server);
  await listen(server);
  return { cluster, node, server, client: new GwyhClientProxy(node, { logger, requests: true }) };
}

it('an own event without a handler is not counted as unhandled', async () => {
  const { cluster, server, client } = await startAlone(() => {}, { deliverToSelf: true });
  client.emit('a');
  await cluster.network.run(10);
  expect(server.metrics().eventsWithoutHandler).toBe(0);
});

it.each([
  [{}, [1]],
  [{ zone: GWYH_VISITOR }, []],
])('a node with %j joins queue groups only if it is no visitor', async (nodeOptions, expected) => {
  const handled = [];
  const setUp = server => server.addHandler('a', data => handled.push(data), true, { queue: 'g' });
  const { cluster, client } = await startAlone(setUp, nodeOptions);
  client.emit('a', 1);
  await cluster.network.run(100);
  expect(handled).toEqual(expected);
});

it.each([true, false])('an object pattern has no wildcards; event handler: %s', async isEvent => {
  const setUp = server => server.addHandler({ cmd: 'a.*.b' }, () => 1, isEvent);
  const { cluster, node } = await startAlone(setUp, {}, { wildcards: true });
  const { statistics } = await cluster.outcome(new GwyhInspector(node).status(node.id));
  expect(statistics.patterns.map(({ wildcards }) => Boolean(wildcards))).toEqual([false]);
});

it("the module's handlers are gone once the application has registered its own", async () => {
  const handled = [];
  const container = { getModules: () => new Map() };
  const config = new Proxy({}, { get: () => () => [] });
  const bootstrapOf = (server, name) => ({
    container,
    config,
    addHandlers() {
      server.addHandler(name, () => handled.push(name), true);
      server.addHandler(`${name} group`, () => handled.push(`${name} group`), true, { queue: 'g' });
      server.addHandler(`${name} request`, () => name);
    },
  });
  const setUp = server => server.registration.registerByModule(() => bootstrapOf(server, 'old'));
  const { cluster, node, server, client } = await startAlone(setUp, { deliverToSelf: true });
  server.registration.connect(bootstrapOf(server, 'new'))();
  for (const name of ['old', 'old group', 'new', 'new group']) client.emit(name);
  await cluster.network.run(100);
  expect(handled.sort()).toEqual(['new', 'new group']);
  expect(await cluster.outcome(lastValueFrom(client.send('new request')))).toBe('new');
  expect(await cluster.outcome(lastValueFrom(client.send('old request')))).toMatchObject({
    name: 'GwyhNoHandlerError',
  });
  expect([...server.getHandlers().keys()]).toEqual(['new', 'new group', 'new request']);
  const { statistics } = await cluster.outcome(new GwyhInspector(node).status(node.id));
  const listed = statistics.patterns.filter(({ direction }) => direction === 'handled').map(({ pattern }) => pattern);
  expect(listed.sort()).toEqual(['new', 'new group', 'new request']);
});

it('a closed server runs no event, whether it is a broadcast or for its service', async () => {
  const handled = [];
  const { cluster, server, client } = await startPair(each => each.addHandler('a', data => handled.push(data), true));
  await cluster.outcome(server.close());
  for (const each of [client, client.forService('shop')]) each.emit('a', 1);
  await cluster.network.run(100);
  expect(handled).toEqual([]);
});

it('close() logs the undecodable events that were held back, and drops those that still wait', async () => {
  const { peer, node } = await Peer.start();
  const logger = new MemoryLogger();
  const server = new GwyhServer(node, { logger, gracePeriodMs: 0 });
  server.addHandler('a', () => new Promise(() => {}), true, { concurrency: 1 });
  await listen(server);
  for (let i = 0; i < 2; i++) {
    peer.deliverBytes(Uint8Array.of(1));
    peer.deliver('a');
  }
  const countLogged = () => logger.lines.filter(line => line.includes('cannot be decoded')).length;
  expect([countLogged(), server.metrics().eventsWaiting]).toEqual([1, 1]);
  await server.close();
  expect([countLogged(), server.metrics()]).toMatchObject([2, { eventsWaiting: 0, eventsDropped: 1 }]);
});

it("a context's arguments can be read by their index", () => {
  expect(new GwyhContext('a', {}, { by: 'me' }).getArgByIndex(2)).toEqual({ by: 'me' });
});
