import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { asEsModule, fileNameOf, parseMarkdown, ROOT, withLinkedExamples } from '../../repository/docs/pages.js';
import { transpile } from '../../support/transpile.js';

const PAGES = ['redis.md', 'rate-limits.md'].map(name => join('docs', 'guides', name));

const nodesOf = async page => withLinkedExamples(page, await parseMarkdown(readFileSync(join(ROOT, page), 'utf8')));

/** The SQL in a recipe's first lines. */
export const tablesOf = source => source.match(/(?<=^\/\/ )CREATE .*/gm) ?? [];

/** Compiles the files of "Replacing Redis" and "Rate limits" into the folder, and returns the SQL for their tables in PostgreSQL. */
export async function installRecipes(folder) {
  const nodes = (await Promise.all(PAGES.map(nodesOf))).flat();
  const files = nodes.filter(({ meta }) => fileNameOf(meta) && !fileNameOf(meta).endsWith('.mysql'));
  for (const { meta, value } of files) {
    const name = join(folder, fileNameOf(meta));
    // On a busy machine, a minute's block could end during the test.
    const source = value.replace('ttl: 60_000', 'ttl: 600_000').replace("'0 0 * * *'", "'*/2 * * * * *'");
    writeFileSync(`${name}.ts`, asEsModule(source));
    transpile(`${name}.ts`, `${name}.js`);
  }
  return files.flatMap(({ value }) => tablesOf(value)).join('\n');
}
