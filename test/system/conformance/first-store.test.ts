// Needs a new process each, and belongs to this suite because AsyncLocalStorage differs between versions of Node.js.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { transpile } from '../../support/transpile.js';

const directory = mkdtempSync(join(tmpdir(), 'async-context-'));
const file = join(directory, 'async-context.mjs');
transpile(join(import.meta.dirname, '../../../lib/shared/async-context.ts'), file);
afterAll(() => rmSync(directory, { recursive: true }));

it.each([
  ['was never used', '', 'undefined'],
  ['was used before the import', "storage.run('earlier', () => {});", 'undefined'],
  ['has a store during the import', "storage.enterWith('importer');", 'importer'],
])('isolates the first store of an AsyncLocalStorage that %s', (_, before, own) => {
  const program = `
    const storage = new (require('node:async_hooks').AsyncLocalStorage)();
    const read = () => console.log(storage.getStore());
    ${before}
    const { runInCleanContext: run } = require(${JSON.stringify(file)});
    run(() => (read(), run(() => (read(), storage.enterWith('inner'))), read(), storage.enterWith('outer'), read()));
    run(read);
    read();`;
  const output = execFileSync(process.execPath, ['--no-warnings', '-e', program], { encoding: 'utf8' });
  expect(output.trim().split('\n')).toEqual(['undefined', 'undefined', 'undefined', 'outer', 'undefined', own]);
});
