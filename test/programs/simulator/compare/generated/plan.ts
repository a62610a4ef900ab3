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
  /** The bytes per second that reach each of the first listeners. Only kept plans have it, in place of `limit`. */
  readonly downlinks?: readonly number[];
  /** The last listener is cut off from all other instances. */
  readonly partition?: Period;
  readonly cache?: CachePlan;
  readonly deploy?: DeployPlan;
  readonly mix?: MixPlan;
  readonly lateJoin?: LateJoinPlan;
  readonly failures?: FailuresPlan;
  readonly shortage?: ShortagePlan;
  readonly longTurns?: LongTurnsPlan;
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
  /** Whether events go to one service with `confirm`, and the database's writes confirm their invalidations. */
  readonly confirms?: boolean;
}

export interface HandlersPlan {
  /** How many listeners take `slowMs` for each plain event. */
  readonly slowListeners: number;
  readonly slowMs: number;
  readonly jobMs: number;
  readonly requestMs: number;
  readonly concurrency?: number;
  /** How long each handler of an event, a job or a request first blocks its event loop. It excludes `longTurns`. */
  readonly computeMs?: number;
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
    Partial<Record<'ttlMs' | 'staleMs' | 'partitionTtlMs' | 'commitLagMs' | 'verify', number> & { distribute: boolean }>
  >;
  /** Whether the module's `transactions` lists an ORM. */
  readonly listsOrm: boolean;
  readonly rows: number;
  readonly loadMs: number;
  /** How long after its invalidation a write commits. With 0, it commits first. */
  readonly commitMs: number;
  /** How long after its commit a write invalidates, if it commits first. */
  readonly invalidateMs?: number;
  /** The first writer from then on is killed between its commit and its invalidation. Its row is not written again. */
  readonly killsWriterAtMs?: number;
  /** How often a handler reads the row that it has written. */
  readonly readsAfterWrite: number;
  /** Whether the application caches a list that most writes forget to invalidate. */
  readonly hasMistake: boolean;
  /** The database fails. */
  readonly outage?: Period;
  /** Whether the outage also stops the writes, so that they invalidate nothing. */
  readonly failsWrites?: boolean;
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

/** Some of the first instances run this release, whichever build is measured. A deploy upgrades them. */
export interface MixPlan {
  readonly release: string;
  readonly instances: 'emitter' | 'listener' | 'every-other';
}

/** A further listener starts at `atMs`, and finds no other instance for `forMs`. */
export interface LateJoinPlan extends Period {
  readonly cause: 'dns' | 'network';
}

export interface FailuresPlan {
  /** The share of events and jobs whose handlers throw, a job's on one or more of its attempts. */
  readonly share: number;
  readonly attempts: number;
}

/** All instances have a CPU quota, which for some is too small during the period. Quotas are ms in each 100 ms. */
export interface ShortagePlan extends Period {
  readonly instances: 'one' | 'every-other' | 'emitters' | 'all';
  readonly usualQuotaMs: number;
  readonly quotaMs: number;
  /** With fewer than the usual 32 datagrams in a turn, timers stay nearly on time while the input waits. */
  readonly readsPerTurn?: number;
  /** When a further listener starts, which has the usual quota. */
  readonly addsAtMs?: number;
  /** When an instance that is short of CPU is killed, an emitter if there is one. */
  readonly killsAtMs?: number;
  /**
   * Makes the added listener the first of a new service, so that no other listener can pass on its events. An emitter that
   * is short of CPU emits them for this long, and is then killed. It needs `addsAtMs`, and replaces `killsAtMs`.
   */
  readonly newServiceMs?: number;
}

/** During the period, each turn of the first listener's event loop takes about `turnMs`. */
export interface LongTurnsPlan extends Period {
  readonly turnMs: number;
  /** How often a user writes elsewhere and then reads on that listener. It needs a cache and a healthy network. */
  readonly writes: number;
}

/** Whether the network neither drops nor reorders datagrams. A socket that is not read drops them too. */
export function hasHealthyNetwork({ network, limit, downlinks, partition, lateJoin, shortage }: Plan): boolean {
  if (shortage) return false;
  const keepsOrder = network.reordering === 0 && (network.jitterMs === 0 || network.isJitterQueued);
  return keepsOrder && network.loss === 0 && !limit && !downlinks && !partition && lateJoin?.cause !== 'network';
}

/** Whether the plan's partition cuts this host off at some time. */
export function isCutOff({ partition, cluster }: Plan, host: number): boolean {
  return partition !== undefined && host === cluster.listeners - 1;
}

export function isWithin(period: Period | undefined, ms: number): boolean {
  return period !== undefined && ms >= period.atMs && ms < period.atMs + period.forMs;
}
