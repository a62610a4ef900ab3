import type { Contender } from './workload.js';

export interface Figures {
  /** Per request. */
  readonly cpuUs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly loadsPerThousand: number;
  /** Reads that were sent after a write had been answered, and got an older price. */
  readonly staleReads: number;
}

export type ShopRun = Partial<Record<Contender, Figures>>;

export interface ShopResult {
  readonly warmUpSeconds: number;
  /** Of each contender in a run. */
  readonly turns: number;
  readonly versions: { readonly postgres: string; readonly redis?: string };
  readonly runs: readonly ShopRun[];
}

/** The figure of `own` over that of another contender, for each run that has both. */
export function ratiosOf(
  runs: readonly ShopRun[],
  other: Contender,
  figure: keyof Figures,
  own: Contender = 'gwyh',
): number[] {
  return runs.flatMap(({ [own]: ours, [other]: theirs }) => (ours && theirs ? ours[figure] / theirs[figure] : []));
}
