import { readFileSync, realpathSync } from 'node:fs';
import { dirname, join, sep } from 'node:path';
import { fitsBytes, GwyhOptionsError } from '../../shared/index.js';
import { unquote } from './spelling.js';

/** The longest name that npm allows. */
const MAX_SERVICE_BYTES = 214;

interface Manifest {
  readonly name?: unknown;
  readonly version?: unknown;
  readonly workspaces?: unknown;
}

interface Application {
  readonly name?: string;
  readonly version?: string;
}

let own: Application | undefined;

export function ownApplication(): Application {
  own ??= findApplication(process.argv[1], process.cwd());
  return own;
}

export function parseService(value: unknown, source: string): string {
  const name = typeof value === 'string' ? unquote(value) : value;
  if (isServiceName(name)) return name;
  const fix = `use a name of 1 to ${MAX_SERVICE_BYTES} bytes without control characters.`;
  throw new GwyhOptionsError(source, value, fix);
}

function isServiceName(name: unknown): name is string {
  return typeof name === 'string' && fitsBytes(name, MAX_SERVICE_BYTES) && /^[^\p{Cc}\p{Cs}]+$/u.test(name);
}

/**
 * Reads the nearest package.json with a name, above the main script or else the working directory. A script in
 * node_modules is a test runner or a process manager, not the application.
 */
export function findApplication(script: string | undefined, cwd: string): Application {
  const folder = script && realFolderOf(script);
  const starts = folder && !folder.split(sep).includes('node_modules') ? [folder, cwd] : [cwd];
  for (const candidate of starts.flatMap(foldersAbove)) {
    const { name, version } = manifestOf(candidate) ?? {};
    if (!isServiceName(name)) continue;
    return { name, version: isServiceName(version) ? version : undefined };
  }
  return {};
}

/** The folder and all its parents, innermost first. */
export function foldersAbove(folder: string): string[] {
  return dirname(folder) === folder ? [folder] : [folder, ...foldersAbove(dirname(folder))];
}

export function manifestOf(folder: string): Manifest | undefined {
  try {
    return (JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')) as Manifest | null) ?? undefined;
  } catch {
    return undefined;
  }
}

/** `node .` and `node dist/main` leave a folder and a path without its extension in `argv`. */
function realFolderOf(script: string): string {
  try {
    const path = realpathSync(script);
    return manifestOf(path) === undefined ? dirname(path) : path;
  } catch {
    return dirname(script);
  }
}
