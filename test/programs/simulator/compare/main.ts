/** Compares whole nodes of two commits, or guards the saved figures: see `--help`. */
import { parseArgs } from 'node:util';
import { runProgram, UsageError } from '../../../support/processes/program.js';
import { teller } from '../program.js';
import { compareOnAllSeeds, compareRow, comparisonText, isWorse, type Row, type Source } from './comparison.js';
import { typicalOf, worstOf } from './figures.js';
import { compareGenerated, planText } from './generate.js';
import { KEPT_PLANS } from './kept-plans.js';
import { KNOWN_FAULTS } from './known-faults.js';
import { drawScenario, keptScenario, type PlannedScenario } from './planned-scenarios.js';
import { RELEASE } from './releases.js';
import { Runner } from './runner.js';
import { readSavedFigures, SAVED_FIGURES, saveFigures } from './saved-figures.js';
import { SCENARIOS } from './scenarios/index.js';

const HELP = `Runs a table of scenarios on whole nodes in virtual time, and exits with 1 if a row got worse.

  npm run simulate -- compare                the working tree against the saved figures, as in CI
  npm run simulate -- compare <commit>       the working tree against a commit
  npm run simulate -- compare <old> <new>    two commits

Options:
  --only <text>   only the rows whose name contains this text; can be repeated
  --list          print the names of the rows
  --update        save the worst figures of all seeds, for the working tree or one commit
  --seed <n>      the first seed (1)
  --seeds <n>     how many seeds a row gets if it looks worse on the first (3)
  --all-seeds     run every row on all those seeds, even if the first looks fine
  --warnings      print what the newer side logged on the first seed
  --help

Generated scenarios:
  npm run simulate -- compare --generate <n>                the working tree against the last release
  npm run simulate -- compare --generate <n> <commit>...    the working tree against each of these commits

  --kept                 run the kept scenarios, with or without --generate; --only selects among them
  --seed <n>             the number of the first scenario (1)
  --candidate <commit>   judge this commit instead of the working tree
  --list                 print the scenarios without running them
  --warnings             print what each side logged on the first seed of a finding

The last release, ${RELEASE}, can stand for a commit.
Builds and results are kept in dist/compare, so a repeated run takes no time.
`;

const OPTIONS = {
  only: { type: 'string', multiple: true },
  generate: { type: 'string' },
  kept: { type: 'boolean' },
  candidate: { type: 'string' },
  list: { type: 'boolean' },
  update: { type: 'boolean' },
  seed: { type: 'string', default: '1' },
  seeds: { type: 'string' },
  'all-seeds': { type: 'boolean' },
  warnings: { type: 'boolean' },
  help: { type: 'boolean' },
} as const;

function selectNames(names: string[], texts = ['']): string[] {
  const unknown = texts.find(text => !names.some(name => name.includes(text)));
  if (unknown !== undefined) throw new UsageError(`No scenario has "${unknown}" in its name. --list prints the names.`);
  return names.filter(name => texts.some(text => name.includes(text)));
}

function positive(option: string, text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new UsageError(`--${option} takes a whole number from 1 to 999999999.`);
  return Number(text);
}

const saved: Source = async name => {
  const figures = readSavedFigures().get(name);
  if (figures === undefined) throw new UsageError(`"${name}" has no saved figures. Save them with --update.`);
  return figures;
};

function measuredBy(runner: Runner): Source {
  return async (name, seeds) => typicalOf(await runner.figures(name, seeds));
}

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

function selectPlanned(values: Values): PlannedScenario[] {
  if (values.only && !values.kept)
    throw new UsageError('--only selects rows or kept scenarios. Omit it, or add --kept.');
  const keptNames = values.kept ? selectNames(Object.keys(KEPT_PLANS), values.only) : [];
  const count = values.generate === undefined ? 0 : positive('generate', values.generate);
  const drawn = Array.from({ length: count }, (_, i) => drawScenario(positive('seed', values.seed) + i));
  return [...keptNames.map(keptScenario), ...drawn];
}

async function generate(commits: string[], values: Values): Promise<number> {
  const misplaced = ['update', 'seeds', 'all-seeds'].find(option => option in values);
  if (misplaced !== undefined) throw new UsageError(`--${misplaced} is only for the table's rows. Omit it.`);
  const scenarios = selectPlanned(values);
  if (values.list) {
    for (const scenario of scenarios) process.stdout.write(`Scenario ${scenario.name}\n${planText(scenario)}\n`);
    return 0;
  }
  const releases = commits.length > 0 ? commits : [RELEASE];
  const { candidate, warnings: printsWarnings = false } = values;
  return (await compareGenerated({ scenarios, releases, candidate, printsWarnings })) ? 0 : 1;
}

await runProgram(async () => {
  const { values, positionals } = parseArgs({ allowPositionals: true, options: OPTIONS });
  if ((values.generate !== undefined || values.kept) && !values.help) return generate(positionals, values);
  const names = selectNames(
    SCENARIOS.map(({ name }) => name),
    values.only,
  );
  if (values.help || values.list) {
    process.stdout.write(values.help ? HELP : `${names.join('\n')}\n`);
    return 0;
  }
  if (values.candidate !== undefined)
    throw new UsageError('--candidate needs --generate or --kept. For rows, name the commits.');
  const [oldCommit, newCommit, ...rest] = values.update ? [undefined, ...positionals] : positionals;
  if (rest.length > 0) throw new UsageError('Name at most two commits, or one with --update.');
  const seeds = Array.from(
    { length: positive('seeds', values.seeds ?? '3') },
    (_, i) => positive('seed', values.seed) + i,
  );

  const older = oldCommit === undefined ? undefined : new Runner(oldCommit);
  const newer = new Runner(newCommit);
  const compare = values['all-seeds'] ? compareOnAllSeeds : compareRow;
  const tell = teller();
  const rows: Row[] = [];
  try {
    for (const [index, name] of names.entries()) {
      tell(`row ${index + 1} of ${names.length}, ${name}`);
      if (values.update) saveFigures(name, worstOf(await newer.figures(name, seeds)));
      else if (older) rows.push(await compare(name, measuredBy(older), measuredBy(newer), seeds));
      else rows.push(await compare(name, saved, measuredBy(newer), seeds, KNOWN_FAULTS[name]));
      if (!values.warnings) continue;
      for (const warning of (await newer.run(name, seeds[0]!)).warnings) process.stdout.write(`${name}: ${warning}\n`);
    }
  } finally {
    older?.close();
    newer.close();
  }
  process.stdout.write(
    values.update ? `Updated ${SAVED_FIGURES}.\n` : comparisonText(rows, oldCommit ?? 'saved', newCommit ?? 'checkout'),
  );
  return rows.some(isWorse) ? 1 : 0;
});
