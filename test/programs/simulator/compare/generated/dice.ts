import { SeededRandom } from '../../../../../lib/testing/seeded-random.js';

/** Draws from ranges. The nodes never use it, so every build gets the same values. */
export class Dice extends SeededRandom {
  chance(probability: number): boolean {
    return this.unit() < probability;
  }

  pick<T>(values: readonly T[]): T {
    return values[this.below(values.length)]!;
  }

  /** Each order of magnitude is equally likely. The result has two significant digits. */
  between(min: number, max: number): number {
    return Number((min * (max / min) ** this.unit()).toPrecision(2));
  }

  /** Like `between()`, for whole numbers. */
  count(min: number, max: number): number {
    return Math.floor(min * ((max + 1) / min) ** this.unit());
  }

  /** Returns `size` of the values, in random order. */
  sample<T>(values: readonly T[], size: number): T[] {
    const left = [...values];
    return Array.from({ length: Math.min(size, left.length) }, () => left.splice(this.below(left.length), 1)[0]!);
  }

  override fork(): Dice {
    return new Dice(this.uint32());
  }
}
