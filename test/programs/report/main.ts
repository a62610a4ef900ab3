/** Generates the page of benchmarks: see `--help`. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { parseArgs } from 'node:util';
import { runProgram } from '../../support/processes/program.js';
import { render } from './render.js';
import { RESULTS, SavedRuns } from './saved-runs.js';

const HELP = `Writes docs/performance and the README's table from the saved runs.

  npm run report

Options:
  --results <directory>   the saved runs, one file <name>.jsonl for each benchmark (${RESULTS})
  --output <directory>    where to write docs/ and README.md (.)
  --help
`;

await runProgram(async () => {
  const { values } = parseArgs({
    options: {
      results: { type: 'string', default: RESULTS },
      output: { type: 'string', default: '.' },
      help: { type: 'boolean' },
    },
  });
  if (values.help) {
    process.stdout.write(HELP);
    return 0;
  }
  const saved = new SavedRuns(values.results);
  for (const [name, text] of Object.entries(render(saved, readFileSync('README.md', 'utf8')))) {
    const file = join(values.output, name);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, text);
  }
  return 0;
});
