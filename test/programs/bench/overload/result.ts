import type { TransportName } from './workload.js';

export interface Outcome {
  /** Within the caller's timeout. */
  readonly answersPerSecond: number;
  /** From the end of the peak until latency is normal. Absent if that took longer than `MAX_RECOVERY_SECONDS`. */
  readonly recoverySeconds?: number;
}

export type Outcomes = Record<TransportName, Outcome>;

export interface LoadRow {
  readonly name: string;
  /** The peak, as a multiple of the capacity. */
  readonly load: number;
  readonly runs: Outcomes[];
}

export interface OverloadResult {
  readonly natsVersion: string;
  readonly peakSeconds: number;
  readonly rows: readonly LoadRow[];
}

export function answersOf({ runs }: LoadRow, transport: TransportName): number[] {
  return runs.map(run => run[transport].answersPerSecond);
}

/** `Infinity` for a run that did not recover. */
export function recoveriesOf({ runs }: LoadRow, transport: TransportName): number[] {
  return runs.map(run => run[transport].recoverySeconds ?? Infinity);
}
