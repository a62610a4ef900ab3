/** Generates the performance pages: see `--help`. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram, UsageError } from '../../support/processes/program.js';
import { render } from './render.js';
import { RESULTS, SavedRuns } from './saved-runs.js';
import { runSimulations } from './simulation/runner.js';

const HELP = `Writes docs/performance, docs/internals/figures.md and the README's table from the saved runs.

  npm run report
  npm run report -- simulate    first do the simulations that have no saved run

Options:
  --results <directory>   the saved runs, one file <name>.jsonl for each benchmark (${RESULTS})
  --output <directory>    where to write docs/ and README.md (.)
  --max-nodes <n>         simulate: skip larger clusters
  --help

An interrupted "simulate" continues where it stopped. Delete simulation.jsonl to measure a new version.
`;

await runProgram(async () => {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      results: { type: 'string', default: RESULTS },
      output: { type: 'string', default: '.' },
      'max-nodes': { type: 'string', default: 'Infinity' },
      help: { type: 'boolean' },
    },
  });
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const maxNodes = Number(values['max-nodes']);
  if (!(maxNodes > 0)) throw new UsageError('--max-nodes takes a number above 0.');
  const unknown = positionals.find(word => word !== 'simulate');
  if (unknown !== undefined) throw new UsageError(`There is no command "${unknown}".`);

  const saved = new SavedRuns(values.results);
  mkdirSync(values.results, { recursive: true });
  const failures = positionals.length > 0 ? runSimulations(saved, maxNodes) : 0;
  for (const [name, text] of Object.entries(render(saved, readFileSync('README.md', 'utf8')))) {
    const file = join(values.output, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
  return failures === 0 ? 0 : 1;
});
