import { inspect } from 'node:util';
import { teller } from '../program.js';
import { ACCEPTED_COSTS } from './accepted-costs.js';
import { examine, findingTable, type Outcome, type Side } from './findings.js';
import { drawPlan } from './generated/draw-plan.js';
import { RunError, Runner } from './runner.js';

export interface GenerateOptions {
  readonly numbers: readonly number[];
  readonly releases: readonly string[];
  /** A commit, or the working tree. */
  readonly candidate: string | undefined;
  readonly printsWarnings: boolean;
}

const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Prints each finding as soon as it is known. Returns whether no scenario was worse or failed. */
export async function compareGenerated(options: GenerateOptions): Promise<boolean> {
  const { numbers, releases, candidate } = options;
  const runners = [...releases, candidate].map(commit => new Runner(commit));
  const outcomes: Record<Outcome | 'failed', number[]> = {
    fine: [],
    accepted: [],
    unconfirmed: [],
    trade: [],
    worse: [],
    failed: [],
  };
  const tell = teller();
  try {
    for (const [index, number] of numbers.entries()) {
      tell(`scenario ${index + 1} of ${numbers.length}`);
      try {
        outcomes[await compareScenario(number, runners, options)].push(number);
      } catch (error) {
        if (!(error instanceof RunError)) throw error;
        print(`Scenario ${number}: failed\n${planText(number)}\n${error.message}\n${commandOf(number, options)}\n`);
        outcomes.failed.push(number);
      }
    }
  } finally {
    for (const runner of runners) runner.close();
  }
  const { fine, ...others } = outcomes;
  print(`${fine.length} of ${numbers.length} scenarios are fine.`);
  for (const [outcome, found] of Object.entries(others))
    if (found.length > 0) print(`  ${outcome}: ${found.join(', ')}`);
  return others.worse.length + others.failed.length === 0;
}

export function planText(number: number): string {
  return Object.entries(drawPlan(number))
    .filter(([, part]) => part !== undefined)
    .map(([name, part]) => `  ${name}: ${inspect(part, { breakLength: Infinity, compact: true })}`)
    .join('\n');
}

/** The last runner is the candidate's. */
async function compareScenario(number: number, runners: readonly Runner[], options: GenerateOptions): Promise<Outcome> {
  const firstSeed = 100 * number;
  const sides = runners.map((runner): Side => ({
    label: runner.label,
    runs: length =>
      runner.figures(
        number,
        Array.from({ length }, (_, i) => firstSeed + i),
      ),
  }));
  const cost = ACCEPTED_COSTS[number];
  const finding = await examine(sides.slice(0, -1), sides.at(-1)!, cost);
  if (finding.outcome === 'fine' && options.numbers.length > 1) return 'fine';

  print(`Scenario ${number}: ${finding.outcome}\n${planText(number)}\n${await findingTable(finding, sides)}`);
  if (cost !== undefined) print(`Accepted beside ${cost.releases.join(' and ')}: ${cost.reason}`);
  for (const runner of options.printsWarnings ? runners : []) {
    for (const warning of (await runner.run(number, firstSeed)).warnings) print(`${runner.label}: ${warning}`);
  }
  print(`${commandOf(number, options)}\n`);
  return finding.outcome;
}

function commandOf(number: number, { releases, candidate }: GenerateOptions): string {
  const builds = candidate === undefined ? releases : [...releases, '--candidate', candidate];
  return `To repeat it: npm run simulate -- compare --generate 1 --seed ${number} ${builds.join(' ')}`;
}
