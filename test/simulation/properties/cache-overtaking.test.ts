import { describe, expect, it } from 'vitest';
import { seedsUpTo } from '../../support/seeds.js';
import { runOvertakingWorkload, WAYS } from '../cache/overtaking-workload.js';
import { DistributingReplicas } from '../cache/replicas.js';

const LOSSES = [0.1, 0.2, 0, 0.02];

describe.each(seedsUpTo(1))('seed %i', seed => {
  /** Invalidations and events change from direct to gossip between these sizes. */
  const cases = [
    [3, true],
    [16, true],
    [20, true],
    [20, false],
    [70, true],
    [3 + ((seed * 37) % 68), seed % 2 === 0],
  ];

  it.each(cases)(
    "no message overtakes its sender's invalidations among %i instances, all with caches: %s",
    async (size, haveAllCaches) => {
      const loss = LOSSES[(seed - 1) % LOSSES.length];
      const { stale, ways, needlessFlushes, needlessLoads } = await runOvertakingWorkload(seed, size, {
        loss,
        haveAllCaches,
      });
      expect(stale).toEqual([]);
      expect(needlessFlushes).toEqual([]);
      expect(needlessLoads).toBe(0);
      expect([...ways].toSorted()).toEqual(WAYS.toSorted());
    },
  );

  it.each([6, 20])('no handler fetches a value that its sender has invalidated, among %i instances', async size => {
    const replicas = new DistributingReplicas(seed);
    const options = { loss: LOSSES[(seed - 1) % LOSSES.length], haveAllCaches: true, replicas };
    const { ways, ...faults } = await runOvertakingWorkload(seed, size, options);
    expect(faults).toEqual({ stale: [], needlessFlushes: [], needlessLoads: 0 });
    expect([...ways].toSorted()).toEqual(WAYS.toSorted());
    // The warm-up accounts for less than one fetch per instance.
    expect(replicas.total('fetches')).toBeGreaterThan(size);
  });
});
