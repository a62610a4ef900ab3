import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { GENERATED_FILES } from './generated-files.js';
import {
  asEsModule,
  fileNameOf,
  parsePages,
  quotedFileOf,
  ROOT,
  withLinkedExamples,
} from '../../repository/docs/pages.js';

// The API reference shows signatures, which are not modules.
const pages = [...(await parsePages())].filter(([page]) => !page.startsWith(join('docs', 'reference', 'api')));
const examples = pages.flatMap(([page, nodes]) =>
  withLinkedExamples(page, nodes)
    .filter(({ lang, meta }) => (lang === 'ts' || lang === 'typescript') && !quotedFileOf(meta))
    .map(({ value, meta, position: { start } }) => ({
      // A block with a title keeps its name, so that others can import it.
      name: fileNameOf(meta) ?? `${page.replace(/[\\/]/g, '-')}-${start.line}`,
      // Padded so that the compiler reports the page's line numbers.
      source: '\n'.repeat(start.line) + asEsModule(value),
      isRunnable: meta === 'run',
    })),
);
const runnable = examples.filter(({ isRunnable }) => isRunnable);
// These need packages that only a system test installs. That test compiles and runs their files.
const quotations = pages.flatMap(([page, nodes]) =>
  nodes.map(({ value, meta }) => ({ page, value, file: quotedFileOf(meta) })).filter(({ file }) => file),
);

const TSCONFIG = {
  extends: join(ROOT, 'tsconfig.json'),
  compilerOptions: { noEmit: false, noUnusedLocals: false, noUnusedParameters: false },
  include: ['*.ts'],
};

function runNode(...args: string[]) {
  // A developer's own settings must not connect an example to a real cluster.
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('GWYH_')));
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: 'utf8', timeout: 100_000 });
  return { status, output: stdout + stderr };
}

it.each(quotations)('$page quotes consecutive lines of $file', ({ value, file }) => {
  expect(`\n${readFileSync(join(ROOT, file), 'utf8')}`).toContain(`\n${value}\n`);
});

describe('the TypeScript examples in the documentation', () => {
  let directory: string;
  let compiled: ReturnType<typeof runNode>;

  beforeAll(() => {
    // Inside the package, "nestjs-gwyh" resolves to the build through "exports", as it does for users.
    directory = mkdtempSync(join(ROOT, 'dist/doc-examples-'));
    for (const [name, source] of Object.entries(GENERATED_FILES)) writeFileSync(join(directory, `${name}.ts`), source);
    for (const { name, source } of examples) writeFileSync(join(directory, `${name}.ts`), source);
    writeFileSync(join(directory, 'tsconfig.json'), JSON.stringify(TSCONFIG));
    compiled = runNode(join(ROOT, 'node_modules/@typescript/native/bin/tsc'), '-p', directory);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it('compile', () => {
    expect(runnable.length).toBeGreaterThan(0);
    expect(compiled).toEqual({ status: 0, output: '' });
  });

  it.each(runnable)('$name runs and exits', ({ name }) => {
    const { status, output } = runNode(join(directory, `${name}.js`));
    expect(status, `The example printed:\n${output}`).toBe(0);
  });
});
