import { expect, it } from 'vitest';
import { alwaysGossip } from '../support/nodes/gossip-only.js';
import { bytes, NodeCluster, text } from '../support/nodes/node-cluster.js';
import { startQuotaFleet } from '../support/nodes/quota-fleet.js';

/** The node answers at once, as one does that has just caught up. */
function announceDelay(node, seconds) {
  Object.defineProperty(node.running.engine.context.pressure, 'delaySeconds', { value: seconds });
}

it('a member that announces a delay gets requests while events flow to it', async () => {
  const cluster = new NodeCluster(1, { conditions: { latencyMs: 40 } });
  const [server, client] = await cluster.add(2);
  server.onBroadcast(() => {});
  server.serve('echo', async ({ payload }) => payload);
  announceDelay(server, 1);
  const replies = [];
  for (let step = 0; step < 100; step++) {
    void client.broadcast(bytes());
    if (step === 40 || step === 60)
      client.request('echo', bytes(step)).then(({ payload }) => replies.push(text(payload)), String);
    await cluster.pass(50, 50);
  }
  expect(replies).toEqual(['40', '60']);
});

it('a member that announces a delay does not hold up repairs between the others', async () => {
  const cluster = new NodeCluster(1);
  const { network } = cluster;
  const delaysMs = [];
  const [swamped, emitter] = await cluster.add(8, (node, index) =>
    node.onBroadcast(payload => index > 1 && delaysMs.push(network.now() - Number(text(payload)))),
  );
  alwaysGossip(emitter);
  announceDelay(swamped, 8);
  network.conditions = () => ({ latencyMs: 1, loss: 0.1 });
  for (let i = 0; i < 500; i++) {
    void emitter.broadcast(bytes(network.now()));
    await cluster.pass(10, 10);
  }
  await cluster.pass(1_000);
  expect(delaysMs).toHaveLength(6 * 500);
  expect(Math.max(...delaysMs)).toBeLessThan(1_000);
});

it('requests go around a replica that is short of CPU', async () => {
  const { cluster, run, emit } = await startQuotaFleet({ seed: 3 });
  const { nodes, network } = cluster;
  for (const node of nodes.slice(0, 3)) node.serve('echo', async ({ payload }) => payload);
  let prompt = 0;
  function call(host) {
    emit(host);
    const at = network.now();
    nodes[3 + (host % 5)].request('echo', bytes()).then(() => (prompt += Number(network.now() - at < 1_000)), String);
  }
  await run(3, undefined, undefined, call);
  await run(1);
  prompt = 0;
  const { events } = await run(40, 0.4, 1, call);
  await run(1, 0.4, 1);
  // A caller loses at most the request with which it finds out.
  expect(events.length - prompt).toBeLessThanOrEqual(5);
});
