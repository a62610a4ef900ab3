// The page imports these types too, so this file imports nothing.

/** Traffic over a few seconds. */
export interface Figures {
  readonly perSecond: number;
  /** 0 to 1. */
  readonly errorRatio: number;
  /** Absent if nothing was timed. The percentile is estimated from the histogram. */
  readonly meanMs?: number;
  readonly p99Ms?: number;
  readonly open: number;
  readonly backlog: number;
}

export interface Problem {
  readonly level: 'warn' | 'fail';
  readonly text: string;
}

export interface ServiceView {
  readonly name: string;
  /** Those with a problem first. */
  readonly replicas: readonly ReplicaView[];
  readonly healthy: number;
  /** Absent while no replica has reported twice. An event counts on each replica that handles it. */
  readonly handled?: Figures;
  readonly sent?: Figures;
  readonly patterns: readonly PatternView[];
  /** The worst first. */
  readonly problems: readonly Problem[];
}

export interface ReplicaView {
  readonly id: string;
  readonly name: string;
  readonly zone: string;
  readonly version?: string;
  readonly problem?: Problem;
  readonly handled?: Figures;
  readonly sent?: Figures;
}

export interface PatternView {
  readonly kind: 'event' | 'request';
  readonly direction: 'sent' | 'handled';
  readonly pattern: string;
  readonly queue?: string;
  readonly figures?: Figures;
}

/** The events or the requests from one service to another. */
export interface FlowView {
  readonly from: string;
  readonly to: string;
  readonly kind: 'event' | 'request';
  readonly patterns: readonly string[];
  readonly figures: Figures;
  readonly isFailing: boolean;
}

export interface Overview {
  /** Those with problems first. */
  readonly services: readonly ServiceView[];
  readonly flows: readonly FlowView[];
}
