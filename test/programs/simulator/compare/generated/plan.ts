import type { Strategy } from '../../../../../lib/engine/index.js';
import type { Kind } from '../../nodes/workload.js';

export type Role = 'emitter' | 'listener' | 'bystander';

/** A generated scenario, as plain data. Times count from the start of the calls. */
export interface Plan {
  readonly cluster: ClusterPlan;
  readonly network: NetworkPlan;
  readonly calls: CallsPlan;
  readonly handlers: HandlersPlan;
  readonly limit?: LimitPlan;
  /** The last listener is cut off from all other instances. */
  readonly partition?: Period;
  readonly cache?: CachePlan;
  readonly deploy?: DeployPlan;
}

export interface Period {
  readonly atMs: number;
  readonly forMs: number;
}

export interface ClusterPlan {
  readonly emitters: number;
  readonly listeners: number;
  readonly bystanders: number;
  /** Whether emitters and listeners are replicas of one service, with the same handlers. */
  readonly isOneService: boolean;
  readonly zones: number;
  readonly strategy: Strategy;
  /** Whether DNS answers with three random instances, and not with all. */
  readonly isDnsSampled: boolean;
  /** From the start of the last instance until the first call. */
  readonly idleMs: number;
}

export interface NetworkPlan {
  /** The one-way delay within a zone. */
  readonly localMs: number;
  /** The further delay between zones. */
  readonly apartMs: number;
  /** Each datagram takes up to this much longer. */
  readonly jitterMs: number;
  /** Whether jitter also delays the datagrams behind, as a queue does. Otherwise, they overtake. */
  readonly isJitterQueued: boolean;
  /** The share of datagrams that fall behind by `reorderingMs`. */
  readonly reordering: number;
  readonly reorderingMs: number;
  readonly loss: number;
}

export interface CallsPlan {
  readonly kinds: readonly Kind[];
  /** Payload bytes. Each call takes one of them. */
  readonly sizes: readonly number[];
  readonly patterns: number | 'ids';
  readonly count: number;
  readonly durationMs: number;
  /** How many calls an emitter makes together, on average. */
  readonly batch: number;
  /** A batch's calls are made at once, are awaited in turn, or come from a script that starts and closes for them. */
  readonly style: 'burst' | 'loop' | 'script';
  /** How many keys the jobs have, or 0. */
  readonly keys: number;
}

export interface HandlersPlan {
  /** How many listeners take `slowMs` for each plain event. */
  readonly slowListeners: number;
  readonly slowMs: number;
  readonly jobMs: number;
  readonly requestMs: number;
  readonly concurrency?: number;
}

export interface LimitPlan {
  /** Each emitter has a slow link of its own, or all share one. */
  readonly place: 'uplink' | 'shared';
  readonly type: 'queue' | 'policer';
  readonly bytesPerSecond: number;
  readonly bufferBytes: number;
}

export interface CachePlan {
  readonly options: Readonly<
    Partial<Record<'ttlMs' | 'staleMs' | 'partitionTtlMs' | 'commitLagMs' | 'verify', number>>
  >;
  /** Whether the module's `transactions` lists an ORM. */
  readonly listsOrm: boolean;
  readonly rows: number;
  readonly loadMs: number;
  /** How long after its invalidation a write commits. With 0, it commits first. */
  readonly commitMs: number;
  /** How often a handler reads the row that it has written. */
  readonly readsAfterWrite: number;
  /** Whether the application caches a list that most writes forget to invalidate. */
  readonly hasMistake: boolean;
  /** The database fails. */
  readonly outage?: Period;
}

export interface DeployPlan {
  readonly atMs: number;
  /** Up to three instances of each of these roles are replaced, in this order. */
  readonly order: readonly Role[];
  /** Between two stops. */
  readonly gapMs: number;
  /** Whether a successor starts before the stop, or after the time until the kill. */
  readonly surges: boolean;
  readonly killAfterMs: number;
  /** How long a shutdown hook of an emitter goes on making calls. */
  readonly lateWorkMs: number;
  readonly deadLettersAt: readonly Role[];
}

export function isWithin(period: Period | undefined, ms: number): boolean {
  return period !== undefined && ms >= period.atMs && ms < period.atMs + period.forMs;
}
