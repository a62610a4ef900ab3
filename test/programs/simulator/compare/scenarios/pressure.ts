import { SharedCpu, ThrottledCpu } from '../../nodes/cpu.js';
import type { Kind } from '../../nodes/workload.js';
import { Bottleneck } from './bottleneck.js';
import type { Geography } from './links.js';
import { PoissonArrivals } from './poisson-arrivals.js';
import { DEFAULTS, type LoadFigures, type Scenario } from './scenario.js';
import type { Trial } from './trial.js';

/** The phases of a run, in order. A row without a disturbance skips the third and fourth. */
const WARM_UP_MS = 15_000;
const CALM_MS = 4_000;
const DISTURBANCE_MS = 1_000;
const RECOVERY_MS = 10_000;
const SAMPLE_MS = 4_000;

/** Of the rate. The warm-up lets the nodes open their connections and settle on paths before any link is slow. */
const WARM_UP_SHARE = 0.1;
/** Of a bottleneck's capacity, during the disturbance. */
const OTHER_TRAFFIC_SHARE = 0.75;
/** The disturbance of a shared CPU: every process collects garbage once, within half a second. */
const COLLECTION_MS = 60;
const COLLECTIONS_WITHIN_MS = 500;

const LISTENERS = 3;
const INSTANCES_PER_ZONE = 6;
const DELIVERIES_PER_SECOND = 180;

/** What one delivery puts on a link with room to spare, without copies or relays. Each row's capacity follows from it. */
const WIRE_BYTES: Record<Kind, number> = { plain: 580, group: 670, request: 700, cache: 135 };

/** The listeners start first and so are in the first zone, and the emitters are in the second. */
function twoZones(apartMs: number): Geography {
  return { apartMs, zoneOf: host => (host < INSTANCES_PER_ZONE ? 0 : 1) };
}

/** The values that the words of a row's name can set. */
interface Pressure {
  readonly kind: Kind;
  readonly place?: 'sites' | 'uplink';
  readonly loadShare?: number;
  readonly bufferMs?: number;
  readonly cpu?: 'shared' | 'throttled';
}

export const KINDS: Record<string, Pressure> = {
  plain: { kind: 'plain' },
  group: { kind: 'group' },
  request: { kind: 'request' },
  cache: { kind: 'cache' },
};

export const LINK_DIMENSIONS: readonly Record<string, Partial<Pressure>>[] = [
  { sites: { place: 'sites' }, uplink: { place: 'uplink' } },
  { '40%': { loadShare: 0.4 }, '75%': { loadShare: 0.75 }, '120%': { loadShare: 1.2 } },
  { '20ms': { bufferMs: 20 }, '60ms': { bufferMs: 60 }, '150ms': { bufferMs: 150 } },
];

export const CPUS: Record<string, Partial<Pressure>> = {
  'shared-cpu': { cpu: 'shared' },
  throttled: { cpu: 'throttled' },
};

/** Every two words for kinds and links meet in some row, and so do every kind and CPU. A test checks that. */
const NAMES = [
  'plain sites 40% 60ms',
  'plain uplink 75% 20ms',
  'plain sites 120% 150ms',
  'group uplink 40% 150ms throttled',
  'group sites 75% 60ms',
  'group sites 120% 20ms',
  'request sites 40% 20ms',
  'request sites 75% 150ms',
  'request uplink 120% 60ms',
  'cache sites 40% 60ms shared-cpu',
  'cache sites 75% 150ms',
  'cache uplink 120% 20ms',
  'plain shared-cpu',
  'group shared-cpu',
  'request shared-cpu',
  'plain throttled',
  'request throttled',
  'cache throttled',
];

const WORDS: Record<string, Partial<Pressure>> = Object.assign({}, KINDS, ...LINK_DIMENSIONS, CPUS);

const CPU_MODELS: Record<NonNullable<Pressure['cpu']>, Scenario['createCpu']> = {
  shared: network => new SharedCpu(network),
  throttled: (network, random) => new ThrottledCpu(network, random),
};

/** Rows in which a link or the CPU is scarce, so that every needless datagram delays a useful one. */
export const PRESSURE: Scenario[] = NAMES.map(name => {
  const pressure: Pressure = Object.assign({}, ...name.split(' ').map(word => WORDS[word]));
  return { ...scenarioOf(pressure), name: `pressure ${name}` };
});

function scenarioOf(pressure: Pressure): Omit<Scenario, 'name'> {
  const { kind, place, cpu } = pressure;
  const isOnlyThrottled = cpu === 'throttled' && place === undefined;
  const emitters = place === 'uplink' || isOnlyThrottled ? 1 : INSTANCES_PER_ZONE;
  const copies = kind === 'plain' || kind === 'cache' ? LISTENERS : 1;
  const undisturbed = {
    ...DEFAULTS,
    kind,
    emitters,
    listeners: LISTENERS,
    bystanders: 2 * INSTANCES_PER_ZONE - LISTENERS - emitters,
    // What gathers during a pause has to exceed a first congestion window.
    bytes: isOnlyThrottled ? 4_000 : 500,
    intervalMs: (1_000 * copies) / DELIVERIES_PER_SECOND,
    geography: twoZones(place === 'sites' ? 10 : 1),
    createCpu: cpu && CPU_MODELS[cpu],
    load: (trial: Trial) => runPhases(trial, pressure, false),
  };
  if (!hasDisturbance(pressure)) return undisturbed;
  return { ...undisturbed, load: trial => runPhases(trial, pressure, true), undisturbedLoad: undisturbed.load };
}

/** An overloaded link has no calm state to return to, and throttled pods are disturbed all the time. */
function hasDisturbance({ loadShare, cpu }: Pressure): boolean {
  return loadShare === undefined ? cpu === 'shared' : loadShare < 1;
}

async function runPhases(trial: Trial, pressure: Pressure, isDisturbed: boolean): Promise<LoadFigures> {
  const { cluster, scenario, workload } = trial;
  const arrivals = new PoissonArrivals(trial);
  await arrivals.sendFor(WARM_UP_MS, scenario.intervalMs / WARM_UP_SHARE);

  const bottlenecks = addBottlenecks(trial, pressure);
  const meter = cluster.meterTraffic();
  const offeredBytes = (): number => bottlenecks[0]?.offeredBytes ?? meter().bytes;
  await arrivals.sendFor(CALM_MS);
  if (isDisturbed) void disturb(trial, bottlenecks);
  if (hasDisturbance(pressure)) await arrivals.sendFor(DISTURBANCE_MS + RECOVERY_MS);
  const offeredBefore = offeredBytes();
  await arrivals.sendFor(SAMPLE_MS);
  const figures = { delivered: workload.deliveries.count, offeredBytes: offeredBytes() - offeredBefore };
  await Promise.all(arrivals.calls);
  return figures;
}

/** The first one leads towards the listeners. */
function addBottlenecks({ links, emitter }: Trial, { kind, place, loadShare, bufferMs }: Pressure): Bottleneck[] {
  if (place === undefined) return [];
  const bytesPerSecond = (DELIVERIES_PER_SECOND * WIRE_BYTES[kind]) / loadShare!;
  const outbound = new Bottleneck(bytesPerSecond, bufferMs!);
  if (place === 'uplink') {
    links.bottleneckOf = from => (from === emitter.host ? outbound : undefined);
    return [outbound];
  }
  const inbound = new Bottleneck(bytesPerSecond, bufferMs!);
  links.bottleneckOf = (from, to) => {
    if (links.zoneOf(from) === links.zoneOf(to)) return undefined;
    return links.zoneOf(from) === links.zoneOf(emitter.host) ? outbound : inbound;
  };
  return [outbound, inbound];
}

async function disturb({ cluster, links }: Trial, bottlenecks: readonly Bottleneck[]): Promise<void> {
  for (const { host } of cluster.instances) {
    const collectsAt = cluster.now + COLLECTIONS_WITHIN_MS * links.random.unit();
    cluster.network.schedule(collectsAt, () => cluster.cpu?.charge(host, COLLECTION_MS));
  }
  for (const bottleneck of bottlenecks) bottleneck.availableShare = 1 - OTHER_TRAFFIC_SHARE;
  await cluster.sleep(DISTURBANCE_MS);
  for (const bottleneck of bottlenecks) bottleneck.availableShare = 1;
}
