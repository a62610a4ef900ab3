import { expect, it } from 'vitest';
import { disableRelays } from '../../support/nodes/no-relays.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';
import { labNode, startLab } from '../../support/nodes/request-lab.js';

it('a node that has long been unable to join fails a request at once, and says why', async () => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const node = cluster.create({ peers: ['10.9.9.9:6969'] });
  await node.start();
  await network.run(15_000);
  for (const options of [{}, { member: '0'.repeat(32) }]) {
    const error = await cluster.outcome(node.request('job', bytes(), options));
    expect(error.message).toMatch(/not joined a cluster\. No response from the seeds \(10\.9\.9\.9:6969\)\. Check/);
  }
  expect(network.now()).toBe(15_000);
  await labNode(cluster, { bind: '10.9.9.9:6969', peers: [] }).node.start();
  await cluster.converge();
  expect(await cluster.outcome(node.request('job', bytes()))).toHaveProperty('payload');
});

it('a draining node answers the nested calls of its running handlers, and nothing else', async () => {
  const { cluster, network, caller, servers } = await startLab(1);
  const { node } = servers[0];
  node.serve('checkout', async () => {
    await new Promise<void>(resolve => network.schedule(network.now() + 1_000, resolve));
    return (await node.request('job', bytes())).payload;
  });
  network.advance(100);
  const checkout = caller.node.request('checkout', bytes());
  network.advance(10);
  const drained = node.drain();
  network.advance(10);
  expect((await cluster.outcome(caller.node.request('job', bytes()))).name).toBe('GwyhNoHandlerError');
  expect(text((await cluster.outcome(checkout)).payload)).toBe(node.id);
  await cluster.outcome(drained);
  expect((await cluster.outcome(node.request('job', bytes()))).name).toBe('GwyhNoHandlerError');
});

it.each([
  ['a seed name', () => ['10.0.0.2', 'workers']],
  ['a peers function', network => () => network.names.get('workers') ?? []],
  ['a name from a peers function', () => () => ['10.0.0.2', 'workers']],
])('%s that starts to resolve is found within 10 s', async (_seed, peersOf) => {
  const cluster = new NodeCluster();
  const { network } = cluster;
  const [gateway] = await cluster.add([{ peers: peersOf(network) }, {}]);
  for (let i = 0; i < 71; i++) {
    network.advance(1_000);
    await network.run(0);
  }
  const worker = labNode(cluster, { peers: [] }).node;
  await worker.start();
  network.names.set('workers', [worker.address.address]);
  expect(await network.runUntil(() => gateway.members().length === 2, 9_000)).toBe(true);
  expect((await cluster.outcome(gateway.request('job', bytes()))).member.id).toBe(worker.id);
});

it('requestAll() asks no more members once a result has aborted it', async () => {
  disableRelays();
  const { cluster, network, caller, servers, send, cut } = await startLab(4);
  const [first] = caller.node.members();
  cut(servers.find(({ node }) => node.id === first.id));
  send({ member: first.id });
  network.advance(6_000);
  const controller = new AbortController();
  const options = { signal: controller.signal, onResult: () => controller.abort() };
  expect((await cluster.outcome(caller.node.requestAll('job', bytes(), options))).name).toBe('AbortError');
  network.advance(100);
  expect(servers.map(({ runs }) => runs)).toEqual([0, 0, 0, 0]);
});
