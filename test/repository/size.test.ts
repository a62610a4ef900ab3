import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';

/** Lower a limit after a deletion. Raise one only for a new feature, in a commit of its own. */
const LIMITS = [
  { part: 'runtime', lines: 24_910, numbers: 512 },
  { part: 'engine', lines: 18_427, numbers: 734 },
  { part: 'cache', lines: 8_734, numbers: 127 },
  { part: 'nest', lines: 6_076, numbers: 52 },
  { part: 'adapters', lines: 3_173, numbers: 49 },
  { part: 'cli', lines: 1_820, numbers: 25 },
  { part: 'dashboard', lines: 1_768, numbers: 26 },
  { part: 'overview', lines: 991, numbers: 15 },
  { part: 'shared', lines: 757, numbers: 18 },
  { part: 'warnings', lines: 677, numbers: 0 },
  { part: 'metrics', lines: 609, numbers: 0 },
  { part: 'testing', lines: 525, numbers: 6 },
  { part: 'index.ts', lines: 50, numbers: 0 },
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
