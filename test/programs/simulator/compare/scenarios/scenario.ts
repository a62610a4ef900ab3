import type { Kind } from '../../nodes/workload.js';
import type { Trial } from './trial.js';

/** One row of the table: an emitter, the replicas of a service that listens, and bystanders that handle other events. */
export interface Scenario {
  readonly name: string;
  readonly kind: Kind;
  readonly listeners: number;
  readonly bystanders: number;
  readonly bytes: number;
  /** How many patterns are used in turn, or `ids` for a new one in each event. */
  readonly patterns: number | 'ids';
  readonly load: 'idle' | 'steady' | 'loop' | 'burst' | 'script' | ((trial: Trial) => Promise<unknown>);
  readonly events: number;
  /** Between the events of `steady` and `idle`. */
  readonly intervalMs: number;
  readonly isWan: boolean;
  readonly loss: number;
  readonly handlerMs: number;
  readonly concurrency?: number;
  /** Whether three listeners are replaced, one after the other, during the load. */
  readonly hasDeploy: boolean;
  /** Runs after the cluster has formed, and is not measured. */
  readonly prepare?: (trial: Trial) => unknown;
}

export const DEFAULTS: Omit<Scenario, 'name'> = {
  kind: 'plain',
  listeners: 3,
  bystanders: 0,
  bytes: 100,
  patterns: 1,
  load: 'steady',
  events: 200,
  intervalMs: 50,
  isWan: false,
  loss: 0,
  handlerMs: 0,
  hasDeploy: false,
};
