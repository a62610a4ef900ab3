import { mean } from '../../../../support/processes/distribution.js';
import type { Kind } from '../../nodes/workload.js';
import { RELEASE } from '../releases.js';
import { Dice } from './dice.js';
import {
  type CachePlan,
  type CallsPlan,
  type ClusterPlan,
  type DeployPlan,
  type FailuresPlan,
  type HandlersPlan,
  hasHealthyNetwork,
  type LateJoinPlan,
  type LimitPlan,
  type LongTurnsPlan,
  type MixPlan,
  type NetworkPlan,
  type Period,
  type Plan,
  type ShortagePlan,
} from './plan.js';

/** These bound the CPU time of a run. A message counts as at least `MESSAGE_BYTES`. */
const MAX_DELIVERED_BYTES = 8_000_000;
const MESSAGE_BYTES = 4_000;
const MAX_INSTANCE_MS = 600_000;
const MAX_BACKLOG_MS = 40_000;
const MAX_SCRIPTS = 6;
/** A longer loop that awaits slow handlers would take hours. */
const MAX_CONFIRMED_LOOP = 20;
/** The calls go on for this long after a shortage of CPU. */
const RECOVERY_MS = 30_000;
/** Long enough for a starved emitter to find a new listener, and to be killed half a minute later. */
const NEW_SERVICE_SHORTAGE_MS = 90_000;
/** An instance with long turns reads about 64 datagrams a second, so it would need minutes for more. */
const MAX_BUSY_BYTES = 1_000_000;
const MAX_BUSY_INSTANCES = 16;
/** Seeds a second set of dice, whose rolls leave the base plan alone. It exceeds every scenario's number. */
const SECOND_SEED = 2_000_240_000;
/** Seeds the dice for the handlers' CPU time. */
const THIRD_SEED = 3_000_001_000;
/** Seeds the dice for the gap between a commit and its invalidation. */
const FOURTH_SEED = 4_000_001_000;
/** The reads go on for this long after a writer's kill, which is twice the time in which its row must expire. */
const AFTER_KILL_MS = 100_000;
/** The CPU time of one instance's handlers in all. It exceeds the promised 15 s, but not the timeout of a request. */
const MAX_COMPUTE_MS = 25_000;

/** The number decides the plan. Even numbers get a healthy network. */
export function drawPlan(number: number): Plan {
  const plan = withDisturbances(new Dice(SECOND_SEED + number).fork(), drawBasePlan(number));
  const busyPlan = withBusyHandlers(new Dice(THIRD_SEED + number).fork(), plan);
  return withLateInvalidations(new Dice(FOURTH_SEED + number).fork(), busyPlan);
}

/** Leaves a gap between each commit and its invalidation. Where nothing else kills instances, a writer may die in it. */
function withLateInvalidations(dice: Dice, plan: Plan): Plan {
  if (plan.cache?.commitMs !== 0 || !dice.chance(0.6)) return plan;
  const cache = { ...plan.cache, invalidateMs: dice.between(1, 50) };
  const isDisturbed = plan.deploy || plan.shortage || plan.longTurns || plan.handlers.computeMs;
  if (isDisturbed || !isSmall(plan) || !dice.chance(0.7)) return { ...plan, cache };
  const killsWriterAtMs = dice.between(5_000, 20_000);
  return { ...withSmallCalls(dice, plan, killsWriterAtMs + AFTER_KILL_MS), cache: { ...cache, killsWriterAtMs } };
}

function withDisturbances(dice: Dice, plan: Plan): Plan {
  const { shortage } = plan;
  if (shortage === undefined) return withLongTurns(plan, drawLongTurns(dice, plan));
  if (dice.chance(0.25)) return withNewService(dice, plan, shortage);
  return { ...plan, shortage: withMemberChanges(dice, shortage) };
}

function drawBasePlan(number: number): Plan {
  const dice = new Dice(number);
  const cluster = drawCluster(dice.fork());
  const calls = drawCalls(dice.fork(), cluster);
  const hasEvents = calls.kinds.includes('plain') || calls.kinds.includes('group');
  const drawn = {
    cluster,
    calls,
    network: drawNetwork(dice.fork()),
    handlers: drawHandlers(dice.fork(), cluster, calls),
    limit: dice.chance(0.35) ? drawLimit(dice.fork(), cluster, calls) : undefined,
    partition: dice.chance(calls.durationMs > 20_000 ? 0.6 : 0.08) ? drawPeriod(dice, calls) : undefined,
    cache: calls.kinds.includes('cache') ? drawCache(dice.fork(), calls) : undefined,
    deploy: dice.chance(calls.kinds.includes('group') ? 0.5 : 0.2) ? drawDeploy(dice.fork(), calls) : undefined,
    mix: dice.chance(0.2) ? drawMix(dice.fork()) : undefined,
    lateJoin: dice.chance(0.15) ? drawLateJoin(dice.fork(), calls) : undefined,
    failures: hasEvents && dice.chance(0.3) ? drawFailures(dice.fork(), calls) : undefined,
  };
  const plan = number % 2 === 0 ? withHealthyNetwork(drawn) : drawn;
  const isCalm = !plan.limit && !plan.partition && !plan.cache;
  if (isCalm && calls.kinds.includes('group') && dice.chance(0.6)) return withOpenJobs(dice.fork(), plan);
  if (!dice.chance(0.25)) return plan;
  if (dice.chance(0.4)) return withEveryReplicaEmitting(dice, withSmallCalls(dice, plan, 15_000));
  return withShortage(dice, dice.chance(0.6) ? withEveryReplicaEmitting(dice, plan) : plan);
}

/** The replicas behind a load balancer. */
function withEveryReplicaEmitting(dice: Dice, plan: Plan): Plan {
  return { ...plan, cluster: { ...plan.cluster, emitters: dice.count(4, 32), listeners: 1, isOneService: true } };
}

/** A few calls a second, which quick handlers take at once unless something is wrong. */
function withSmallCalls(dice: Dice, plan: Plan, durationMs: number): Plan {
  const count = Math.round((dice.between(2, 12) * durationMs) / 1_000);
  return {
    ...plan,
    calls: { ...plan.calls, sizes: [dice.between(20, 200)], count, durationMs, batch: 1, style: 'burst' },
    handlers: { slowListeners: 0, slowMs: 0, jobMs: 0, requestMs: 0 },
    limit: undefined,
    failures: undefined,
  };
}

function withShortage(dice: Dice, plan: Plan): Plan {
  const period = { atMs: dice.between(1_000, 10_000), forMs: dice.between(5_000, 60_000) };
  return {
    ...withSmallCalls(dice, plan, period.atMs + period.forMs + RECOVERY_MS),
    shortage: {
      ...period,
      instances: dice.pick(['one', 'every-other', 'all', 'all']),
      usualQuotaMs: dice.between(10, 50),
      quotaMs: dice.between(0.3, 2),
    },
  };
}

function withMemberChanges(dice: Dice, shortage: ShortagePlan): ShortagePlan {
  const drawTime = (): number => shortage.atMs + dice.below(shortage.forMs);
  return {
    ...shortage,
    ...(dice.chance(0.3) && { addsAtMs: drawTime() }),
    ...(dice.chance(0.3) && { killsAtMs: drawTime() }),
  };
}

/** Independent draws would rarely kill an emitter that is far behind with its input while a listener is new. */
function withNewService(dice: Dice, plan: Plan, { atMs, usualQuotaMs }: ShortagePlan): Plan {
  const durationMs = atMs + NEW_SERVICE_SHORTAGE_MS;
  const count = Math.round((dice.between(8, 12) * durationMs) / 1_000);
  return {
    cluster: { ...plan.cluster, emitters: 2, listeners: 2, bystanders: 0, isOneService: true },
    network: plan.network,
    calls: { ...plan.calls, kinds: ['plain'], count, durationMs, confirms: false },
    handlers: plan.handlers,
    shortage: {
      atMs,
      forMs: NEW_SERVICE_SHORTAGE_MS,
      instances: 'emitters',
      usualQuotaMs,
      quotaMs: dice.between(0.28, 0.34),
      readsPerTurn: 1,
      addsAtMs: atMs + dice.between(6_000, 12_000),
      newServiceMs: dice.between(18_000, 25_000),
    },
  };
}

/** Where reads are checked, the cluster is small. In a larger one, other datagrams fill each turn in every build. */
function withLongTurns(plan: Plan, longTurns: LongTurnsPlan | undefined): Plan {
  if (!longTurns || !plan.cache || !hasHealthyNetwork(plan)) return { ...plan, longTurns };
  return {
    ...plan,
    cluster: { ...plan.cluster, emitters: 3, listeners: 1, bystanders: 0 },
    handlers: { ...plan.handlers, slowListeners: 0, slowMs: 0 },
    longTurns,
  };
}

function drawLongTurns(dice: Dice, plan: Plan): LongTurnsPlan | undefined {
  if (!isSmall(plan)) return undefined;
  if (!dice.chance(plan.cache && hasHealthyNetwork(plan) ? 0.7 : 0.1)) return undefined;
  const forMs = dice.between(10_000, 20_000);
  const atMs = dice.between(500, 2_000);
  const turnMs = dice.between(200, 1_000);
  // A turn reads 32 datagrams. With more writes than that, every build falls behind.
  const writesPerTurn = dice.between(18, 25);
  return { atMs, forMs, turnMs, writes: Math.round((writesPerTurn * forMs) / turnMs) };
}

function withBusyHandlers(dice: Dice, plan: Plan): Plan {
  const { calls, handlers, shortage, longTurns } = plan;
  const handledKinds = calls.kinds.filter(kind => kind !== 'cache');
  if (shortage || longTurns || handledKinds.length === 0 || !isSmall(plan) || !dice.chance(0.25)) return plan;
  const handledCalls = (calls.count * handledKinds.length) / calls.kinds.length;
  const computeMs = Math.min(dice.between(50, 500), Math.floor(MAX_COMPUTE_MS / handledCalls));
  return { ...plan, handlers: { ...handlers, computeMs } };
}

/** Whether a run stays cheap although an instance reads its socket rarely. */
function isSmall({ cluster, calls }: Plan): boolean {
  const instances = cluster.emitters + cluster.listeners + cluster.bystanders;
  return instances <= MAX_BUSY_INSTANCES && calls.count * mean(calls.sizes) <= MAX_BUSY_BYTES;
}

function withHealthyNetwork(plan: Plan): Plan {
  return {
    ...plan,
    network: { ...plan.network, isJitterQueued: true, reordering: 0, loss: 0 },
    limit: undefined,
    partition: undefined,
    lateJoin: plan.lateJoin && { ...plan.lateJoin, cause: 'dns' },
  };
}

/** Independent draws would rarely let a deploy meet a backlog of jobs that outlasts the time until the kill. */
function withOpenJobs(dice: Dice, plan: Plan): Plan {
  const jobMs = dice.between(500, 5_000);
  const atOnce = dice.count(1, 4);
  const hasKeys = dice.chance(0.75);
  const durationMs = dice.between(500, 3_000);
  const count = Math.ceil((atOnce * dice.between(10_000, MAX_BACKLOG_MS)) / jobMs);
  return {
    ...plan,
    cluster: { ...plan.cluster, emitters: dice.count(1, 2), listeners: dice.count(1, 4) },
    calls: {
      ...plan.calls,
      kinds: ['group'],
      sizes: [200],
      count,
      durationMs,
      style: 'burst',
      keys: hasKeys ? atOnce : 0,
    },
    handlers: { slowListeners: 0, slowMs: 0, requestMs: 0, jobMs, concurrency: hasKeys ? undefined : atOnce },
    deploy: {
      ...drawDeploy(dice, plan.calls),
      atMs: durationMs,
      ...(dice.chance(0.5) && { deadLettersAt: ['emitter'] }),
    },
  };
}

function drawCluster(dice: Dice): ClusterPlan {
  // Large clusters are rare, because they cost the most.
  const isLarge = dice.chance(0.1);
  return {
    emitters: dice.count(1, 5),
    listeners: isLarge ? dice.count(12, dice.chance(0.25) ? 70 : 24) : dice.count(1, 11),
    bystanders: dice.chance(0.3) ? dice.count(1, 8) : 0,
    isOneService: dice.chance(0.35),
    zones: dice.count(1, 4),
    strategy: dice.chance(0.6) ? 'nearest' : dice.pick(['uniform', 'hub-and-spoke', 'prefer-local', 'prefer-remote']),
    isDnsSampled: dice.chance(0.3),
    idleMs: !isLarge && dice.chance(0.1) ? dice.between(20_000, 120_000) : dice.between(3_000, 10_000),
  };
}

function drawNetwork(dice: Dice): NetworkPlan {
  return {
    localMs: dice.between(0.2, 3),
    apartMs: dice.between(1, 100),
    jitterMs: dice.chance(0.7) ? dice.between(0.5, 10) : 0,
    isJitterQueued: dice.chance(0.3),
    reordering: dice.chance(0.4) ? dice.between(0.005, 0.2) : 0,
    reorderingMs: dice.between(1, 20),
    loss: dice.chance(0.6) ? (1 + dice.below(150)) / 1_000 : 0,
  };
}

function drawCalls(dice: Dice, cluster: ClusterPlan): CallsPlan {
  const kinds = dice.sample<Kind>(['plain', 'plain', 'group', 'cache', 'request'], dice.count(1, 5)).toSorted();
  const largest = dice.chance(0.25)
    ? dice.between(50, 5_000)
    : dice.between(5_000, dice.chance(0.3) ? 500_000 : 100_000);
  const smaller = Array.from({ length: dice.below(7) }, () => dice.between(20, largest));
  const sizes = [...smaller, largest].toSorted((a, b) => a - b);
  const style = dice.chance(0.08) ? 'script' : dice.pick(['burst', 'burst', 'loop'] as const);
  const instances = cluster.emitters + cluster.listeners + cluster.bystanders;
  // A script gossips its events to every instance.
  const callBytes = bytesPerCall(cluster, { kinds, sizes }, MESSAGE_BYTES) * (style === 'script' ? instances : 1);
  const affordable = Math.ceil(MAX_DELIVERED_BYTES / callBytes);
  const count = Math.min(affordable, dice.chance(0.25) ? dice.count(15, 200) : dice.count(200, 1_000));
  const longestMs = MAX_INSTANCE_MS / instances;
  const isLong = dice.chance(kinds.includes('cache') ? 0.5 : 0.1);
  const batch = dice.count(1, dice.chance(0.2) ? count : 4);
  return {
    kinds,
    sizes,
    patterns: dice.chance(0.2) ? 'ids' : dice.count(1, 8),
    count,
    durationMs: isLong ? dice.between(longestMs / 4, longestMs) : dice.between(2_000, 12_000),
    batch: style === 'script' ? Math.max(batch, Math.ceil(count / MAX_SCRIPTS)) : batch,
    style,
    keys: kinds.includes('group') && dice.chance(0.5) ? dice.count(1, 20) : 0,
    confirms: (style !== 'loop' || batch <= MAX_CONFIRMED_LOOP) && dice.chance(0.2),
  };
}

/** The mean of what a call delivers to all its recipients. */
function bytesPerCall(
  cluster: ClusterPlan,
  { kinds, sizes }: Pick<CallsPlan, 'kinds' | 'sizes'>,
  minBytes: number,
): number {
  const others = cluster.listeners + cluster.emitters - 1;
  const bytes = mean(sizes.map(size => Math.max(size, minBytes)));
  const plain = bytes * (cluster.isOneService ? others : cluster.listeners);
  const byKind = { plain, cache: minBytes * others, group: bytes + minBytes, request: bytes + minBytes };
  return mean(kinds.map(kind => byKind[kind]));
}

function drawHandlers(dice: Dice, { listeners }: ClusterPlan, { kinds, count, keys }: CallsPlan): HandlersPlan {
  const concurrency = dice.chance(0.4) ? dice.count(1, 16) : undefined;
  const longestMs = (atOnce: number): number => Math.ceil((MAX_BACKLOG_MS * atOnce * kinds.length) / count);
  const jobsAtOnce = Math.min(keys || Infinity, listeners * (concurrency ?? Infinity));
  const slowListeners = kinds.includes('plain') && dice.chance(0.3) ? dice.count(1, listeners) : 0;
  return {
    slowListeners,
    slowMs: slowListeners > 0 ? Math.min(dice.between(5, 2_000), longestMs(concurrency ?? Infinity)) : 0,
    jobMs: kinds.includes('group') && dice.chance(0.7) ? Math.min(dice.between(100, 5_000), longestMs(jobsAtOnce)) : 0,
    requestMs: kinds.includes('request') && dice.chance(0.3) ? dice.between(1, 50) : 0,
    concurrency,
  };
}

function drawLimit(dice: Dice, cluster: ClusterPlan, calls: CallsPlan): LimitPlan {
  const place = dice.pick(['uplink', 'shared'] as const);
  const links = place === 'uplink' ? cluster.emitters : 1;
  const offered = (1_000 * calls.count * bytesPerCall(cluster, calls, 200)) / calls.durationMs / links;
  const bytesPerSecond = Math.max(30_000, Math.round(offered / dice.between(0.2, 2)));
  return {
    place,
    type: dice.pick(['queue', 'queue', 'policer']),
    bytesPerSecond,
    bufferBytes: dice.between(4_000, Math.min(256_000, bytesPerSecond / 2)),
  };
}

function drawPeriod(dice: Dice, { durationMs }: CallsPlan): Period {
  return { atMs: dice.below(durationMs / 3), forMs: dice.between(durationMs / 5, durationMs) };
}

function drawCache(dice: Dice, calls: CallsPlan): CachePlan {
  const options = {
    ...(dice.chance(0.3) && { ttlMs: dice.between(2_000, 60_000) }),
    ...(dice.chance(0.4) && { staleMs: dice.between(1_000, 300_000) }),
    ...(dice.chance(0.5) && { partitionTtlMs: dice.between(1_000, 20_000) }),
    ...(dice.chance(0.2) && { commitLagMs: dice.between(500, 16_000) }),
    ...(dice.chance(0.3) && { verify: dice.between(0.01, 1) }),
    ...(dice.chance(0.35) && { distribute: true }),
  };
  const listsOrm = dice.chance(0.3);
  return {
    options,
    listsOrm,
    rows: dice.count(2, 30),
    loadMs: dice.between(1, 50),
    commitMs: (listsOrm || 'commitLagMs' in options) && dice.chance(0.5) ? dice.between(10, 2_000) : 0,
    readsAfterWrite: dice.chance(0.4) ? dice.count(1, 50) : 0,
    hasMistake: 'verify' in options && dice.chance(0.5),
    outage: dice.chance(0.25) ? drawPeriod(dice, calls) : undefined,
    failsWrites: dice.chance(0.5),
  };
}

function drawMix(dice: Dice): MixPlan {
  // This roll is unused. Without it, the numbers in .ci/found would give other plans.
  dice.unit();
  return { release: RELEASE, instances: dice.pick(['emitter', 'listener', 'every-other']) };
}

function drawLateJoin(dice: Dice, { durationMs }: CallsPlan): LateJoinPlan {
  return { atMs: dice.below(durationMs / 3), forMs: dice.between(1_000, 60_000), cause: dice.pick(['dns', 'network']) };
}

function drawFailures(dice: Dice, { kinds }: CallsPlan): FailuresPlan {
  const hasRetries = kinds.includes('group') && dice.chance(0.8);
  return { share: dice.between(0.02, 0.4), attempts: hasRetries ? dice.count(2, 5) : 1 };
}

function drawDeploy(dice: Dice, { durationMs }: CallsPlan): DeployPlan {
  const roles = ['emitter', 'listener'] as const;
  return {
    atMs: dice.below(durationMs),
    order: dice.sample(roles, 1 + dice.below(2)),
    gapMs: dice.between(20, 3_000),
    surges: dice.chance(0.5),
    killAfterMs: dice.chance(0.1) ? 0 : dice.between(3_000, 40_000),
    lateWorkMs: dice.chance(0.3) ? dice.between(2_000, 25_000) : 0,
    deadLettersAt: roles.filter(() => dice.chance(0.5)),
  };
}
