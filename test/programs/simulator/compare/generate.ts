import { inspect } from 'node:util';
import { teller } from '../program.js';
import { ACCEPTED_COSTS } from './accepted-costs.js';
import { examine, findingTable, type Outcome, type Side } from './findings.js';
import type { PlannedScenario } from './planned-scenarios.js';
import { RunError, Runner } from './runner.js';

export interface GenerateOptions {
  readonly scenarios: readonly PlannedScenario[];
  readonly releases: readonly string[];
  /** A commit, or the working tree. */
  readonly candidate: string | undefined;
  readonly printsWarnings: boolean;
}

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Prints each finding as soon as it is known. Returns whether no scenario was worse or failed. */
export async function compareGenerated(options: GenerateOptions): Promise<boolean> {
  const { scenarios, releases, candidate } = options;
  const runners = [...releases, candidate].map(commit => new Runner(commit));
  const outcomes: Record<Outcome | 'failed', string[]> = {
    fine: [],
    accepted: [],
    unconfirmed: [],
    trade: [],
    worse: [],
    failed: [],
  };
  const tell = teller();
  try {
    for (const [index, scenario] of scenarios.entries()) {
      tell(`scenario ${index + 1} of ${scenarios.length}`);
      try {
        outcomes[await compareScenario(scenario, runners, options)].push(scenario.name);
      } catch (error) {
        if (!(error instanceof RunError)) throw error;
        print(
          `Scenario ${scenario.name}: failed\n${planText(scenario)}\n${error.message}\n${commandOf(scenario, options)}\n`,
        );
        outcomes.failed.push(scenario.name);
      }
    }
  } finally {
    for (const runner of runners) runner.close();
  }
  const { fine, ...others } = outcomes;
  print(`${fine.length} of ${scenarios.length} scenarios are fine.`);
  for (const [outcome, found] of Object.entries(others))
    if (found.length > 0) print(`  ${outcome}: ${found.join(', ')}`);
  return others.worse.length + others.failed.length === 0;
}

export function planText({ reason, plan }: PlannedScenario): string {
  return Object.entries({ reason, ...plan })
    .filter(([, part]) => part !== undefined)
    .map(([name, part]) => `  ${name}: ${inspect(part, { breakLength: Infinity, compact: true })}`)
    .join('\n');
}

/** The last runner is the candidate's. */
async function compareScenario(
  scenario: PlannedScenario,
  runners: readonly Runner[],
  options: GenerateOptions,
): Promise<Outcome> {
  const { plan, firstSeed } = scenario;
  const sides = runners.map((runner): Side => ({
    label: runner.label,
    runs: length =>
      runner.figures(
        plan,
        Array.from({ length }, (_, i) => firstSeed + i),
      ),
  }));
  const costs = ACCEPTED_COSTS.filter(cost => cost.appliesTo(plan));
  const finding = await examine(sides.slice(0, -1), sides.at(-1)!, costs);
  if (finding.outcome === 'fine' && options.scenarios.length > 1) return 'fine';

  print(`Scenario ${scenario.name}: ${finding.outcome}\n${planText(scenario)}\n${await findingTable(finding, sides)}`);
  for (const cost of costs) print(`Accepted beside ${cost.releases.join(' and ')}: ${cost.reason}`);
  for (const runner of options.printsWarnings ? runners : []) {
    for (const warning of (await runner.run(plan, firstSeed)).warnings) print(`${runner.label}: ${warning}`);
  }
  print(`${commandOf(scenario, options)}\n`);
  return finding.outcome;
}

function commandOf(scenario: PlannedScenario, { releases, candidate }: GenerateOptions): string {
  const builds = candidate === undefined ? releases : [...releases, '--candidate', candidate];
  return `To repeat it: npm run simulate -- compare ${scenario.selector} ${builds.join(' ')}`;
}
