// Lets Node.js load TypeScript files itself. Vitest turns each use of an import into a call of a getter, which slows
// the engine's hot paths.
import { readFileSync } from 'node:fs';
import { createRequire, registerHooks } from 'node:module';
import { fileURLToPath } from 'node:url';
import { transformSync } from 'rolldown/utils';

const isTypeScript = url => /\.c?ts$/.test(url);

function transpile(path) {
  const source = readFileSync(path, 'utf8');
  const { code, map, errors, helpersUsed } = transformSync(path, source, { sourcemap: true });
  if (errors.length > 0) throw errors[0];
  if (Object.keys(helpersUsed).length > 0) return transpileDecorators(path, source);
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(JSON.stringify(map)).toString('base64')}`;
}

/** TypeScript is slower than Rolldown, but includes the helper functions that decorators need. */
function transpileDecorators(fileName, source) {
  const compilerOptions = {
    module: 'esnext',
    target: 'es2025',
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
    inlineSourceMap: true,
  };
  return createRequire(import.meta.url)('typescript').transpileModule(source, { fileName, compilerOptions }).outputText;
}

registerHooks({
  resolve(specifier, context, next) {
    const isSource = specifier.startsWith('.') && isTypeScript(context.parentURL);
    return next(isSource ? specifier.replace(/js$/, 'ts') : specifier, context);
  },
  load(url, context, next) {
    if (!isTypeScript(url)) return next(url, context);
    const format = url.endsWith('.cts') ? 'commonjs' : 'module';
    return { format, source: transpile(fileURLToPath(url)), shortCircuit: true };
  },
});
