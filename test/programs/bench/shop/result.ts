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

/** The figure of gwyh without `transactions` over that of another contender, for each run that has both. */
export function ratiosOf(runs: readonly ShopRun[], other: Contender, figure: keyof Figures): number[] {
  return runs.flatMap(({ gwyh, [other]: theirs }) => (gwyh && theirs ? gwyh[figure] / theirs[figure] : []));
}
