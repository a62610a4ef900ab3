import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';

type Target = string | { [condition: string]: Target };

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const { exports: entries, peerDependencies: peers } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8')) as {
  exports: Record<string, Target>;
  peerDependencies: Record<string, string>;
};
const filesOf = (target: Target): string[] =>
  typeof target === 'string' ? [target] : Object.values(target).flatMap(filesOf);
const files = Object.entries(entries).flatMap(([entry, target]) => filesOf(target).map(file => ({ entry, file })));

/** What a process has loaded when it has imported an entry: whether anything of Nest is among it. */
function loadsNest(entry: string): boolean {
  // Unlike `require.cache`, the debugger also lists ES modules.
  const program = `
    require(${JSON.stringify(entry)});
    const session = new (require('node:inspector').Session)();
    const urls = [];
    session.connect();
    session.on('Debugger.scriptParsed', ({ params }) => urls.push(params.url));
    session.post('Debugger.enable', () => console.log(urls.some(url => url.includes('@nestjs'))));`;
  return execFileSync(process.execPath, ['-e', program], { cwd: ROOT, encoding: 'utf8' }).trim() === 'true';
}

/** A path in an application that has installed the package, as a path here. */
const installed = (path: string) => path.replace('/app/node_modules/nestjs-gwyh/', ROOT);

/** The types that TypeScript finds there for what is imported. */
function typesOf(
  imported: string,
  moduleResolution: ts.ModuleResolutionKind,
  mode?: ts.ResolutionMode,
): string | undefined {
  const host: ts.ModuleResolutionHost = {
    fileExists: path => ts.sys.fileExists(installed(path)),
    readFile: path => ts.sys.readFile(installed(path)),
  };
  const { resolvedModule } = ts.resolveModuleName(
    imported,
    '/app/main.ts',
    { moduleResolution },
    host,
    undefined,
    undefined,
    mode,
  );
  return resolvedModule && installed(resolvedModule.resolvedFileName);
}

describe('the package', () => {
  it.each(files)('has what its entry $entry names: $file', ({ file }) => {
    expect(existsSync(`${ROOT}${file}`)).toBe(true);
  });

  it.each(files.filter(({ file }) => /^.\/dist\/lib\/.*\.d\.ts$/.test(file)))(
    'has types for its entry $entry, in the format of the importing file, and where TypeScript does not read "exports"',
    ({ entry, file }) => {
      const imported = entry.replace('.', 'nestjs-gwyh');
      const { Node16 } = ts.ModuleResolutionKind;
      expect(typesOf(imported, Node16, ts.ModuleKind.ESNext)).toBe(join(ROOT, file));
      expect(typesOf(imported, Node16, ts.ModuleKind.CommonJS)).toBe(join(ROOT, file.replace('/lib/', '/cjs/')));
      expect(typesOf(imported, ts.ModuleResolutionKind.Node10)).toBe(join(ROOT, file));
    },
  );

  it('asks for a Nest that takes a strategy from a factory: up to 11.1.1 `gwyh` opened a TCP server instead', () => {
    for (const part of ['common', 'core', 'microservices']) expect(peers[`@nestjs/${part}`]).toBe('^11.1.2 || ^12.0.2');
    expect(readFileSync(`${ROOT}docs/guides/installation.md`, 'utf8')).toContain(
      'Nest 11 (11.1.2 or newer) or 12 (12.0.2 or newer)',
    );
  });

  it.each(Object.keys(entries).filter(entry => !entry.endsWith('.json')))(
    'gives import and require the same objects for %s, and Jest the same names',
    entry => {
      const name = entry.replace('.', 'nestjs-gwyh');
      const program = `import('${name}').then(imported => {
      assert.deepStrictEqual(Object.keys(require('${entries[entry].require}')).sort(), Object.keys(imported));
      for (const key in imported) assert.strictEqual(require('${name}')[key], imported[key]);
    })`;
      expect(spawnSync(process.execPath, ['-e', program], { cwd: ROOT, encoding: 'utf8' })).toMatchObject({
        status: 0,
      });
    },
  );

  it('has no source maps, because it does not include the sources that they would name', () => {
    const built = ['lib', 'cjs'].flatMap(folder => readdirSync(`${ROOT}dist/${folder}`, { recursive: true }));
    expect(built).toContain('index.js');
    expect(built.filter(file => String(file).endsWith('.map'))).toEqual([]);
    expect(readFileSync(`${ROOT}dist/lib/index.js`, 'utf8')).not.toContain('sourceMappingURL');
  });

  it.each(['x64', 'arm64'])('has a native addon for Alpine on %s', arch => {
    expect(existsSync(`${ROOT}node_modules/sodium-native/prebuilds/linux-${arch}-musl/sodium-native.node`)).toBe(true);
  });

  it('says in one line what to do when the native addon cannot load', () => {
    const program = `Object.defineProperty(process, 'arch', { value: 'mips' }); import('nestjs-gwyh/node')`;
    const { stderr } = spawnSync(process.execPath, ['-e', program], { cwd: ROOT, encoding: 'utf8' });
    expect(stderr).toMatch(/^Error: nestjs-gwyh cannot load .*Cannot find addon.* external .* platforms .*$/m);
    expect(stderr).not.toContain('prebuilds');
  });

  it('loads no exporter and no adapter from its main entry', () => {
    const program = `require('./dist/cjs'); Object.keys(require.cache).join()`;
    const loaded = execFileSync(process.execPath, ['-p', program], { cwd: ROOT, encoding: 'utf8' });
    expect(loaded).toContain('sodium.cjs');
    expect(loaded).not.toMatch(/prom-client|opentelemetry|prometheus|socket\.io|graphql|chunks.error-log/);
  });

  it.each(['lib', 'cjs'])('has one copy of each class in dist/%s, under its own name', folder => {
    const scripts = readdirSync(`${ROOT}dist/${folder}`, { recursive: true, encoding: 'utf8' }).filter(
      file => file.endsWith('.js') && !file.includes('page'),
    );
    expect(scripts.length).toBeLessThan(50);
    const code = scripts.map(file => readFileSync(`${ROOT}dist/${folder}/${file}`, 'utf8')).join('\n');
    for (const name of ['GwyhNode', 'GwyhEngine', 'GwyhOptionsError', 'GwyhServer']) {
      expect(code.match(new RegExp(`\\b${name} = class\\b`, 'g'))).toHaveLength(1);
    }
  });

  it.each([
    ['.', true],
    ['./node', false],
    ['./cache', false],
    ['./dashboard', false],
  ])("has types for %s that import Nest's: %s", (entry, importsNest) => {
    const host = ts.createCompilerHost({});
    const program = ts.createProgram(
      [join(ROOT, entries[entry].types.default)],
      { noLib: true, types: [], module: ts.ModuleKind.NodeNext },
      { ...host, fileExists: path => !path.includes('node_modules') && host.fileExists(path) },
    );
    expect(program.getSourceFiles().some(({ text }) => /^import .*'@nestjs/m.test(text))).toBe(importsNest);
  });

  it('has an entry that loads nothing of Nest', () => {
    expect(loadsNest('nestjs-gwyh')).toBe(true);
    expect(loadsNest('nestjs-gwyh/node')).toBe(false);
    expect(loadsNest('nestjs-gwyh/cache')).toBe(false);
    expect(loadsNest('nestjs-gwyh/prometheus')).toBe(false);
    expect(loadsNest('nestjs-gwyh/testing')).toBe(false);
  });
});
