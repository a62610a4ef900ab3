import { describe, expect, it } from 'vitest';
import type { Endpoint } from '../../../lib/engine/base/endpoint.js';
import { VirtualCluster, type VirtualClusterOptions } from '../../support/engine/virtual-cluster.js';

/** An accusation that somebody has moved costs the cluster two floods, and makes who refutes it distrust itself. */
const refutationsOf = ({ nodes }: VirtualCluster) =>
  nodes.reduce((sum, { engine }) => sum + engine.metrics().refutations!, 0);

const isIpv6 = (endpoint: Endpoint) => endpoint.address.includes(':');
const inIpv6 = ({ address, port }: Endpoint) => ({ address: `fd00::${address.split('.').at(-1)!}`, port });

/** Where a port mapping leads to. */
const behind = ({ address, port }: Endpoint) =>
  port === 7000 ? { address: address.replace('192.168.', '10.1.'), port: 6969 } : { address, port };

/** Nodes bound to `::` on hosts with two addresses, which answer from the one that was written to. */
function startDualStack(options: VirtualClusterOptions): VirtualCluster {
  const cluster = new VirtualCluster({ checkEvery: 100, ...options });
  const { network } = cluster;
  const send = network.send.bind(network);
  network.send = (from, to, datagram) => send(isIpv6(to) && !isIpv6(from) ? inIpv6(from) : from, to, datagram);
  const endpoints = Array.from({ length: 10 }, (_, i) => ({ address: `10.1.0.${i + 1}`, port: 6969 }));
  const seeds = endpoints.slice(0, 3).flatMap(endpoint => [inIpv6(endpoint), endpoint]);
  for (const endpoint of endpoints) {
    const node = cluster.add({ endpoint, seeds });
    network.listen(inIpv6(endpoint), (from, datagram) => node.inject(from, datagram));
  }
  return cluster;
}

describe('the address of a member stays stable', () => {
  it('when two nodes with two addresses each dial each other simultaneously', () => {
    const cluster = startDualStack({ seed: 1, conditions: { latencyMs: 5, jitterMs: 0.05 } });
    cluster.join();
    cluster.advance(10_000);
    const before = refutationsOf(cluster);
    const { sent } = cluster.network.counts;
    cluster.advance(10_000);
    expect(refutationsOf(cluster) - before).toBe(0);
    // It was 1,100 a second for each node.
    expect((cluster.network.counts.sent - sent) / 10 / 10).toBeLessThan(10);
  });

  it('when hosts have an IPv4 and an IPv6 address, and both are seeds', () => {
    const cluster = startDualStack({ seed: 3 });
    cluster.join();
    const before = refutationsOf(cluster);
    cluster.advance(600_000);
    expect(refutationsOf(cluster) - before).toBe(0);
  });

  it('when port mapping makes hosts answer from an address that they do not advertise', () => {
    const cluster = new VirtualCluster({ seed: 5, checkEvery: 100 });
    const { network } = cluster;
    const send = network.send.bind(network);
    network.send = (from, to, datagram) => send(from, behind(to), datagram);
    const seeds = [{ address: '192.168.0.1', port: 7000 }];
    for (let i = 1; i <= 15; i++) {
      const advertised = { address: `192.168.0.${i}`, port: 7000 };
      cluster.add({ endpoint: { address: `10.1.0.${i}`, port: 6969 }, advertised, seeds });
    }
    cluster.join();
    const before = refutationsOf(cluster);
    cluster.advance(300_000);
    // It was one a second and more.
    expect(refutationsOf(cluster) - before).toBeLessThan(15);
  });
});
