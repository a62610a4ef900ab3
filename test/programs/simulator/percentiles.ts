import { type Distribution, percentiles } from '../../support/processes/distribution.js';

export type Percentiles = Distribution;

/** Not rounded. All figures are 0 when there are no samples. */
export function percentilesOf(samples: Float64Array): Percentiles {
  const [p50, p99, max] = percentiles(samples, [0.5, 0.99, 1]);
  return { p50: p50!, p99: p99!, max: max! };
}

/** Rounded for people: five significant digits. */
export function rounded(value: number): number {
  return Number(value.toPrecision(5));
}

export function roundedPercentiles({ p50, p99, max }: Percentiles): Percentiles {
  return { p50: rounded(p50), p99: rounded(p99), max: rounded(max) };
}
