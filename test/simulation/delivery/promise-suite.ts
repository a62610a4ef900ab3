import { describe, expect, it } from 'vitest';
import { runRandomFaults } from './random-faults.js';

/** The variable names the entry point of the last release. Every fourth seed with patterns then has members that run it. */
const OldNode = process.env.OLD_RELEASE && (await import(process.env.OLD_RELEASE)).GwyhNode;

/** @param seedsWithPatterns further seeds for changing patterns alone. */
export function testDeliveryPromise(seeds: number[], seedsWithPatterns: number[] = []) {
  describe.each([
    ['in one zone', () => ({})],
    ['in zones', () => ({ isZoned: true })],
    ['on slow links', () => ({ hasSlowLinks: true })],
    [
      'with changing patterns',
      seed => ({ hasPatterns: true, isZoned: seed % 3 === 0, OldNode: seed % 4 === 0 ? OldNode : undefined }),
    ],
  ])('%s', (_, optionsOf) => {
    const all = optionsOf(1).hasPatterns ? [...new Set([...seeds, ...seedsWithPatterns])] : seeds;
    it.each(all)('every event is handled once and in order, or reported within 15 s, seed %i', async seed => {
      const { deployment, log, violations } = await runRandomFaults(seed, optionsOf(seed));
      expect(deployment.events.length).toBeGreaterThan(0);
      expect(violations.length === 0 ? [] : [...violations, ...log]).toEqual([]);
    });
  });
}
