/** Seeds `from` to `to`, or the range in the variable SEEDS, such as `1-500`. */
export function seedsBetween(from: number, to: number) {
  const [first, last = first] = (process.env.SEEDS ?? `${from}-${to}`).split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}

export const seedsUpTo = (count: number) => seedsBetween(1, count);
