const range = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, i) => from + i);

/** These seeds, or the range in the variable SEEDS, such as `1-500`. */
export function seedsOr(seeds: number[]) {
  if (process.env.SEEDS === undefined) return seeds;
  const [first, last = first] = process.env.SEEDS.split('-').map(Number);
  return range(first, last);
}

export const seedsBetween = (from: number, to: number) => seedsOr(range(from, to));

export const seedsUpTo = (count: number) => seedsBetween(1, count);
