import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

/** Lower a limit after a deletion. Raise one only for a new feature, in a commit of its own. */
const LIMITS = [
  { part: 'runtime', lines: 24_692, numbers: 513 },
  { part: 'engine', lines: 18_654, numbers: 750 },
  { part: 'cache', lines: 9_435, numbers: 147 },
  { part: 'nest', lines: 6_110, numbers: 52 },
  { part: 'adapters', lines: 3_272, numbers: 54 },
  { part: 'cli', lines: 1_822, numbers: 25 },
  { part: 'dashboard', lines: 1_783, numbers: 27 },
  { part: 'overview', lines: 1_007, numbers: 17 },
  { part: 'shared', lines: 762, numbers: 18 },
  { part: 'warnings', lines: 667, numbers: 0 },
  { part: 'metrics', lines: 615, numbers: 0 },
  { part: 'testing', lines: 531, numbers: 6 },
  { part: 'index.ts', lines: 46, numbers: 0 },
];

/** Comments and blank lines are free, so that nobody pays for a rule with an explanation. */
const CODE_LINE = /^ *[^\s/*]/gm;
const NAMED_NUMBER = /^(?:export )?const [A-Z][A-Z\d_]+ = -?\d/gm;

const LIB = join(import.meta.dirname, '../../lib');
const FILES = globSync('**/*.ts', { cwd: LIB });

/** The folder directly in `lib`, or the file's own name if it is in none. */
const partOf = file => file.split(/[\\/]/)[0];

it('every part of lib has a limit', () => {
  expect(new Set(LIMITS.map(({ part }) => part))).toEqual(new Set(FILES.map(partOf)));
});

it.each(LIMITS)('lib/$part does not grow, so that a new rule replaces an old one', ({ part, lines, numbers }) => {
  const files = FILES.filter(file => partOf(file) === part);
  const code = files.map(file => readFileSync(join(LIB, file), 'utf8')).join('');
  expect.soft(code.match(CODE_LINE).length, 'lines of code').toBeLessThanOrEqual(lines);
  expect.soft(code.match(NAMED_NUMBER)?.length ?? 0, 'named numbers').toBeLessThanOrEqual(numbers);
});
