import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import compiler from '@typescript/native';
import ts from 'typescript';

/** The last release, which is the only one that shares a cluster with the working tree. */
export const [[RELEASE, COMMIT]] = Object.entries(JSON.parse(readFileSync(join(import.meta.dirname, 'releases.json'))));

/** The version name of the working tree. */
export const CURRENT = 'current';
export const VERSIONS = [RELEASE, CURRENT];

const ROOT = join(import.meta.dirname, '../../..');

/** Inside the checkout, so that all versions find Nest and sodium-native in its node_modules. */
const WORK = join(ROOT, 'dist/compat');

export const appDirectory = version => join(WORK, 'apps', version);
export const packageDirectory = version => join(appDirectory(version), 'node_modules/nestjs-gwyh');
export const load = (version, part) =>
  import(pathToFileURL(join(packageDirectory(version), 'dist/lib', part, 'index.js')));
export const readManifest = version => JSON.parse(readFileSync(join(packageDirectory(version), 'package.json')));

/** Without the caller's GWYH_* variables, which could point the nodes at a real cluster. */
export const ENVIRONMENT = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !name.startsWith('GWYH_')),
);

/** The import specifiers of a version's entry points. */
export function entryPoints(version) {
  return Object.keys(readManifest(version).exports)
    .filter(path => !path.endsWith('.json'))
    .map(path => `nestjs-gwyh${path.slice(1)}`);
}

/** The declaration file that an application on this version gets for an entry point, if there is one. */
export function resolveDeclarations(version, specifier) {
  const importer = join(appDirectory(version), 'instance.mjs');
  const options = { module: ts.ModuleKind.NodeNext };
  return ts.resolveModuleName(specifier, importer, options, ts.sys, undefined, undefined, ts.ModuleKind.ESNext)
    .resolvedModule?.resolvedFileName;
}

/** Resolves with the standard output. */
export async function run(command, parameters, { cwd = ROOT, variables } = {}) {
  try {
    const options = { cwd, env: { ...ENVIRONMENT, ...variables }, timeout: 300_000 };
    return (await promisify(execFile)(command, parameters, options)).stdout;
  } catch (error) {
    throw new Error(`${error.message}${error.stdout ?? ''}`, { cause: error });
  }
}

/** Runs a version's `nestjs-gwyh` command. */
export function runCommand(version, parameters, variables) {
  const program = join(packageDirectory(version), readManifest(version).bin['nestjs-gwyh']);
  return run(process.execPath, [program, ...parameters], { variables });
}

export function compile(project, ...flags) {
  return run(process.execPath, [join(ROOT, 'node_modules/@typescript/native/bin/tsc'), '-p', project, ...flags]);
}

/** Extracts paths of the release from git history into an empty directory. */
export async function extractRelease(directory, paths) {
  await run('git', ['cat-file', '-e', COMMIT]).catch(() => {
    throw new Error(`Commit ${COMMIT} is not in the git history. Use a full clone, or run "git fetch --unshallow".`);
  });
  rmSync(directory, { recursive: true, force: true });
  mkdirSync(directory, { recursive: true });
  await run('git', ['archive', '-o', join(directory, 'release.tar'), COMMIT, ...paths]);
  await run('tar', ['-xf', 'release.tar'], { cwd: directory });
}

/** Sets up the same application once for each version, with that version as its `nestjs-gwyh`. */
export async function installVersions(versions) {
  rmSync(join(WORK, 'apps'), { recursive: true, force: true });
  await Promise.all(
    versions.map(async version => {
      const source = await (version === CURRENT ? buildWorkingTree() : buildRelease());
      cpSync(join(import.meta.dirname, 'app'), appDirectory(version), { recursive: true });
      // Without its own manifest, the application would resolve `nestjs-gwyh` to the checkout by self-reference.
      writeFileSync(join(appDirectory(version), 'package.json'), JSON.stringify({ type: 'module' }));
      for (const path of ['package.json', 'dist/lib']) {
        cpSync(join(source, path), join(packageDirectory(version), path), { recursive: true });
      }
      if (version === RELEASE) addKeyv5(packageDirectory(version));
    }),
  );
}

/** The release depends on it, and the checkout has Keyv 6. */
function addKeyv5(directory) {
  cpSync(join(ROOT, 'node_modules/keyv-5'), join(directory, 'node_modules/keyv'), { recursive: true });
}

/** The published build, because bundling can change names and the order in which modules load. */
async function buildWorkingTree() {
  await run(process.execPath, ['lib/build.mjs']);
  return ROOT;
}

/** A release never changes, so later runs reuse its build. */
async function buildRelease() {
  const directory = join(WORK, 'builds', `${COMMIT}-keyv-5-typescript-${compiler.version}`);
  if (existsSync(directory)) return directory;
  const partial = `${directory}.partial`;
  await extractRelease(partial, ['lib', 'package.json', 'tsconfig.json']);
  await compile(join(partial, 'lib'), '--noCheck');
  addKeyv5(partial);
  renameSync(partial, directory);
  return directory;
}
