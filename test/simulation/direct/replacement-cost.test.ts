import 'reflect-metadata';
import { expect, it } from 'vitest';
import * as library from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';
import { Cluster } from '../../programs/simulator/nodes/cluster.js';
import { REGIONS } from '../../programs/simulator/regions.js';
import { World } from '../../programs/simulator/world.js';
import { upTo } from './switch.js';

const NODES = 48;

it('a new replica costs each member less than its catalog, although links have changed', async () => {
  const world = new World({ regions: REGIONS, nodes: NODES + 1, loss: 0, uplinkMbits: 1_000, seed: 1 });
  const cluster = new Cluster({ ...library, VirtualNetwork }, world, 1);
  const handlers = upTo(100).map(i => ({ pattern: `${'x'.repeat(200)}.${i}`, isRequest: true, handle() {} }));
  const service = { name: 'users', handlers, options: { tags: { role: 'replica' } } };
  for (const _ of upTo(NODES)) await cluster.start(service);
  await cluster.network.run(90_000);

  const meter = cluster.meterTraffic();
  await cluster.start(service);
  await cluster.network.run(3_000);
  // The catalog has 21 kB.
  expect(meter().bytes / NODES).toBeLessThan(15_000);
  for (const { node } of cluster.instances)
    expect(node.members().filter(({ tags }) => tags.role === 'replica')).toHaveLength(NODES);
});
