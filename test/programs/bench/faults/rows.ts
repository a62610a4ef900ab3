import { pause, until } from '../processes.js';
import type { Cluster } from './cluster.js';
import { REPLICAS } from './workload.js';

/** A fault, and how it is measured. */
export interface Row {
  /** For `--only`. */
  readonly name: string;
  readonly title: string;
  /** How long the load continues once the fault begins. */
  readonly seconds: number;
  /** Selects the targets that apply in addition to those of every row. */
  readonly kind?: 'kill' | 'degraded';
  readonly timeoutMs?: number;
  readonly hasShutdownHooks?: boolean;
  /** Replicas that `inject` starts. */
  readonly newReplicas?: number;
  inject(cluster: Cluster): void | Promise<void>;
}

const VICTIM = 0;

/** Kubernetes' default `terminationGracePeriodSeconds`. */
const TERMINATION_MS = 30_000;

export const ROWS: readonly Row[] = [
  {
    name: 'sigkill',
    title: 'SIGKILL',
    seconds: 8,
    kind: 'kill',
    inject: cluster => cluster.replica(VICTIM).signal('SIGKILL'),
  },
  {
    name: 'sigterm',
    title: 'SIGTERM without shutdown hooks',
    seconds: 8,
    kind: 'kill',
    inject: cluster => cluster.replica(VICTIM).signal('SIGTERM'),
  },
  {
    name: 'stuck',
    title: 'Stuck: handlers never answer',
    seconds: 12,
    kind: 'degraded',
    inject: cluster => cluster.commandReplica(VICTIM, { type: 'hang' }),
  },
  {
    name: 'frozen',
    title: 'Frozen by SIGSTOP',
    seconds: 12,
    kind: 'degraded',
    inject: cluster => cluster.replica(VICTIM).signal('SIGSTOP'),
  },
  {
    name: 'slow',
    title: 'Slow: handlers take 1 to 4 s',
    seconds: 12,
    kind: 'degraded',
    inject: cluster => cluster.commandReplica(VICTIM, { type: 'slowDown', minMs: 1_000, maxMs: 4_000 }),
  },
  {
    name: 'block',
    title: 'Event loop blocked for 8 s',
    seconds: 12,
    // Outlasts the block, so that a request fails only if the transport gives up on a replica that does answer.
    timeoutMs: 10_000,
    inject: cluster => cluster.commandReplica(VICTIM, { type: 'blockOnce', ms: 8_000 }),
  },
  {
    name: 'firewall',
    title: 'Firewall',
    // Outlasts the 20 s after which gwyh gives up on a silent member, to show whether it then tries that member again.
    seconds: 27,
    inject: cluster => cluster.cutRequestPath(VICTIM),
  },
  {
    name: 'deploy',
    title: 'Rolling deploy with shutdown hooks',
    seconds: 12,
    hasShutdownHooks: true,
    newReplicas: REPLICAS,
    inject: replaceReplicas,
  },
];

/** Replaces one replica at a time. The new one starts first, at a new address. */
async function replaceReplicas(cluster: Cluster): Promise<void> {
  for (let i = 0; i < REPLICAS; i++) {
    await cluster.startReplica(REPLICAS + i);
    await pause(500);
    const old = cluster.replica(i);
    old.signal('SIGTERM');
    await until(() => old.hasExited, TERMINATION_MS, `replica ${i} to shut down`);
  }
}
