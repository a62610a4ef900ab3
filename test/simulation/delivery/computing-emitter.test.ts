import { describe, expect, it } from 'vitest';
import { alwaysGossip } from '../../support/nodes/gossip-only.js';
import { bytes, NodeCluster, text } from '../../support/nodes/node-cluster.js';
import { startServer } from '../groups/servers.js';

const COMPUTE_MS = 1_000;

describe.each(['gossiped', 'direct'])('a %s event that follows a long computation in the same turn', route => {
  it.each([
    [1, 100],
    [2, 400],
    [3, 400],
    [4, 1_500],
    [5, 1_500],
    [6, 3_000],
  ])('reaches a node that joined meanwhile (seed %i, cut off for %i ms)', async (seed, cutMs) => {
    const cluster = new NodeCluster(seed);
    const [emitter] = await cluster.add(4, node => node.onBroadcast(() => {}));
    if (route === 'gossiped') alwaysGossip(emitter);
    await cluster.pass(5_000);

    void emitter.broadcast(bytes('before'));
    cluster.instances[0].stall();
    await cluster.pass(COMPUTE_MS / 2);
    const joiner = cluster.create();
    const received = [];
    joiner.onBroadcast(payload => received.push(text(payload)));
    await joiner.start();
    await cluster.pass(COMPUTE_MS / 2);
    expect(joiner.isReady).toBe(true);

    cluster.isolate(joiner);
    void emitter.broadcast(bytes('after'));
    cluster.instances[0].resume();
    await cluster.pass(cutMs);
    cluster.network.heal();
    await cluster.pass(15_000);

    expect(received).toContain('after');
    expect(cluster.missed).toEqual([]);
  });

  it('reaches a queue group that started meanwhile', async () => {
    const cluster = new NodeCluster(1);
    const emitter = await startServer(cluster, []);
    await cluster.add(3, node => node.onBroadcast(() => {}));
    if (route === 'gossiped') alwaysGossip(emitter.node);
    await emitter.emit('other');
    await cluster.pass(40_000);

    void emitter.emit('other');
    cluster.instances[0].stall();
    await cluster.pass(COMPUTE_MS);
    const ran = [];
    await startServer(cluster, [['job', 'workers', n => void ran.push(n)]]);
    await cluster.pass(COMPUTE_MS);

    void emitter.emit('job', 1);
    cluster.instances[0].resume();
    await cluster.pass(15_000);

    expect(ran).toEqual([1]);
  });
});
