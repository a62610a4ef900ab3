import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { DIRECTORY, ENTRY_POINTS } from './api-reference/entry-points.mjs';

// Without the standard library and other packages, which the names of the exports do not depend on.
const program = ts.createProgram(
  ENTRY_POINTS.map(({ source }) => source),
  { noLib: true, noResolve: true, types: [], module: ts.ModuleKind.NodeNext },
);
const checker = program.getTypeChecker();

it.each(ENTRY_POINTS)('every export of $specifier has an entry in the API reference', ({ source, page }) => {
  const names = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(source)!)!);
  const text = readFileSync(join(DIRECTORY, page), 'utf8');
  const reExported = /^- \*\*Re-exported.*/m.exec(text)?.[0] ?? '';
  const missing = names
    .map(({ name }) => name)
    .filter(name => !text.includes(`\n## ${name}\n`) && !reExported.includes(`[\`${name}\`]`));
  expect(names.length).toBeGreaterThan(0);
  expect(missing, 'run "npm run docs"').toEqual([]);
});
