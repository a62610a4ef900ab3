// Bundles the compiler's output into the published folders. In each, all entry points share the same chunks.
import { cpSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, isAbsolute, posix, resolve } from 'node:path';
import { build } from 'rolldown';
import { rollup } from 'rollup';
import { dts } from 'rollup-plugin-dts';

const ES_MODULES = 'dist/lib';
/** For loaders that cannot require an ES module, such as Jest. Node.js itself never loads this copy. */
const COMMON_JS = 'dist/cjs';

const COMMON_JS_FORMAT = {
  format: 'cjs',
  strict: true,
  esModule: true,
  generatedCode: { symbols: false },
  // Jest has no `import()` without a flag.
  dynamicImportInCjs: false,
};

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
const withoutExtension = file => file.replace(/\.js$/, '');
const nameOf = file => withoutExtension(posix.relative(ES_MODULES, file));
const ENTRY_POINTS = Object.values(manifest.exports)
  .flatMap(target => target.default ?? [])
  .map(nameOf);
const COMMANDS = Object.values(manifest.bin).map(nameOf);

const isPackage = id => !id.startsWith('.') && !isAbsolute(id);
/** Bundled, these would need `import.meta`, which an application's CommonJS bundle does not have. */
const isCopied = file => file.endsWith('.cjs');

export async function bundlePackage(source) {
  await Promise.all([
    bundleCode(source, [...ENTRY_POINTS, ...COMMANDS], ES_MODULES, { format: 'es' }),
    // Without an extension, because one id cannot be both an input and external.
    bundleCode(source, ENTRY_POINTS, COMMON_JS, COMMON_JS_FORMAT, [keepEntryPointImports(source, '')]),
    bundleDeclarations(source),
  ]);
  writeFileSync(`${COMMON_JS}/package.json`, JSON.stringify({ type: 'commonjs' }));
}

/** Node.js loads a few large files much faster than hundreds of small ones. */
async function bundleCode(source, entries, target, formatOptions, plugins = []) {
  const copied = readdirSync(source, { recursive: true }).filter(isCopied);
  for (const file of copied) cpSync(`${source}/${file}`, `${target}/${file}`);

  await build({
    cwd: resolve(source),
    input: Object.fromEntries(entries.map(name => [name, `./${name}.js`])),
    platform: 'node',
    external: id => isCopied(id) || isPackage(id),
    plugins,
    output: {
      dir: resolve(target),
      chunkFileNames: 'chunks/[name].js',
      keepNames: true,
      minifyInternalExports: false,
      comments: { jsdoc: false },
      ...formatOptions,
    },
  });
}

async function bundleDeclarations(source) {
  // This hook redirects imports to any entry point that exports the type, so the cache's types would import Nest's.
  const declarations = { ...dts(), generateBundle: undefined };
  const bundle = await rollup({
    input: Object.fromEntries(ENTRY_POINTS.map(name => [name, resolve(source, `${name}.d.ts`)])),
    external: isPackage,
    treeshake: { moduleSideEffects: false },
    plugins: [keepEntryPointImports(source, '.js'), declarations],
  });
  const { output } = await bundle.write({
    dir: ES_MODULES,
    chunkFileNames: 'types/[name].ts',
    minifyInternalExports: false,
    hoistTransitiveImports: false,
  });
  await bundle.close();
  // TypeScript may refuse the declarations of an ES module in a CommonJS project.
  for (const { fileName } of output) cpSync(`${ES_MODULES}/${fileName}`, `${COMMON_JS}/${fileName}`);
}

/**
 * Where the source imports an entry point, the bundle does too, instead of a chunk. Otherwise `jest.mock()` of one
 * entry point would not reach the others, and TypeScript could not name their types in a user's declarations.
 */
function keepEntryPointImports(source, extension) {
  const entries = new Set(ENTRY_POINTS.map(name => resolve(source, name)));
  return {
    name: 'keep-entry-point-imports',
    resolveId(specifier, importer) {
      if (importer === undefined) return null;
      const path = resolve(dirname(importer), withoutExtension(specifier));
      return entries.has(path) ? { id: path + extension, external: 'relative' } : null;
    },
  };
}
