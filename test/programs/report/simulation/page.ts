import { JITTER_SIGMA } from '../../simulator/jitter.js';
import type { MembershipResult } from '../../simulator/membership/result.js';
import { CLUSTER_DEFAULTS } from '../../simulator/options.js';
import { GREAT_CIRCLE_KM_PER_MS, LOCAL_LATENCY_MS, REGIONS } from '../../simulator/regions.js';
import type { SimulationResult } from '../../simulator/result.js';
import { RECEIVING_MICROSECONDS, SENDING_MICROSECONDS } from '../../simulator/world.js';
import { provenance, RESULTS, type SavedRuns } from '../saved-runs.js';
import { numberText, paragraphs, spreadTable } from '../text.js';
import type { SavedSimulation } from './runner.js';
import { BUSY_EVENTS, CRASHES, QUIET_EVENTS, type Run } from './runs.js';

const INTRODUCTION = `# Simulation

The simulator runs whole clusters of the real engine, with encryption and default options, on a
[model of a worldwide network](#network-model). All times are virtual, and the same code and seed give the same run.
A cell such as "12 (9 to 30)" gives the median and the range over the random seeds. Each seed picks other senders, so
latencies in milliseconds vary with the region that the sender is in.`;

const NETWORK_MODEL = `## Network model

- **Latency**: nodes are spread evenly over ${REGIONS.length} cloud regions worldwide. One-way latency is ${LOCAL_LATENCY_MS} ms within a region, plus
  1 ms per ${GREAT_CIRCLE_KM_PER_MS} km of great-circle distance between regions.
- **Jitter**: each datagram's latency varies log-normally by ${numberText(100 * JITTER_SIGMA)} %, which reorders datagrams.
- **Loss**: datagrams of all kinds are dropped independently, also while the cluster forms.
- **Hosts**: each node handles one datagram at a time, and takes ${RECEIVING_MICROSECONDS} µs to receive and ${SENDING_MICROSECONDS} µs to send one. Datagrams queue
  on an uplink of ${numberText(CLUSTER_DEFAULTS.uplinkMbits)} Mbit/s. Nest, handlers and garbage collection take no time.`;

const REPRODUCING = `## Running the simulations

In a checkout of the repository:

\`\`\`sh
npm run simulate -- --scenario detection --nodes 100 --loss 0.1  # one run; --help lists the scenarios
rm ${RESULTS}/simulation.jsonl
npm run report -- simulate                                       # all runs of this page, about ten minutes
\`\`\``;

type Result = SimulationResult | MembershipResult;

const SIZE = { Nodes: ({ nodes }: Result) => nodes };
const SIZE_AND_LOSS = { ...SIZE, Loss: ({ loss }: Result) => `${numberText(100 * loss)} %` };
const SEEDS = { Seeds: () => 1 };
const seconds = (ms: number | null | undefined) => (ms ?? NaN) / 1_000;

function eventsTable(results: readonly SimulationResult[]): string {
  return spreadTable(results, {
    labels: SIZE_AND_LOSS,
    figures: {
      'p50, ms': result => result.latencyMs.p50,
      'p50 / direct': result => result.stretch.p50,
      'p99, ms': result => result.latencyMs.p99,
      'p99 / direct': result => result.stretch.p99,
      'Slowest, ms': result => result.latencyMs.max,
      Copies: result => result.copiesPerNode,
      Bytes: result => result.bytesPerNodePerMessage,
    },
    totals: {
      Lost: ({ delivered, nodes, messages }) => Math.round((1 - delivered) * (nodes - 1) * messages),
      Duplicates: result => result.duplicatesToHandlers,
      ...SEEDS,
    },
  });
}

const busySender = (results: readonly SimulationResult[]) => [
  '## Events from a busy sender',
  `One node emits 20 events of 200 bytes a second. ${BUSY_EVENTS} events are measured, after as many that let the broadcast tree form.`,
  `- **Direct** is the same percentile for sending each event straight to each node, without loss or queueing. The ratio can
  be below 1, because the fastest of several paths with jitter beats a single path.
- **Copies** is how often a node receives each event, at least 1. Handlers see only the first copy.
- **Bytes** is the UDP payload that a node sends per event, including heartbeats and repairs.
- **Lost** counts the deliveries that did not happen, and **duplicates** those that reached a handler twice, over all seeds.`,
  eventsTable(results),
];

const quietSenders = (results: readonly SimulationResult[]) => [
  '## Occasional events',
  `A random node emits one event every 10 s, ${QUIET_EVENTS} in all. No tree forms, so each node receives more copies, and the bytes
include 10 s of idle traffic.`,
  eventsTable(results),
];

const memory = (results: readonly SimulationResult[]) => [
  '## Memory',
  `The heap and buffers of the simulation at the end of a run with a busy sender, divided by the number of nodes. This is the
engine alone, without Node.js and Nest. The figure includes a share of the compiled code and the simulator, which is
larger in a small cluster. Every node keeps the whole member table, so memory grows in large ones.`,
  spreadTable(results, {
    labels: SIZE,
    figures: { 'KiB per node': result => result.stateBytesPerNode! / 1_024 },
    totals: SEEDS,
  }),
];

const idleTraffic = (results: readonly MembershipResult[]) => [
  '## Idle traffic',
  `What a node sends when there are no events, measured for a minute, more than two minutes after the start. The mean
includes IP and UDP headers; the figure of the busiest node is UDP payload.`,
  spreadTable(results, {
    labels: SIZE,
    figures: {
      'Bytes/s, mean': ({ idle }) => idle!.bytesPerSecondWithHeaders,
      'Bytes/s, busiest node': ({ idle }) => idle!.bytesPerSecond.max,
      'Datagrams/s, mean': result => result.idlePacketsPerSecondPerNode,
      'Links, mean': ({ idle }) => idle!.links.mean,
      'Links, most': ({ idle }) => idle!.links.max,
    },
    totals: SEEDS,
  }),
];

const detection = (results: readonly MembershipResult[]) => [
  '## Failure detection',
  `${CRASHES} nodes crash, one at a time; in the smallest cluster each restarts before the next crashes. **Suspected** is the time
until no other node lists the crashed one as up, and **down** the time until the last has reported it down. The delay
between the two is deliberate: a process that stalls for a few seconds must not be reported down. **False downs** counts
reports about nodes that were running.`,
  spreadTable(results, {
    labels: SIZE_AND_LOSS,
    figures: {
      'Suspected p50, s': ({ detection }) => seconds(detection!.inDoubtMs.p50),
      'Down p50, s': ({ detectionMs }) => seconds(detectionMs!.p50),
      'Down, slowest, s': ({ detectionMs }) => seconds(detectionMs!.max),
    },
    totals: { 'False downs': result => result.falseDowns, ...SEEDS },
  }),
];

const joining = (results: readonly MembershipResult[]) => [
  '## Joining',
  `All nodes start at the same moment and know only the addresses of three of them. A node is **ready** when it has the
links to send and receive events. The cluster has **converged** when every node lists every other.`,
  spreadTable(results, {
    labels: SIZE,
    figures: {
      'Ready p50, s': ({ join }) => seconds(join!.readyMs.p50),
      'Ready, last node, s': ({ join }) => seconds(join!.readyMs.max),
      'Converged, s': result => seconds(result.convergenceMs),
    },
    totals: SEEDS,
  }),
];

export function simulationPage(saved: SavedRuns): string {
  const runs = saved.read<SavedSimulation>('simulation');
  const results = runs.map(({ result }) => result).toSorted((a, b) => a.nodes - b.nodes || a.loss - b.loss);

  function section<R extends Result>(
    scenario: Run['scenario'],
    body: (results: readonly R[]) => string[],
    isShown = (_result: Result) => true,
  ): string[] {
    const shown = results.filter(result => result.scenario === scenario && isShown(result));
    return shown.length === 0 ? [] : body(shown as R[]);
  }

  const failures = runs.flatMap(({ args, result }) =>
    'failures' in result ? result.failures.map(failure => `The run \`${args}\` failed: ${failure}.`) : [],
  );
  return paragraphs([
    INTRODUCTION,
    ...(runs.length === 0 ? [] : [provenance(runs, { hasProcessor: false })]),
    ...failures,
    ...section('growth', busySender),
    ...section('quiet', quietSenders),
    ...section('idle', idleTraffic),
    // Among ten nodes, the simulator's own memory outweighs theirs.
    ...section('growth', memory, ({ nodes, loss }) => nodes >= 100 && loss === 0),
    ...section('detection', detection),
    ...section('join', joining),
    NETWORK_MODEL,
    REPRODUCING,
  ]);
}
