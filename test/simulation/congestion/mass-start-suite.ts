import { expect, it } from 'vitest';
import { SharedCpu } from '../../programs/simulator/nodes/cpu.js';
import { EventLoop } from '../../programs/simulator/nodes/event-loop.js';
import { NodeCluster } from '../../support/nodes/node-cluster.js';

/** Starts that many nodes at once, on a core that is too slow for them. Each has a profile to announce. */
function startOnOneCore(size, slowdown) {
  const cluster = new NodeCluster(1);
  const cpu = new SharedCpu(cluster.network);
  const slowCpu = {
    costs: cpu.costs,
    requestTurn: cpu.requestTurn.bind(cpu),
    charge: (host, ms) => cpu.charge(host, slowdown * ms),
  };
  for (let host = 0; host < size; host++) {
    const { network } = new EventLoop(cluster.network, slowCpu, host);
    const node = cluster.create({ network, peers: ['10.0.0.1:6969'] });
    node.serve(`service-${host % 10}`, request => request.end(request.payload));
    void node.start();
  }
  return cluster;
}

export function testMassStart(size: number, slowdown: number) {
  it(`${size} nodes that start on one core blame the CPU, and no firewall`, async () => {
    const cluster = startOnOneCore(size, slowdown);
    await cluster.pass(45_000, 100);
    expect(cluster.isWhole).toBe(true);
    expect(cluster.warnings.filter(line => line.includes('Allow UDP'))).toEqual([]);
    expect(cluster.warnings).toContainEqual(expect.stringContaining('This process is short of CPU'));
  });
}
