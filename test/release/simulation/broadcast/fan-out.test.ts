import { expect, it } from 'vitest';
import { FANNED_OUT, startFleet } from '../../../simulation/broadcast/fan-out-fleet.js';

it('60 replicas with one event in two seconds flood, and keep no further sessions', async () => {
  const fleet = await startFleet({ size: 60 });
  await fleet.run(90, 0.5);
  expect(fleet.floodReasons()).toEqual(['quiet']);
  expect(Math.max(...fleet.nodes.map(node => node.metrics().peers))).toBeLessThan(30);
  expect(await fleet.faults()).toEqual([]);
});

it('128 replicas fan out, and lose nothing while the cluster crosses that size', async () => {
  const fleet = await startFleet({ size: 128 });
  const run = seconds => fleet.run(seconds, 12, fleet.running.slice(0, 4));
  await run(35);
  expect((await run(3)).datagrams).toBeLessThan(FANNED_OUT);
  const last = await fleet.startReplica();
  await run(3);
  // Streams this busy are pruned to trees, which take fewer datagrams than a flood.
  expect((await run(2)).datagrams).toBeGreaterThan(2);
  expect(fleet.floodReasons()).toEqual(['size']);
  last.close();
  await run(18);
  expect((await run(3)).datagrams).toBeLessThan(FANNED_OUT);
  expect(await fleet.faults()).toEqual([]);
});
