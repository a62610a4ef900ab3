import type { VirtualNetwork } from '../../../../../lib/testing/index.js';
import type { SeededRandom } from '../../../../../lib/testing/seeded-random.js';
import type { Cpu } from '../../nodes/cpu.js';
import type { Kind } from '../../nodes/workload.js';
import { type Geography, ONE_LAN } from './links.js';
import type { Trial } from './trial.js';

/** What a load can measure by itself. */
export interface LoadFigures {
  /** Deliveries by the time of the last call. */
  readonly delivered?: number;
  /** What was sent into the bottleneck at the end of the load, or by all nodes if there is no bottleneck. */
  readonly offeredBytes?: number;
  /** Calls of a cache's loader, apart from those that warmed it. */
  readonly loads?: number;
  /** Reads that gave an old value after its invalidation was due. */
  readonly staleReads?: number;
  /** Events that were neither handled nor reported as missed within 15 s. */
  readonly silentlyLate?: number;
  /** Jobs whose handler ran to its end. */
  readonly finishedJobs?: number;
}

type Load = (trial: Trial) => Promise<LoadFigures | void>;

/** One row of the table: emitters, the replicas of a service that listens, and bystanders that handle other events. */
export interface Scenario {
  readonly name: string;
  readonly kind: Kind;
  readonly emitters: number;
  readonly listeners: number;
  readonly bystanders: number;
  /** Who has a cache, although the measured messages are not invalidations. */
  readonly caches?: readonly ('emitter' | 'listener')[];
  readonly bytes: number;
  /** How many patterns are used in turn, or `ids` for a new one in each event. */
  readonly patterns: number | 'ids';
  readonly load: 'idle' | 'steady' | 'loop' | 'burst' | Load;
  /** If `load` includes a disturbance, the same load without it. */
  readonly undisturbedLoad?: Load;
  readonly events: number;
  /** Between the events of `steady` and `idle`, and on average under pressure. */
  readonly intervalMs: number;
  readonly geography: Geography;
  /** By default, no process waits for a CPU. */
  readonly createCpu?: (network: VirtualNetwork, random: SeededRandom) => Cpu;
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
  emitters: 1,
  listeners: 3,
  bystanders: 0,
  bytes: 100,
  patterns: 1,
  load: 'steady',
  events: 200,
  intervalMs: 50,
  geography: ONE_LAN,
  loss: 0,
  handlerMs: 0,
  hasDeploy: false,
};
