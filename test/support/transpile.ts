import { mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import ts from 'typescript';

const TEST = join(import.meta.dirname, '..');

/**
 * Translates one file for a process of its own, without checking types. Node.js itself runs no decorators, which
 * Nest needs.
 */
export function transpile(source: string, output: string): void {
  const { outputText } = ts.transpileModule(readFileSync(source, 'utf8'), {
    fileName: source,
    compilerOptions: {
      module: ts.ModuleKind.ESNext,
      target: ts.ScriptTarget.ES2025,
      experimentalDecorators: true,
      emitDecoratorMetadata: true,
    },
  });
  mkdirSync(dirname(output), { recursive: true });
  // A process of another test may be reading the file.
  writeFileSync(`${output}.${process.pid}`, outputText);
  renameSync(`${output}.${process.pid}`, output);
}

/**
 * Translates a folder of test/programs with all the test code that it imports, and returns its main file. The output
 * goes to dist/unbundled/test, where relative imports of `lib` mean the built modules, private ones included.
 */
export function transpileProgram(name: string): string {
  const outputOf = (source: string) =>
    join(TEST, '../dist/unbundled/test', relative(TEST, source).replace(/ts$/, 'js'));
  // The support folder has files that are forked rather than imported.
  const folders = [join(TEST, 'programs', name), join(TEST, 'support/processes')];
  const sources = new Set(
    folders.flatMap(folder => readdirSync(folder).flatMap(file => (file.endsWith('.ts') ? join(folder, file) : []))),
  );
  for (const source of sources) {
    transpile(source, outputOf(source));
    for (const { fileName } of ts.preProcessFile(readFileSync(outputOf(source), 'utf8')).importedFiles) {
      const imported = join(dirname(source), fileName.replace(/js$/, 'ts'));
      if (fileName.startsWith('.') && imported.startsWith(TEST)) sources.add(imported);
    }
  }
  return outputOf(join(TEST, 'programs', name, 'main.ts'));
}
