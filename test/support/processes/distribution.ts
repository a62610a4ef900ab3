/** Figures of a distribution, in the unit of its samples. */
export interface Distribution {
  readonly p50: number;
  readonly p99: number;
  readonly max: number;
}

/** Undefined when there are no samples. */
export function distributionOf(values: readonly number[]): Distribution | undefined {
  if (values.length === 0) return undefined;
  const [p50, p99, max] = percentiles(values, [0.5, 0.99, 1]).map(round);
  return { p50: p50!, p99: p99!, max: max! };
}

/** For each share, the smallest sample that this share of the samples does not exceed (nearest rank). 0 without samples. */
export function percentiles(samples: ArrayLike<number>, shares: readonly number[]): number[] {
  const sorted = new Float64Array(samples).sort();
  return shares.map(share => sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0);
}

export function percentile(samples: ArrayLike<number>, share: number): number {
  return percentiles(samples, [share])[0]!;
}

/** The middle value, or the mean of the two in the middle. NaN if there are no values. */
export function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1]! + sorted[sorted.length >> 1]!) / 2;
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}

export function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

/** To two decimals, which is more than such measurements are worth. */
export function round(value: number): number {
  return Math.round(value * 100) / 100;
}
