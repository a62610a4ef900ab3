import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { WARNING_CODES } from '../../../lib/shared/warning-codes.js';
import { SECTIONS } from '../../../lib/warnings/catalogue.js';
import { renderWarnings, WARNINGS_PAGE } from './warnings-page.mjs';

/** The code that runs in an application, without comments. The other files list the codes, or are programs. */
const sources = readdirSync('lib', { recursive: true, encoding: 'utf8' })
  .map(file => file.replaceAll('\\', '/'))
  .filter(file => file.endsWith('.ts') && !/^(warnings|cli|dashboard\/page)\/|warning-codes/.test(file))
  .map(file => ({ file, code: readFileSync(`lib/${file}`, 'utf8').replace(/(?<!\S)(\/\*[\s\S]*?\*\/|\/\/.*)/g, '') }));

/** `Log` takes a code first. The compiler checks that, but cannot see a call that goes past `Log`. */
const WITHOUT_CODE =
  /\b(?:console|\w*[lL]ogger(?:\([^)]*\))?)[?!]?\.(?:warn|error|fatal)(?:\?\.)?\((?!\s*(?:'GWYH_|code\b))|emitWarning\(|stderr\.write\(/g;

it('no warning or error is logged without a code', () => {
  const calls = sources.flatMap(({ file, code }) => (code.match(WITHOUT_CODE) ?? []).map(call => `${file} ${call}`));
  // These are targets of a `Log`, and pass on lines that have their code.
  expect(calls.toSorted()).toEqual([
    'cache/base/cache-options.ts logger.warn(',
    'shared/logger.ts console.error(',
    'shared/logger.ts console.error(',
    'shared/logger.ts console.warn(',
  ]);
});

it('the codes are well-formed, unique and sorted', () => {
  expect(WARNING_CODES.filter(code => !/^GWYH(_[A-Z]+){2,}$/.test(code))).toEqual([]);
  expect(WARNING_CODES).toEqual([...new Set(WARNING_CODES)].toSorted());
});

it('every code is in use', () => {
  expect(WARNING_CODES.filter(each => !sources.some(({ code }) => code.includes(`'${each}'`)))).toEqual([]);
});

it('every code has one entry on the page', () => {
  const headings = readFileSync(WARNINGS_PAGE, 'utf8').match(/(?<=^### ).*/gm);
  expect(headings?.toSorted(), 'run "npm run docs"').toEqual(WARNING_CODES);
});

it('the page has the current texts of the catalogue', () => {
  expect(readFileSync(WARNINGS_PAGE, 'utf8'), 'run "npm run docs"').toBe(renderWarnings(SECTIONS));
});
