import type { TransportName } from '../../members/setup.js';

/** What the emitter and the healthy listeners saw in one run. */
export interface EventOutcome {
  readonly baselineP99Ms: number;
  /** With the fault; 0 if no event arrived. */
  readonly p99Ms: number;
  readonly lost: number;
  readonly longestEmitMs: number;
}

export interface EventRowResult {
  readonly name: string;
  readonly title: string;
  /** How long the load continues once the fault begins. */
  readonly seconds: number;
  readonly runs: Record<TransportName, EventOutcome>[];
}

/** One figure of one transport in each run. */
export function eventFiguresOf(
  { runs }: EventRowResult,
  transport: TransportName,
  figure: keyof EventOutcome,
): number[] {
  return runs.map(run => run[transport][figure]);
}

/** The p99 with the fault divided by that before it, in each run. */
export function slowdownsOf({ runs }: EventRowResult, transport: TransportName): number[] {
  return runs.map(run => run[transport].p99Ms / run[transport].baselineP99Ms);
}
