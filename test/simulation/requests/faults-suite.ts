import { expect, it } from 'vitest';
import { bytes, record, NodeCluster, text } from '../../support/nodes/node-cluster.js';

/** Numbered requests, whose handlers take `handlerMs` and record each run. */
function workload({ network }: NodeCluster, handlerMs: number) {
  const runs = [];
  const logs = [];
  return {
    runs,
    logs,
    serve: node =>
      node.serve('job', request => {
        runs.push(text(request.payload));
        network.schedule(network.now() + handlerMs, () => request.end(request.payload));
      }),
    send: node => logs.push(record(node, 'job', bytes(logs.length))),
    failures: () => logs.filter(({ replies, ends }, i) => `${replies} ${ends}` !== `${i} complete`),
  };
}

export function testRequestFaults(seeds: number[]) {
  it.each(seeds)('answers 10,000 requests once each at 10 % loss, seed %i', async seed => {
    const cluster = new NodeCluster(seed);
    const { runs, serve, send, failures } = workload(cluster, 0);
    const nodes = await cluster.add(20, (node, i) => i >= 5 && serve(node));
    cluster.network.conditions = () => ({ loss: 0.1, jitterMs: 2, duplication: 0.02 });
    for (let i = 0; i < 10_000; i++) {
      send(nodes[i % 5]);
      cluster.network.advance(1);
    }
    cluster.network.advance(30_000);
    expect(failures()).toEqual([]);
    expect(runs).toHaveLength(10_000);
  });

  it.each(seeds)('fails no request in a rolling restart at 10 % loss, seed %i', async seed => {
    const cluster = new NodeCluster(seed);
    const { network } = cluster;
    const { runs, logs, serve, send, failures } = workload(cluster, 100);
    const old = await cluster.add(5, serve);
    network.conditions = () => ({ loss: 0.1 });
    let stop;
    const tick = () => {
      cluster.running.forEach(({ node }) => send(node));
      stop = network.schedule(network.now() + 20, tick);
    };
    tick();
    for (const node of old) {
      await cluster.outcome(node.close());
      await cluster.add(1, serve);
    }
    stop();
    network.advance(30_000);
    expect(failures()).toEqual([]);
    expect(runs).toHaveLength(logs.length);
    expect(logs.length).toBeGreaterThan(2_000);
    expect(cluster.complaints).toEqual([]);
  });

  it.each(seeds)('ends every request, and runs none twice, when sessions are lost, seed %i', async seed => {
    const cluster = new NodeCluster(seed);
    const { network } = cluster;
    const { runs, logs, serve, send, failures } = workload(cluster, 300);
    const nodes = await cluster.add(4, serve);
    const run = ms => {
      for (let i = 0; i < ms; i += 250) {
        nodes.forEach(send);
        network.advance(250);
      }
    };
    for (const ms of [3_000, 7_000, 12_000, 40_000]) {
      // Requests arrive, but their acks do not.
      for (const other of nodes.slice(1)) network.block(nodes[0].address, other.address);
      run(ms);
      network.heal();
      run(10_000);
    }
    await cluster.converge();
    network.advance(70_000);
    const failed = failures().length;
    expect(failed).toBeGreaterThan(0);
    run(2_000);
    network.advance(5_000);
    expect(failures()).toHaveLength(failed);
    expect(logs.filter(({ ends }) => ends.length !== 1)).toEqual([]);
    expect(new Set(runs).size).toBe(runs.length);
    for (const node of nodes) expect(node.metrics()).toMatchObject({ requestsRunning: 0, unicastQueueBytes: 0 });
  });
}
