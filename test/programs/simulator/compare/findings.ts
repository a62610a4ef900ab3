import { textTable } from '../../bench/text-table.js';
import { type Column, COLUMN_NAMES, COLUMNS, type Figures } from './figures.js';
import { averageOf, MAX_SEEDS, type Verdict, verdictOf } from './verdict.js';

/** One build in one generated scenario. */
export interface Side {
  readonly label: string;
  /** The figures of the first `seeds` seeds. */
  runs(seeds: number): Promise<Figures[]>;
}

/** The known cost of a deliberate change. */
export interface AcceptedCost {
  readonly reason: string;
  /** The releases that lack the change. */
  readonly releases: readonly string[];
  /** How many times the release's average each column may reach, with 1 added to both. A loss cannot be accepted. */
  readonly ratios: Figures;
}

/** How the candidate differs from one release. */
interface Difference {
  readonly release: string;
  readonly seeds: number;
  readonly confirmed: readonly Column[];
  readonly accepted: readonly Column[];
  readonly suspected: readonly Column[];
  readonly better: readonly Column[];
}

export type Outcome = 'fine' | 'accepted' | 'unconfirmed' | 'trade' | 'worse';

export interface Finding {
  readonly outcome: Outcome;
  readonly differences: readonly Difference[];
  /** The forbidden columns that are not zero on some seed of the candidate. */
  readonly violations: readonly Column[];
}

/** Tests the candidate against each release by itself, because the best of several runs is partly luck. */
export async function examine(
  releases: readonly Side[],
  candidate: Side,
  costs: readonly AcceptedCost[] = [],
): Promise<Finding> {
  const differences: Difference[] = [];
  for (const release of releases) {
    const applicable = costs.filter(cost => cost.releases.includes(release.label));
    differences.push(await differenceOf(release, candidate, applicable));
  }
  const violations = violationsOf(await candidate.runs(seedsOf(differences)));
  return { outcome: violations.length > 0 ? 'worse' : outcomeOf(differences), differences, violations };
}

function seedsOf(differences: readonly Difference[]): number {
  return Math.max(...differences.map(each => each.seeds));
}

function violationsOf(runs: readonly Figures[]): Column[] {
  return COLUMN_NAMES.filter(column => COLUMNS[column].isForbidden && runs.some(run => run[column]));
}

async function differenceOf(release: Side, candidate: Side, costs: readonly AcceptedCost[]): Promise<Difference> {
  const worse: Column[] = [];
  let suspected = COLUMN_NAMES;
  for (let seeds = 1; ; seeds++) {
    const [before = [], after = []] = await runsOf([release, candidate], seeds);
    const judged = (verdict: Verdict): Column[] =>
      COLUMN_NAMES.filter(column => !worse.includes(column) && verdictOf(before, after, column) === verdict);
    worse.push(...judged('confirmed'));
    const accepted = worse.filter(column => isAccepted(before, after, column, costs));
    const confirmed = worse.filter(column => !accepted.includes(column));
    const stillSuspected = judged('suspected');
    suspected = suspected.filter(column => stillSuspected.includes(column));
    // Once a scenario is known to be worse, only a loss is worth more seeds.
    const needsSeeds = confirmed.length === 0 ? suspected.length > 0 : suspected.some(isLoss);
    if (needsSeeds && seeds < MAX_SEEDS && violationsOf(after).length === 0) continue;
    const better = COLUMN_NAMES.filter(column => verdictOf(after, before, column) === 'confirmed');
    return { release: release.label, seeds, confirmed, accepted, suspected, better };
  }
}

function isAccepted(
  before: readonly Figures[],
  after: readonly Figures[],
  column: Column,
  costs: readonly AcceptedCost[],
): boolean {
  const ratios = costs.flatMap(cost => cost.ratios[column] ?? []);
  if (ratios.length === 0 || isLoss(column)) return false;
  const limit = ratios.reduce((product, ratio) => product * ratio, averageOf(before, column)! + 1);
  return averageOf(after, column)! + 1 <= limit;
}

/** Waits for all sides even if one fails, because a runner takes one scenario at a time. */
async function runsOf(sides: readonly Side[], seeds: number): Promise<Figures[][]> {
  const runs = sides.map(side => side.runs(seeds));
  await Promise.allSettled(runs);
  return Promise.all(runs);
}

function outcomeOf(differences: readonly Difference[]): Outcome {
  const worse = differences.filter(({ confirmed }) => confirmed.length > 0);
  if (worse.length > 0) return worse.length < differences.length && worse.every(isPaidFor) ? 'trade' : 'worse';
  if (differences.some(({ suspected }) => suspected.length > 0)) return 'unconfirmed';
  return differences.some(({ accepted }) => accepted.length > 0) ? 'accepted' : 'fine';
}

/** Only fewer losses make up for a loss. */
function isPaidFor({ confirmed, better }: Difference): boolean {
  return confirmed.some(isLoss) ? better.some(isLoss) : better.length > 0;
}

function isLoss(column: Column): boolean {
  return COLUMNS[column].countsEverySeed === true;
}

/** The averages of all sides over the same seeds, with a line for each column that is not zero everywhere. */
export async function findingTable({ differences, violations }: Finding, sides: readonly Side[]): Promise<string> {
  const seeds = seedsOf(differences);
  const runs = await runsOf(sides, seeds);
  const lines = COLUMN_NAMES.filter(column => runs.some(each => averageOf(each, column))).map(column => [
    COLUMNS[column].title,
    ...runs.map(each => averageOf(each, column)?.toLocaleString('en-US', { maximumSignificantDigits: 3 }) ?? '-'),
    violations.includes(column) ? 'FORBIDDEN' : differences.flatMap(each => remarkOn(each, column) ?? []).join(', '),
  ]);
  return textTable([seeds === 1 ? '1 seed' : `${seeds} seeds`, ...sides.map(side => side.label), ''], lines);
}

function remarkOn({ release, confirmed, accepted, suspected, better }: Difference, column: Column): string | undefined {
  if (confirmed.includes(column)) return `WORSE than ${release}`;
  if (accepted.includes(column)) return `worse than ${release} (accepted)`;
  if (suspected.includes(column)) return `perhaps worse than ${release}`;
  return better.includes(column) ? `better than ${release}` : undefined;
}
