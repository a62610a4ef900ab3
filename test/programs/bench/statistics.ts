import { median, percentile } from '../../support/processes/distribution.js';

export { median, percentile };

/** The median of each figure over several runs. */
export function medians<Figures extends object>(runs: readonly Figures[]): Figures {
  const first = runs[0]!;
  const names = Object.keys(first) as (keyof Figures)[];
  return Object.fromEntries(
    names.map(name => {
      const values = runs.map(run => run[name]);
      return [name, typeof values[0] === 'number' ? median(values as number[]) : medians(values as object[])];
    }),
  ) as Figures;
}

/** Rounded for people: four significant digits, or whole numbers. */
export function rounded(value: number): number {
  return Math.abs(value) >= 1_000 ? Math.round(value) : Number(value.toPrecision(4));
}

/** Every figure of an object rounded, and of the objects in it. */
export function roundedAll<Figures extends object>(figures: Figures): Figures {
  const entries = Object.entries(figures).map(([name, value]: [string, number | object]) => [
    name,
    typeof value === 'number' ? rounded(value) : roundedAll(value),
  ]);
  return Object.fromEntries(entries) as Figures;
}
