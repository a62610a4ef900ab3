import type {
  CachePlan,
  CallsPlan,
  ClusterPlan,
  DeployPlan,
  HandlersPlan,
  NetworkPlan,
  Plan,
} from './generated/plan.js';

interface KeptPlan {
  /** The regression that the plan catches. */
  readonly reason: string;
  readonly plan: Plan;
}

const CLUSTER: ClusterPlan = {
  emitters: 1,
  listeners: 2,
  bystanders: 0,
  isOneService: false,
  zones: 1,
  strategy: 'nearest',
  isDnsSampled: false,
  idleMs: 3_000,
};
const NETWORK: NetworkPlan = {
  localMs: 0.5,
  apartMs: 20,
  jitterMs: 0,
  isJitterQueued: false,
  reordering: 0,
  reorderingMs: 0,
  loss: 0,
};
const CALLS: CallsPlan = {
  kinds: ['plain'],
  sizes: [200],
  patterns: 1,
  count: 20,
  durationMs: 2_000,
  batch: 1,
  style: 'burst',
  keys: 0,
};
const HANDLERS: HandlersPlan = { slowListeners: 0, slowMs: 0, jobMs: 0, requestMs: 0 };
const CACHE: CachePlan = {
  options: {},
  listsOrm: true,
  rows: 4,
  loadMs: 5,
  commitMs: 0,
  readsAfterWrite: 0,
  hasMistake: false,
};
const DEPLOY: DeployPlan = {
  atMs: 2_000,
  order: ['emitter'],
  gapMs: 500,
  surges: false,
  killAfterMs: 30_000,
  lateWorkMs: 0,
  deadLettersAt: [],
};
const BASE: Plan = { cluster: CLUSTER, network: NETWORK, calls: CALLS, handlers: HANDLERS };
const CACHE_BASE: Plan = { ...BASE, calls: { ...CALLS, kinds: ['cache'], durationMs: 60_000 } };
const KEYED_BACKLOG: Plan = {
  ...BASE,
  calls: { ...CALLS, kinds: ['group'], keys: 2 },
  handlers: { ...HANDLERS, jobMs: 2_900 },
};

/** One plan for each kind of regression. They are written out, so that a change of the ranges leaves them alone. */
export const KEPT_PLANS: Readonly<Record<string, KeptPlan>> = {
  duplicates: {
    reason: 'Events, jobs or requests run twice.',
    plan: {
      ...BASE,
      network: { ...NETWORK, loss: 0.05 },
      calls: { ...CALLS, kinds: ['plain', 'group', 'request'], count: 90 },
    },
  },
  'keyed-order': {
    reason: 'The jobs of a key lose their order, also across retries and a deploy of the workers.',
    plan: {
      ...KEYED_BACKLOG,
      failures: { share: 0.2, attempts: 3 },
      deploy: { ...DEPLOY, order: ['listener'], surges: true },
    },
  },
  'service-order': {
    reason: 'The plain events for a service overtake its jobs.',
    plan: {
      ...BASE,
      calls: { ...CALLS, kinds: ['plain', 'group'], sizes: [200, 30_000], count: 40, batch: 10, confirms: true },
    },
  },
  'early-leave': {
    reason: 'The node leaves after its grace period, and a slow shutdown hook loses its events.',
    plan: { ...BASE, deploy: { ...DEPLOY, lateWorkMs: 20_000 } },
  },
  'late-hand-over': {
    reason: 'An emitter that stores dead letters holds its jobs for 20 s, and a kill loses them.',
    plan: { ...KEYED_BACKLOG, deploy: { ...DEPLOY, killAfterMs: 8_000, deadLettersAt: ['emitter'] } },
  },
  'given-up-jobs': {
    reason: 'A closing emitter gives up jobs that its workers could run.',
    plan: {
      ...KEYED_BACKLOG,
      handlers: { ...HANDLERS, jobMs: 5_000 },
      deploy: { ...DEPLOY, deadLettersAt: ['emitter'] },
    },
  },
  'rate-probe': {
    reason: 'A sender takes random loss for congestion, and delays events by seconds.',
    plan: {
      ...BASE,
      cluster: { ...CLUSTER, listeners: 1, zones: 2 },
      network: { ...NETWORK, jitterMs: 0.8, reordering: 0.008, reorderingMs: 17, loss: 0.147 },
      calls: { ...CALLS, sizes: [88_000], count: 87, batch: 2 },
    },
  },
  'slow-listener': {
    reason: 'A listener behind a slow link makes a healthy one raise "missed".',
    plan: {
      ...BASE,
      network: { ...NETWORK, localMs: 10 },
      calls: { ...CALLS, sizes: [10_000], count: 100, durationMs: 70_000, batch: 3 },
      handlers: { ...HANDLERS, slowListeners: 1 },
      downlinks: [4_300, 30_000],
    },
  },
  'sampled-dns': {
    reason: 'DNS that answers with a sample ends "partitionTtlMs" during a partition.',
    plan: {
      ...CACHE_BASE,
      cluster: { ...CLUSTER, listeners: 5, isDnsSampled: true },
      calls: { ...CACHE_BASE.calls, durationMs: 150_000 },
      partition: { atMs: 1_000, forMs: 150_000 },
      cache: { ...CACHE, options: { ttlMs: 600_000, partitionTtlMs: 2_000 }, listsOrm: false, rows: 20 },
    },
  },
  'killed-writer': {
    reason: 'A writer that is killed before it invalidates leaves its row stale until the TTL.',
    plan: {
      ...CACHE_BASE,
      cluster: { ...CLUSTER, listeners: 3, isOneService: true },
      calls: { ...CACHE_BASE.calls, durationMs: 120_000 },
      cache: { ...CACHE, listsOrm: false, invalidateMs: 5, killsWriterAtMs: 10_000 },
    },
  },
  'failed-recheck': {
    reason: 'A recheck ignores "staleMs" while the database is down.',
    plan: {
      ...CACHE_BASE,
      calls: { ...CACHE_BASE.calls, durationMs: 20_000 },
      cache: {
        ...CACHE,
        options: { staleMs: 300_000, commitLagMs: 16_000 },
        rows: 2,
        outage: { atMs: 8_000, forMs: 20_000 },
        failsWrites: true,
      },
    },
  },
  'hidden-mistake': {
    reason: '"verify" misses a stale list that other writes invalidate.',
    plan: { ...CACHE_BASE, cache: { ...CACHE, options: { verify: 1 }, hasMistake: true } },
  },
  'brief-shortage': {
    reason: 'A few seconds with almost no CPU on half of the replicas make any kind of message worse.',
    plan: {
      cluster: {
        ...CLUSTER,
        emitters: 8,
        listeners: 1,
        isOneService: true,
        zones: 2,
        strategy: 'prefer-remote',
        idleMs: 3_500,
      },
      network: { ...NETWORK, localMs: 1.5, apartMs: 90 },
      calls: {
        ...CALLS,
        kinds: ['cache', 'group', 'plain', 'plain', 'request'],
        sizes: [78],
        patterns: 7,
        count: 361,
        durationMs: 40_100,
      },
      handlers: HANDLERS,
      cache: { ...CACHE, options: { staleMs: 20_000, distribute: true }, listsOrm: false, rows: 12, loadMs: 8.9 },
      shortage: { atMs: 3_700, forMs: 6_400, instances: 'every-other', usualQuotaMs: 31, quotaMs: 0.3 },
    },
  },
  'long-turns': {
    reason: 'Writers hold back an awaited invalidation from a replica with long turns.',
    plan: {
      ...CACHE_BASE,
      cluster: { ...CLUSTER, emitters: 3, listeners: 1 },
      calls: { ...CACHE_BASE.calls, count: 1, durationMs: 500 },
      cache: { ...CACHE, listsOrm: false },
      longTurns: { atMs: 1_000, forMs: 12_000, turnMs: 500, writes: 600 },
    },
  },
  'killed-emitter': {
    reason: 'A starved emitter is killed before it has told a new listener of its events.',
    plan: {
      ...BASE,
      cluster: { ...CLUSTER, emitters: 2, isOneService: true },
      calls: { ...CALLS, sizes: [30], count: 900, durationMs: 90_000 },
      shortage: {
        atMs: 2_000,
        forMs: 90_000,
        instances: 'emitters',
        usualQuotaMs: 50,
        quotaMs: 0.32,
        readsPerTurn: 1,
        addsAtMs: 10_000,
        newServiceMs: 20_000,
      },
    },
  },
};
