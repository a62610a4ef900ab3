import type { SeededRandom } from '../../../../lib/testing/seeded-random.js';

/** A sample of the exponential distribution. */
export function exponential(random: SeededRandom, mean: number): number {
  return -mean * Math.log(1 - random.unit());
}
