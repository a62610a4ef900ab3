import { expect, it } from 'vitest';
import { GwyhInspector } from '../../../lib/runtime/index.js';
import { announceNoInterest } from '../../support/nodes/gossip-only.js';
import { bytes, NodeCluster } from '../../support/nodes/node-cluster.js';
import { startLab } from '../../support/nodes/request-lab.js';

const labelOf = ({ id, address: { address } }, service) => `${id} (${service} on "${address}", ${address}:6969)`;

it('an error names the service and host of a killed member, and escapes them', async () => {
  const { network, servers, send } = await startLab([{ service: 'bill\u202eing' }]);
  servers[0].handlerMs = () => 1_000;
  const call = send();
  network.advance(100);
  servers[0].kill();
  network.advance(30_000);
  expect(call.message).toContain(`to node ${labelOf(servers[0].node, '"bill\\u{202e}ing"')} failed`);
});

function withoutProfile(node) {
  announceNoInterest(node);
  node.onBroadcast(() => undefined);
}

it('a warning asks a member without a profile for its name', async () => {
  const cluster = new NodeCluster();
  const [listener, emitter] = await cluster.add([{ maxMessageBytes: 1_024 }, { service: 'billing' }], withoutProfile);
  expect(listener.members()[0].service).toBeUndefined();
  await emitter.broadcast(Buffer.alloc(5_000));
  await cluster.network.run(2_000);
  expect(cluster.complaints).toContainEqual(expect.stringContaining(`from node ${labelOf(emitter, '"billing"')}:`));
});

it.each(['times out', 'is cut short by close()'])('a warning is logged once if that question %s', async ending => {
  const cluster = new NodeCluster();
  const [listener, emitter] = await cluster.add([{ maxMessageBytes: 1_024, closeTimeoutMs: 0 }, {}], withoutProfile);
  listener.on('missed', () => ending === 'times out' || void listener.close());
  await emitter.broadcast(Buffer.alloc(5_000));
  await cluster.network.run(100);
  cluster.isolate(emitter);
  await cluster.network.run(2_000);
  const warnings = cluster.complaints.filter(text => String(text).startsWith('Missed'));
  expect(warnings).toEqual([expect.stringContaining(`${emitter.id} (${emitter.address.address}:6969):`)]);
});

const idleBytes = async isUsed => {
  const cluster = new NodeCluster();
  const nodes = await cluster.add(10, node => isUsed && node.serve('job', () => bytes()));
  if (isUsed) {
    const inspector = new GwyhInspector(nodes[0]);
    await cluster.outcome(
      Promise.all(nodes.flatMap(({ id }) => [inspector.status(id), nodes[0].request('job', bytes())])),
    );
  }
  const total = () => nodes.reduce((sum, node) => sum + node.metrics().bytesSent, 0);
  cluster.network.advance(60_000);
  const before = total();
  cluster.network.advance(120_000);
  return total() - before;
};

it('names and statistics add no idle traffic', async () => {
  expect((await idleBytes(true)) / (await idleBytes(false))).toBeLessThan(1.1);
});
