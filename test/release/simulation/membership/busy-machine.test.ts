import { describe, expect, it } from 'vitest';
import { SeededRandom } from '../../../../lib/testing/seeded-random.js';
import { VirtualCluster } from '../../../support/engine/virtual-cluster.js';
import { BusyProcess } from '../../../programs/cluster/busy-process.js';
import { OneMachine } from '../../../programs/cluster/one-machine.js';

/** What a node receives in a second at rest: two packets for each heartbeat of its links, and some to spare. */
const DATAGRAMS_AT_REST = 9;

/** As long as a test looks whether the cluster is at rest, ms. */
const POLL_MS = 5_000;

// What nodes want of others because these seem silent keeps them busier: such clusters took several times as long, or never came to rest.
describe.each([
  // A few nodes whose datagrams take longer are as busy as a thousand.
  { nodes: 100, datagramMs: 1, byteMs: 0, restMs: 15_000 },
  { nodes: 200, datagramMs: 0.7, byteMs: 0.001, restMs: 40_000 },
])(
  '$nodes nodes that start in two processes which take $datagramMs ms for a datagram and $byteMs ms for a byte',
  ({ nodes, datagramMs, byteMs, restMs }) => {
    it.each([1, 2])('settle without any suspicion (seed %i)', seed => {
      const random = new SeededRandom(seed);
      const machine = new OneMachine(random.fork());
      const cluster = new VirtualCluster({ seed, paths: machine });
      const { network } = cluster;
      const processes = [1, 2].map(() => new BusyProcess(network, datagramMs, byteMs));
      const endpoints = Array.from({ length: nodes }, (_, i) => ({ address: '127.0.0.1', port: 10_000 + i }));
      for (const [i, endpoint] of endpoints.entries()) {
        const process = processes[i % 2]!;
        machine.open(network.numberOf(endpoint), process);
        const seeds = [1, 2, 3].map(() => endpoints[Math.floor(random.unit() * nodes)]!);
        process.nodes.push(cluster.add({ endpoint, seeds }));
      }

      cluster.advance(restMs);
      expect(cluster.nodes.filter(({ engine }) => engine.members.length < nodes - 1)).toEqual([]);
      const before = network.counts.arrived;
      cluster.advance(POLL_MS);
      expect((1_000 * (network.counts.arrived - before)) / nodes / POLL_MS).toBeLessThan(DATAGRAMS_AT_REST);
      expect(cluster.nodes.flatMap(({ events }) => events).filter(({ type }) => type === 'suspect')).toEqual([]);
    });
  },
);
