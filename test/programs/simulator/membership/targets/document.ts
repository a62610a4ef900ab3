import { targetTable, verdictTable } from '../../report/tables.js';
import type { Judgement } from '../../report/targets.js';
import { numberText } from '../../../../support/report/texts.js';
import { type MembershipOutcome, type TargetsSize } from './runs.js';
import { detectionTable, falseDownsTable, idleTable, oneWayTable, partitionTable, startTable } from './tables.js';

export interface MembershipReport {
  readonly size: TargetsSize;
  readonly outcomes: readonly MembershipOutcome[];
  readonly judgements: readonly Judgement[];
  /** On what it was made, without dates and paths. */
  readonly environment: string;
  /** Options of the runs whose results are of earlier code. */
  readonly earlier: readonly string[];
}

/** The report as Markdown. */
export function writeDocument(report: MembershipReport): string {
  const { outcomes, judgements } = report;
  const met = judgements.filter(({ isMet }) => isMet).length;
  const parts = [
    [
      'Targets',
      `${met} of ${judgements.length} are met.`,
      verdictTable(judgements),
      TARGETS_TEXT,
      targetTable(judgements),
    ],
    ['Detection', DETECTION_TEXT, detectionTable(outcomes)],
    ['False downs', FALSE_DOWNS_TEXT, falseDownsTable(outcomes)],
    ['One-way faults', ONE_WAY_TEXT, oneWayTable(outcomes)],
    ['Partitions', PARTITION_TEXT, partitionTable(outcomes)],
    ['Idle cost', IDLE_TEXT, idleTable(outcomes)],
    ['Mass start and rolling restart', START_TEXT, startTable(outcomes)],
  ] as const;
  return `${[head(report), ...parts.map(([title, ...texts]) => [`## ${title}`, ...texts].join('\n\n'))].join('\n\n')}\n`;
}

function head({ size, environment, earlier, outcomes }: MembershipReport): string {
  const most = Math.max(...size.detectionNodes);
  const quick = `
> **This is the small version** (\`--quick\`): at most ${numberText(most)} nodes in the detection scenario, and few seeds.
> It is a smoke test; the targets are for the full version.
`;
  return `# Membership

This page measures how quickly failures are detected and whether a live node is ever declared down. It runs whole clusters of
the real engine on the [simulator's network model](SIMULATION.md#network-model), so all times are virtual.
[Architecture](internals/architecture.md#failure-detection) describes the mechanism.

\`\`\`sh
npm run simulate:membership                                      # generate this page
npm run simulate -- --scenario detection --nodes 100 --loss 0.1  # a single run
\`\`\`
${size.isQuick ? quick : ''}
Measured on ${environment}${otherRuntimes(outcomes)}. Counts are summed across seeds; other figures show the worst seed.${earlierText(earlier, outcomes.length)}`;
}

/** How many results are not from Node.js, and what they are from. */
function otherRuntimes(outcomes: readonly MembershipOutcome[]): string {
  const runtimes = outcomes.flatMap(({ result }) => result?.runtime ?? []);
  return [...new Set(runtimes)]
    .map(runtime => `; ${runtimes.filter(each => each === runtime).length} of the runs on ${runtime}`)
    .join('');
}

/** Long runs are not made anew for every change of the code: then their age is told. */
function earlierText(earlier: readonly string[], total: number): string {
  if (earlier.length === 0) return '';
  if (earlier.length === total) return '\n\nAll runs were made with earlier versions of the code.';
  const runs = earlier.map(options => `- \`${options.replace(' --json', '')}\``).sort();
  return `

${numberText(earlier.length)} of the ${numberText(total)} runs were made with earlier versions of the code:

${runs.join('\n')}`;
}

const TARGETS_TEXT = `Each target is judged by its worst run. A _false down_ is a \`down\` event for a member that is running, is not
partitioned from the observer, and is reachable by at least a third of the cluster. "Other faults" are failures or rejoins that some
node did not report, lost or duplicate broadcasts, and member tables that disagree with the emitted events.

Each engine's invariants are asserted after every input. A violation aborts the run.`;

const DETECTION_TEXT = `Nodes crash one at a time. "Suspect" is the time until no survivor lists the node as up. "Down" is the time until
the last survivor has emitted \`down\`. The delay between them is deliberate: a node that stalls for 4 s is indistinguishable from a
crashed one and must not be declared down. In small clusters, each node restarts before the next one crashes.`;

const FALSE_DOWNS_TEXT = `No node crashes. "Paused" is the percentage of nodes that stall for 1 to 4 s about once a minute, without
sending, receiving or running timers. Loss applies to every path.`;

const ONE_WAY_TEXT = `Each fault runs in a separate cluster. "Reachable by" is the percentage of other nodes that can exchange datagrams
directly with an affected member, at its lowest during the run. A member reachable by a third or more must not be declared down.`;

const PARTITION_TEXT = `The cluster is partitioned and then healed. It has converged when every node lists every other as up. After that,
20 broadcasts from random nodes must reach all nodes.`;

const IDLE_TEXT = `UDP payload that a node sends without application traffic, at least two minutes after startup. The breakdown is per
node per second, measured with a null cipher that has the same overhead as the real one.`;

const START_TEXT = `In a mass start, all nodes start simultaneously with three seed nodes. In a rolling restart, nodes restart five at a
time on the same addresses while random nodes broadcast five times per second. A broadcast must reach every node that was ready
when it was sent and kept running for another 5 s.`;
