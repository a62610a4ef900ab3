import { describe, expect, it } from 'vitest';
import { runRandomFaults } from './random-faults.js';

export function testDeliveryPromise(seeds: number[]) {
  describe.each([
    ['in one zone', () => ({})],
    ['in zones', () => ({ isZoned: true })],
    ['with changing patterns', seed => ({ hasPatterns: true, isZoned: seed % 3 === 0 })],
  ])('%s', (_, optionsOf) => {
    it.each(seeds)('every event is handled once and in order, or reported within 15 s, seed %i', async seed => {
      const { deployment, log, violations } = await runRandomFaults(seed, optionsOf(seed));
      expect(deployment.events.length).toBeGreaterThan(0);
      expect(violations.length === 0 ? [] : [...violations, ...log]).toEqual([]);
    });
  });
}
