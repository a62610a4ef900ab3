import { join } from 'node:path';
import { Application, ReflectionKind, TSConfigReader } from 'typedoc';
import { ENTRY_POINTS, ROOT } from './entry-points.mjs';
import { PageWriter } from './page-writer.mjs';

const NOTICE = '<!-- Generated from the doc comments by "npm run docs". -->';

/** The text of each page of the API reference, by file name. */
export async function generatePages() {
  const entries = await readEntryPoints();
  // The main entry point re-exports nestjs-gwyh/node, so it comes last and gets only what no other page has.
  const homes = new Map();
  for (const { page, exported } of entries.toReversed()) {
    for (const item of exported) if (!homes.has(item)) homes.set(item, page);
  }
  const pages = entries.map(entry => [entry.page, new PageWriter(entry, homes).write()]);
  return new Map(
    [['README.md', writeIndex(entries, homes)], ...pages].map(([page, text]) => [page, `${NOTICE}\n\n${text}\n`]),
  );
}

async function readEntryPoints() {
  const options = {
    entryPoints: ENTRY_POINTS.map(({ source }) => source),
    tsconfig: join(ROOT, 'lib/tsconfig.json'),
    excludeExternals: true,
    excludeInternal: true,
    excludeProtected: true,
    disableGit: true,
    sourceLinkTemplate: '{path}',
    readme: 'none',
    skipErrorChecking: true,
    sort: ['source-order'],
    logLevel: 'Error',
  };
  const application = await Application.bootstrap(options, [new TSConfigReader()]);
  const project = await application.convert();
  if (project === undefined) throw new Error('TypeDoc could not read the entry points.');
  const modules = project.getChildrenByKind(ReflectionKind.Module);
  return ENTRY_POINTS.map(entry => {
    const { children } = modules.find(({ sources }) => join(sources[0].fullFileName) === entry.source);
    const exported = children.map(child => (child.isReference() ? child.getTargetReflectionDeep() : child));
    return { ...entry, exported: exported.toSorted((a, b) => a.name.localeCompare(b.name, 'en')) };
  });
}

function writeIndex(entries, homes) {
  const rows = entries.map(({ specifier, page, exported }) => {
    const isMain = item =>
      homes.get(item) === page &&
      item.kindOf([ReflectionKind.Class, ReflectionKind.Function]) &&
      !item.name.endsWith('Error');
    const names = exported.filter(isMain).map(({ name }) => `\`${name}\``);
    return `| [\`${specifier}\`](${page}) | ${names.join(', ')} |`;
  });
  return ['# API reference', '', '| Entry point | Classes and functions |', '| --- | --- |', ...rows].join('\n');
}
