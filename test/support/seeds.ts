/** Seeds 1 to `count`, or the range in the variable SEEDS, such as `1-500`. */
export function seedsUpTo(count: number) {
  const [first, last = first] = (process.env.SEEDS ?? `1-${count}`).split('-').map(Number);
  return Array.from({ length: last - first + 1 }, (_, i) => first + i);
}
