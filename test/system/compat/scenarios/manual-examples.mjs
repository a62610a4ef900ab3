import assert from 'node:assert/strict';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';
import { appDirectory, compile, CURRENT, extractRelease } from '../installations.mjs';

/**
 * The examples that compile only after a step of docs/upgrading.md, as `{ page, replace, by }`. The step is applied to
 * the page's examples, so that it is tested too.
 */
const UPGRADE_STEPS = [{ page: 'docs/reference/cache.md', replace: 'iterator!(undefined)', by: 'iterator()' }];

/** It imports nothing from this package, and needs pg-boss, which is not installed. */
const UNRELATED_EXAMPLE = 'mail-queue';

/** The release's own test helpers, which know what counts as an example in its manual. */
const PAGES = 'test/repository/docs/pages.ts';
const GENERATED_FILES = 'test/integration/docs/generated-files.ts';

const TSCONFIG = {
  extends: '../tsconfig.json',
  compilerOptions: { noEmit: true, noUnusedLocals: false, noUnusedParameters: false },
  include: ['*.ts'],
};

/** The TypeScript examples of the released manual compile against the current package. */
export async function manualExamples() {
  const root = join(appDirectory(CURRENT), 'released-manual');
  await extractRelease(root, ['README.md', 'docs', 'tsconfig.json', PAGES, GENERATED_FILES]);
  const examples = (await readExamples(root)).filter(({ name }) => name !== UNRELATED_EXAMPLE);
  assert.ok(examples.length > 0, 'the released manual was not read');
  for (const { page, replace, by } of UPGRADE_STEPS) {
    const affected = examples.filter(example => example.page === page && example.source.includes(replace));
    assert.ok(affected.length > 0, `no example of ${page} contains "${replace}"`);
    for (const example of affected) example.source = example.source.replaceAll(replace, by);
  }

  const project = join(root, 'examples');
  mkdirSync(project);
  const generated = await importHelper(join(root, GENERATED_FILES));
  for (const [name, source] of Object.entries(generated.GENERATED_FILES))
    writeFileSync(join(project, `${name}.ts`), source);
  for (const { name, source } of examples) writeFileSync(join(project, `${name}.ts`), source);
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(TSCONFIG));
  await compile(project);
  return `${examples.length} examples, with ${UPGRADE_STEPS.length} upgrade steps`;
}

async function readExamples(root) {
  const { asEsModule, fileNameOf, parsePages, quotedFileOf, withLinkedExamples } = await importHelper(
    join(root, PAGES),
  );
  // The API reference shows signatures, which are not modules.
  const pages = [...(await parsePages())].filter(([page]) => !page.startsWith('docs/reference/api'));
  return pages.flatMap(([page, nodes]) =>
    withLinkedExamples(page, nodes)
      .filter(({ lang, meta }) => (lang === 'ts' || lang === 'typescript') && !quotedFileOf(meta))
      .map(({ value, meta, position: { start } }) => ({
        page,
        name: fileNameOf(meta) ?? `${page.replaceAll('/', '-')}-${start.line}`,
        // Padded so that the compiler reports the page's line numbers.
        source: '\n'.repeat(start.line) + asEsModule(value),
      })),
  );
}

function importHelper(file) {
  const output = file.replace(/\.ts$/, '.mjs');
  writeFileSync(output, ts.transpile(readFileSync(file, 'utf8'), { target: ts.ScriptTarget.ES2025 }));
  return import(pathToFileURL(output));
}
