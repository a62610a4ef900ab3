import { JITTER_SIGMA } from '../../simulator/jitter.js';
import { CLUSTER_DEFAULTS } from '../../simulator/options.js';
import { GREAT_CIRCLE_KM_PER_MS, LOCAL_LATENCY_MS, REGIONS } from '../../simulator/regions.js';
import type { SimulationResult } from '../../simulator/result.js';
import type { KindFigures, ScaleResult, SystemResult } from '../../simulator/system/result.js';
import {
  CRASHES,
  INVALIDATIONS,
  MESSAGES,
  NODES_PER_REPLICA,
  PATTERNS,
  REPLICAS,
  SMALL_SERVICES,
} from '../../simulator/system/system.js';
import { RECEIVING_MICROSECONDS, SENDING_MICROSECONDS } from '../../simulator/world.js';
import { provenance, type SavedRuns } from '../saved-runs.js';
import { numberText, paragraphs, spreadTable } from '../text.js';
import type { SavedSimulation } from './runner.js';
import { BUSY_EVENTS, MAX_AT_ONCE, SCALE_ZONES, WAVE } from './runs.js';

const INTRODUCTION = `# Simulation

The simulator runs whole nodes, each with its Nest client, server and cache, on a
[model of a worldwide network](#network-model). Most runs have services of up to ${REPLICAS} replicas with ${PATTERNS} patterns each, and use
encryption and default limits. [Gossip alone](../internals/figures.md#bare-engines) is simulated at larger sizes.

All times are virtual, and bytes are UDP payload. A cell such as "12 (9 to 30)" gives the median and the range over the
random seeds.`;

const NETWORK_MODEL = `## Network model

- **Latency**: nodes are spread evenly over ${REGIONS.length} cloud regions worldwide. One-way latency is ${LOCAL_LATENCY_MS} ms within a region, plus
  1 ms per ${GREAT_CIRCLE_KM_PER_MS} km of great-circle distance between regions.
- **Jitter**: each datagram's latency varies log-normally by ${numberText(100 * JITTER_SIGMA)} %, which reorders datagrams.
- **Loss**: datagrams of all kinds are dropped independently, also while the cluster forms.
- **Hosts**: each node handles one datagram at a time, and takes ${RECEIVING_MICROSECONDS} µs to receive and ${SENDING_MICROSECONDS} µs to send one. Datagrams queue
  on an uplink of ${numberText(CLUSTER_DEFAULTS.uplinkMbits)} Mbit/s. Nest, handlers and garbage collection take no time.`;

type Result = SimulationResult | SystemResult | ScaleResult;

const SIZE_AND_LOSS = {
  Nodes: ({ nodes }: Result) => nodes,
  Loss: ({ loss }: Result) => `${numberText(100 * loss)} %`,
};
const SEEDS = { Seeds: () => 1 };

const KIND_TITLES = { plain: 'Event', group: 'Group event', request: 'Request', cache: 'Invalidation' };
const LABELS = { Message: ({ kind }: KindFigures) => KIND_TITLES[kind], ...SIZE_AND_LOSS };
const LATENCY = { 'p50, ms': (row: KindFigures) => row.p50Ms, 'p99, ms': (row: KindFigures) => row.p99Ms };
const LOSSES = {
  Delivered: (row: KindFigures) => row.delivered,
  Lost: (row: KindFigures) => row.lost,
  Silently: (row: KindFigures) => row.lostSilently,
};

function byKind<Row extends KindFigures>(
  results: readonly SystemResult[],
  rowsOf: (result: SystemResult) => readonly Row[],
): (SystemResult & Row)[] {
  const rows = results.flatMap(result => rowsOf(result).map(row => ({ ...result, ...row })));
  return Object.keys(KIND_TITLES).flatMap(kind => rows.filter(row => row.kind === kind));
}

const messages = (results: readonly SystemResult[]) => [
  '## Messages',
  `The replicas of one service take turns to send ${MESSAGES} messages of each kind, 20 a second. An event of 200 bytes goes to all
replicas of another service, a group event or a request to one of them, and an invalidation to every node. There is no
warm-up, so the figures include the handshakes between nodes that have not talked before.`,
  `A group event or a request prefers a replica in its sender's region. Its median is below a millisecond if most senders have
one there, and is the delay between regions otherwise.`,
  `- **Latency** runs until the handler starts, the reply arrives or the cache drops the entry.
- **kB** is what the whole cluster sends for one message, beyond its idle traffic.
- **Lost** counts the deliveries that did not happen, over all seeds. They are lost **silently** if there was no error, no
  count at the emitter and no \`missed\`.`,
  spreadTable(
    byKind(results, result => result.messages),
    {
      labels: LABELS,
      figures: { ...LATENCY, kB: row => row.bytesPerMessage / 1_000 },
      totals: { ...LOSSES, ...SEEDS },
    },
  ),
];

const deploy = (results: readonly SystemResult[]) => [
  '## Rolling deploy',
  `All kinds of message flow at once, with two invalidations a second, while the listening service is deployed. Each replica
closes when its successor is ready. An event is due at every replica that was ready at the emit and ran for two more seconds.`,
  spreadTable(
    byKind(results, result => result.deploy),
    { labels: LABELS, figures: LATENCY, totals: { ...LOSSES, ...SEEDS } },
  ),
];

const cost = (results: readonly SystemResult[]) => [
  '## Idle traffic and memory',
  `What one node sends and holds when there are no messages, measured for 30 s, a minute after the start. Memory is heap and
buffers, without Node.js and Nest. It includes a share of the compiled code, which is larger in a small cluster.`,
  spreadTable(results, {
    labels: SIZE_AND_LOSS,
    figures: {
      'Bytes/s': ({ idle }) => idle.bytesPerSecond,
      'Datagrams/s': ({ idle }) => idle.datagramsPerSecond,
      'Memory, KiB': ({ idle }) => idle.memoryBytes / 1_024,
    },
    totals: SEEDS,
  }),
];

const joining = (results: readonly SystemResult[]) => [
  '## Joining',
  `All nodes start at the same moment and know only the addresses of three of them. A node is **ready** when it has the
links to send and receive events. The cluster has **converged** when every node lists every other. **Replacement** is what
the whole cluster sends, beyond its idle traffic, when one instance later joins and another leaves.`,
  spreadTable(results, {
    labels: SIZE_AND_LOSS,
    figures: {
      'Ready p50, s': ({ join }) => join.readyMs.p50 / 1_000,
      'Ready, last node, s': ({ join }) => join.readyMs.max / 1_000,
      'Converged, s': ({ join }) => join.convergedMs / 1_000,
      'Replacement, kB': result => result.replacementBytes / 1_000,
    },
    totals: SEEDS,
  }),
];

const detection = (results: readonly SystemResult[]) => [
  '## Failure detection',
  `${CRASHES} nodes crash, one at a time. **Down** is the time until the last node has reported the crash. Part of it is deliberate: a
process that stalls for a few seconds must not be reported down. **False downs** counts reports about running nodes.`,
  spreadTable(results, {
    labels: SIZE_AND_LOSS,
    figures: {
      'Down p50, s': ({ downMs }) => downMs.p50 / 1_000,
      'Down, slowest, s': ({ downMs }) => downMs.max / 1_000,
    },
    totals: { 'False downs': result => result.falseDowns, ...SEEDS },
  }),
];

const scale = (results: readonly ScaleResult[]) => [
  `One node in ${NODES_PER_REPLICA} is a replica of one large service. The others form ${SMALL_SERVICES} services, and all are spread over ${SCALE_ZONES} regions. One
instance invalidates ${INVALIDATIONS} keys in every node's cache, and then sends the large service a first event and ${MESSAGES} more, 20 a second.
A second after its last event, it is replaced by a new instance.`,
  `Up to ${numberText(MAX_AT_ONCE)} nodes start at once. A larger cluster starts ${WAVE} nodes every two seconds. Measuring begins a minute after all
have joined.`,
  `The figures are bytes for each node: what the whole cluster sends, divided by its size. All but **Idle** are for one message
or replacement, beyond the idle traffic. The first event includes the emitter's handshakes with all replicas.`,
  spreadTable(results, {
    labels: { Nodes: SIZE_AND_LOSS.Nodes, Replicas: result => result.replicas },
    figures: {
      'Idle, each second': ({ idle }) => idle.bytesPerSecond,
      Invalidation: ({ invalidation }) => invalidation.bytesPerNode,
      'First event': ({ firstEvent }) => firstEvent.bytesPerNode,
      Event: ({ event }) => event.bytesPerNode,
      Replacement: result => result.replacementBytesPerNode,
    },
    totals: { Lost: ({ invalidation, firstEvent, event }) => invalidation.lost + firstEvent.lost + event.lost },
  }),
  spreadTable(results, {
    labels: { Nodes: SIZE_AND_LOSS.Nodes },
    figures: {
      'First event p99, ms': ({ firstEvent }) => firstEvent.p99Ms,
      'Event p99, ms': ({ event }) => event.p99Ms,
      'Memory for each node, KiB': ({ idle }) => idle.memoryBytes / 1_024,
    },
  }),
];

const engines = (results: readonly SimulationResult[]) => [
  `An engine has membership, encryption and gossip, but no patterns, direct events, groups or cache. These rows therefore
describe an event that every node handles. One engine emits 20 events of 200 bytes a second. ${BUSY_EVENTS} events are measured, after as
many that let the broadcast tree form.`,
  `- **Direct** is the same percentile for sending each event straight to each node, without loss or queueing. The ratio can
  be below 1, because the fastest of several paths with jitter beats a single path.
- **Copies** is how often an engine receives each event, at least 1. **Duplicates** are the copies that reached a handler again.
- **Bytes** is what an engine sends per event, including heartbeats and repairs. **Memory** is per engine too.`,
  spreadTable(results, {
    labels: { Engines: SIZE_AND_LOSS.Nodes, Loss: SIZE_AND_LOSS.Loss },
    figures: {
      'p50, ms': result => result.latencyMs.p50,
      'p50 / direct': result => result.stretch.p50,
      'p99, ms': result => result.latencyMs.p99,
      'p99 / direct': result => result.stretch.p99,
      Copies: result => result.copiesPerNode,
      Bytes: result => result.bytesPerNodePerMessage,
      'Memory, KiB': result => result.stateBytesPerNode! / 1_024,
    },
    totals: {
      Lost: result => Math.round((1 - result.delivered) * (result.nodes - 1) * result.messages),
      Duplicates: result => result.duplicatesToHandlers,
      ...SEEDS,
    },
  }),
];

function sections<R extends Result>(
  saved: SavedRuns,
  scenario: R['scenario'],
  bodies: ((results: readonly R[]) => string[])[],
): string[] {
  const runs = saved.read<SavedSimulation>('simulation').filter(({ result }) => result.scenario === scenario);
  if (runs.length === 0) return ['There are no saved runs.'];
  const results = runs.map(({ result }) => result as R).toSorted((a, b) => a.nodes - b.nodes || a.loss - b.loss);
  const failures = runs.flatMap(({ args, result }) =>
    'failures' in result ? result.failures.map(failure => `The run \`${args}\` failed: ${failure}.`) : [],
  );
  return [provenance(runs, { hasProcessor: false }), ...failures, ...bodies.flatMap(body => body(results))];
}

export function simulationPage(saved: SavedRuns): string {
  return paragraphs([
    INTRODUCTION,
    ...sections<SystemResult>(saved, 'system', [messages, deploy, cost, joining, detection]),
    '## A large service',
    ...sections<ScaleResult>(saved, 'scale', [scale]),
    NETWORK_MODEL,
  ]);
}

export function enginesSection(saved: SavedRuns): string[] {
  return [
    '## Bare engines',
    'These runs use the [network model](../performance/simulation.md#network-model) of the simulation of whole nodes.',
    ...sections<SimulationResult>(saved, 'growth', [engines]),
  ];
}
