import { describe, expect } from 'vitest';
import { eachCase } from '../../support/release-cases.js';
import { seedsUpTo } from '../../support/seeds.js';
import { runOvertakingWorkload, WAYS } from './overtaking-workload.js';

const LOSSES = [0.1, 0.2, 0, 0.02];

describe.each(seedsUpTo(1))('seed %i', seed => {
  /** Invalidations and events change from direct to gossip between these sizes. */
  const inCi = [
    [3, true],
    [16, true],
    [20, true],
    [20, false],
    [70, true],
  ];
  const forRelease = [[3 + ((seed * 37) % 68), seed % 2 === 0]];

  eachCase(inCi, forRelease)(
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
});
