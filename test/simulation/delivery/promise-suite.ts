import { describe, expect, it } from 'vitest';
import { runRandomFaults } from './random-faults.js';

export function testDeliveryPromise(seeds: number[]) {
  describe.each([
    ['in one zone', false],
    ['in zones', true],
  ])('%s', (_, isZoned) => {
    it.each(seeds)('every event is handled once and in order, or reported within 15 s, seed %i', async seed => {
      const { deployment, log, violations } = await runRandomFaults(seed, isZoned);
      expect(deployment.events.length).toBeGreaterThan(0);
      expect(violations.length === 0 ? [] : [...violations, ...log]).toEqual([]);
    });
  });
}
