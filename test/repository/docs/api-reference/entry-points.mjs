import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '../../../..');
export const DIRECTORY = join(ROOT, 'docs/reference/api');

const { name, exports } = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8'));

/** Each entry point of the manifest, with its source file and its page. */
export const ENTRY_POINTS = Object.entries(exports)
  .filter(([, target]) => typeof target === 'object')
  .map(([path, target]) => ({
    specifier: name + path.slice(1),
    source: join(ROOT, target.default.replace('./dist/', '').replace(/\.js$/, '.ts')),
    page: `${path === '.' ? 'nest' : path.slice(2)}.md`,
  }));
