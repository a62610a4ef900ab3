import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { transpile } from '../../support/transpile.js';
import { asEsModule, fileNameOf, parseMarkdown, ROOT, withLinkedExamples } from '../../repository/docs/pages.js';

/** Imports a page's example files and its code blocks with a file name, and returns all their exports. They use the library's source. */
export async function importExamples(page: string, edit = (text: string) => text) {
  const nodes = await parseMarkdown(edit(readFileSync(join(ROOT, page), 'utf8')));
  const blocks = withLinkedExamples(page, nodes).filter(({ meta }) => fileNameOf(meta));
  const folder = mkdtempSync(join(ROOT, 'dist/examples-'));
  const outputOf = ({ meta }) => join(folder, `${fileNameOf(meta)}.js`);
  try {
    for (const block of blocks) {
      writeFileSync(
        join(folder, 'source.ts'),
        asEsModule(block.value).replace(/'nestjs-gwyh(\/\w+)?'/g, "'../../lib$1/index.js'"),
      );
      transpile(join(folder, 'source.ts'), outputOf(block));
    }
    const exported = {};
    for (const block of blocks) Object.assign(exported, await import(outputOf(block)));
    return exported;
  } finally {
    rmSync(folder, { recursive: true });
  }
}
