import { expect, it } from 'vitest';
import { runRandomFaults } from './random-faults.js';

export function testBadMember(seeds: number[]) {
  it.each(seeds)('one bad server of four runs no request twice, hangs none and slows few, seed %i', async seed => {
    const { calls, rounds, violations, nodes } = await runRandomFaults(seed);
    expect(calls.length).toBeGreaterThan(1_000);
    expect(violations).toEqual([]);
    for (const { fault, loss, throughput, failed } of rounds) {
      const context = `${fault} at a loss of ${loss}`;
      expect(throughput, context).toBeGreaterThanOrEqual(0.7);
      if (['block', 'deploy', 'slow'].includes(fault)) expect(failed, context).toEqual([]);
      if (['kill', 'restart', 'firewall'].includes(fault)) {
        expect(
          failed.filter(({ idempotent }) => idempotent),
          context,
        ).toEqual([]);
      }
    }
    for (const node of nodes) expect(node.metrics()).toMatchObject({ requestsPending: 0, requestsRunning: 0 });
  });
}
