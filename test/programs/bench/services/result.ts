import type { TransportName } from '../members/setup.js';

/** One transport in one run. The idle row has no figures per event. */
export interface Figures {
  /** Per event, of all processes and the broker. */
  readonly cpuMs?: number;
  readonly bytes?: number;
  readonly packets?: number;
  readonly p50Ms?: number;
  readonly p99Ms?: number;
  /** The same at the start of the load, before V8 has optimized the code. */
  readonly firstCpuMs?: number;
  readonly firstP50Ms?: number;
  /** Full garbage collections per minute and process. */
  readonly collections?: number;
  /** In the idle row: the CPU of all processes and the broker per second, divided by the number of Nest processes. */
  readonly idleCpuMs?: number;
  readonly lost: number;
  readonly warnings: number;
}

export interface RowResult {
  readonly name: string;
  readonly title: string;
  readonly runs: Partial<Record<TransportName, Figures>>[];
}

export interface Durations {
  readonly warmUpSeconds: number;
  readonly seconds: number;
}

export interface ServicesResult extends Durations {
  /** Whether both transports ran at the same time. Otherwise they took turns. */
  readonly isConcurrent?: boolean;
  /** Absent if only gwyh was measured. */
  readonly natsVersion?: string;
  readonly rows: readonly RowResult[];
}

/** One figure of one transport in each run that has it. */
export function figuresOf({ runs }: RowResult, transport: TransportName, figure: keyof Figures): number[] {
  return runs.flatMap(run => run[transport]?.[figure] ?? []);
}

/** gwyh's figure divided by that of NATS, in each run that has both. */
export function ratiosOf({ runs }: RowResult, figure: keyof Figures): number[] {
  return runs.map(({ gwyh, nats }) => (gwyh?.[figure] ?? NaN) / (nats?.[figure] ?? NaN)).filter(Number.isFinite);
}
