import { createWriteStream } from 'node:fs';
import type { Writable } from 'node:stream';
import { escapeControls } from '../shared/index.js';

/**
 * Outside Windows, Node.js writes to a terminal synchronously. A slow or paused one would stall the node, which the
 * cluster would then suspect, so the thread pool does the writing. One stream keeps the order of the lines.
 */
const [terminalFd] = [process.stdout, process.stderr].flatMap(({ isTTY, fd }) => (isTTY ? fd : []));
const terminal =
  terminalFd === undefined || process.platform === 'win32'
    ? undefined
    : createWriteStream('', { fd: terminalFd, autoClose: false });

export const [stdout, stderr] = [process.stdout, process.stderr].map(
  (stream): Writable => (stream.isTTY && terminal) || stream,
);

export function print(line: string): void {
  stdout.write(`${escapeControls(line)}\n`);
}

export function printError(line: string): void {
  stderr.write(`${escapeControls(line)}\n`);
}

export function printTable(head: readonly string[], rows: readonly (readonly string[])[]): void {
  const lines = [head, ...rows].map(row => row.map(escapeControls));
  const widths = head.map((_, i) => Math.max(...lines.map(line => line[i].length)));
  for (const line of lines) {
    const cells = line.map((cell, i) => cell.padEnd(widths[i]));
    print(cells.join('  ').trimEnd());
  }
}

/** One line of JSON that also shows the payload types that JSON lacks. */
export function toJson(root: unknown): string {
  return JSON.stringify(root ?? null, function (this: Record<string, unknown>, key, value: unknown) {
    const original = this[key];
    if (original instanceof Uint8Array) return `base64:${Buffer.from(original).toString('base64')}`;
    if (value instanceof Map || value instanceof Set) return [...value];
    if (isErrorLike(value)) return { ...value, name: value.name, message: value.message };
    const isInfinite = typeof value === 'number' && !Number.isFinite(value);
    return isInfinite || typeof value === 'bigint' || value instanceof RegExp ? String(value) : value;
  });
}

/** An Error in a reply arrives as a plain object, whose name and message may not be enumerable. */
function isErrorLike(value: unknown): value is Error {
  return value instanceof Error || (typeof value === 'object' && value !== null && Object.hasOwn(value, 'message'));
}

export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : toJson(error);
}

export function shortId(id: string): string {
  return id.slice(0, 8);
}

export function formatDuration(ms: number): string {
  const units = Object.entries({ d: 86_400_000, h: 3_600_000, m: 60_000 });
  const [unit, size] = units.find(([, size]) => ms >= 2 * size) ?? ['s', 1_000];
  return `${Math.floor(ms / size)}${unit}`;
}
