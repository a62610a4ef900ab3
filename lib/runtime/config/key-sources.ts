import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { MAX_KEYS } from '../../engine/index.js';
import { GwyhOptionsError, Log, REDACTED } from '../../shared/index.js';
import { KEY_FIX, rawBytes } from './cluster-keys.js';
import { findWeakness, isFilePath, MIN_PASSPHRASE } from './guessable-keys.js';
import type { Environment } from './option-reader.js';
import { KEYS_FILE_VARIABLE } from './option-table.js';
import { Secret } from './secret.js';
import { findMistake, isUnset, parseJsonArray, unquote } from './spelling.js';

// A passphrase in an array or in GWYH_KEYS is never cleaned up, however odd it looks: released versions derive the key
// from that exact text, so any other reading would split a cluster during an upgrade.

const MAX_FILE_BYTES = 65_536;
const RAW_PREFIX = /^(?:hex|base64):/;
const EMBEDDED_RAW_KEY = /(?:hex|base64)\s*[:=]\s*[\w+/-]{40}/i;
const RAW_FIX = 'use "hex:" with 64 hex digits or "base64:" with 32 bytes in base64, without quotes or other text.';
const SILENT = new Log({ warn() {} }, []);

/** Reads keys from the option, GWYH_KEYS or GWYH_KEYS_FILE, in that order. */
export function resolveKeys(option: unknown, environment: Environment, logger: Log): string[] | undefined {
  const value = reveal(option);
  if (value !== undefined) return parseKeys(value, logger);
  const { GWYH_KEYS: list, [KEYS_FILE_VARIABLE]: path = '' } = environment;
  if (list?.trim()) {
    const entries = list.split(',').map(entry => entry.trim());
    const keys = checkKeys(entries.filter(Boolean), 'GWYH_KEYS', logger);
    if (!isUnset(path)) reportIgnoredFile(unquote(path), keys, logger);
    return keys;
  }
  if (isUnset(path)) return undefined;
  return parseKeyFile(unquote(path), readKeyFile(unquote(path)), logger);
}

/** The absolute path of the key file, if that is the source that `resolveKeys()` uses. */
export function keyFilePath(option: unknown, environment: Environment): string | undefined {
  const { GWYH_KEYS: list, [KEYS_FILE_VARIABLE]: path = '' } = environment;
  return reveal(option) !== undefined || list?.trim() || isUnset(path) ? undefined : resolve(unquote(path));
}

/** Reads the key file without blocking or warning. Returns undefined for a pipe or device, which is read only once. */
export async function reloadKeyFile(path: string): Promise<string[] | undefined> {
  const fail = (error: unknown): never => {
    throw unreadableFile(path, error);
  };
  const stats = await stat(path).catch(fail);
  if (!stats.isFile() && !stats.isDirectory()) return undefined;
  checkFileSize(path, stats.size);
  return parseKeyFile(path, await readFile(path).catch(fail), SILENT);
}

/** Reads an array of keys, or text in the key file format. Errors and warnings never quote a key. */
export function parseKeys(value: unknown, logger: Log): string[] {
  return checkKeys(typeof value === 'string' ? splitKeyText(value, 'keys') : value, 'keys', logger);
}

/** A key that was removed from the file would stay valid. But a start script may have copied the file into GWYH_KEYS. */
function reportIgnoredFile(path: string, keys: readonly string[], logger: Log): void {
  let hasOtherKeys = false;
  try {
    // Opening a pipe would block.
    hasOtherKeys = statSync(path).isFile() && parseKeyFile(path, readKeyFile(path), SILENT).join() !== keys.join();
  } catch {
    // GWYH_KEYS may stand in for a secret that is not mounted.
  }
  const message = `GWYH_KEYS is set, so the keys in ${KEYS_FILE_VARIABLE} are ignored. Set only one of the two.`;
  logger[hasOtherKeys ? 'refuse' : 'warn']('GWYH_CONFIG_KEY_FILE_IGNORED', message);
}

function reveal(option: unknown): unknown {
  return (option instanceof Secret ? option.reveal() : option) ?? undefined;
}

function checkKeys(entries: unknown, source: string, logger: Log): string[] {
  const keys = Array.isArray(entries)
    ? [...entries].flatMap((entry, i) => readEntry(entry, `${source}[${i}]`, logger))
    : [];
  if (keys.length < 1 || keys.length > MAX_KEYS) {
    const fix = `found ${keys.length} keys. Use a list of 1 to ${MAX_KEYS} keys, the primary key first.`;
    throw new GwyhOptionsError(source, REDACTED, fix);
  }
  return keys;
}

function readEntry(entry: unknown, source: string, logger: Log): string[] {
  if (entry === undefined) {
    throw new GwyhOptionsError(source, entry, 'a key must be a string. Is the environment variable set?');
  }
  if (typeof entry !== 'string') throw new GwyhOptionsError(source, REDACTED, 'a key must be a string.');
  if (rawBytes(entry) !== undefined) return [entry];
  if (RAW_PREFIX.test(entry)) {
    const keys = entry
      .replace(/:\s+/g, ':')
      .split(/[\s,;]+/)
      .filter(Boolean);
    if (keys.every(key => rawBytes(key) !== undefined)) return keys;
    throw new GwyhOptionsError(source, REDACTED, RAW_FIX);
  }
  const weakness = findWeakness(entry);
  if (weakness !== undefined) {
    const fix = `${KEY_FIX} A passphrase needs at least ${MIN_PASSPHRASE} characters.`;
    throw new GwyhOptionsError(source, REDACTED, `the key ${weakness}, so it can be guessed. ${fix}`);
  }
  const mistake = findPassphraseMistake(entry);
  if (mistake !== undefined) {
    logger.warn(
      'GWYH_CONFIG_KEY_SUSPICIOUS',
      `${source} ${mistake}. The text is used as a passphrase exactly as written. Correcting it changes the key, so ` +
        'use key rotation in a running cluster.',
    );
  }
  return [entry];
}

function findPassphraseMistake(passphrase: string): string | undefined {
  if (/^(?:0x)?[0-9a-f]{64}$/i.test(passphrase)) return 'looks like a raw key without the "hex:" prefix';
  if (/^[\w+/-]{43}=$/.test(passphrase)) return 'looks like a raw key without the "base64:" prefix';
  const hasRawKey = EMBEDDED_RAW_KEY.test(passphrase) || RAW_PREFIX.test(passphrase.toLowerCase());
  const misplaced = 'looks like a raw key, but does not start with lowercase "hex:" or "base64:"';
  return findMistake(passphrase) ?? (hasRawKey ? misplaced : undefined);
}

/** The key file format: a JSON array, or keys separated by line breaks or commas, with `#` comment lines. */
function splitKeyText(text: string, source: string): unknown[] {
  const lines = text
    .split(/\r\n?|\n/)
    .map((line, i) => ({ line: line.trim(), number: i + 1 }))
    .filter(({ line }) => line !== '' && !line.startsWith('#'));
  if (lines.length === 0) {
    throw new GwyhOptionsError(source, REDACTED, 'it is empty or has only "#" comment lines. Add a key.');
  }
  const content = lines.map(({ line }) => line).join('\n');
  const array = parseJsonArray(content);
  if (array !== undefined) return array;
  if (/^\[\s*["']/m.test(content)) {
    const fix = 'it is not a valid JSON array. Check the double quotes, commas and brackets, and remove other text.';
    throw new GwyhOptionsError(source, REDACTED, fix);
  }
  return lines.flatMap(({ line, number }) => {
    const invalid = (fix: string): Error => new GwyhOptionsError(source, REDACTED, `line ${number} ${fix}`);
    const entries = unquote(line).split(',').map(unquote).filter(Boolean);
    return entries.map(entry => {
      if (RAW_PREFIX.test(entry.toLowerCase()))
        return entry.replace(/\b(?:hex|base64):/gi, prefix => prefix.toLowerCase());
      if (EMBEDDED_RAW_KEY.test(entry)) throw invalid(`has text before the key: ${RAW_FIX}`);
      if (line.includes(',')) {
        throw invalid('has a comma that could separate keys or belong to a passphrase. Use a JSON array.');
      }
      // Otherwise a heading or a note would become an accepted key that anyone can guess.
      if (lines.length > 1 && !/^["']/.test(line)) {
        throw invalid('is not a "hex:" or "base64:" key. Quote it if it is a passphrase, or start it with "#".');
      }
      return entry;
    });
  });
}

function parseKeyFile(path: string, bytes: Buffer, logger: Log): string[] {
  // Windows PowerShell redirects output as UTF-16 with a byte order mark.
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  const text = new TextDecoder(encoding).decode(bytes);
  if (/\uFFFD|(?!\s)\p{Cc}/u.test(text))
    throw invalidFile(
      path,
      'the file is not UTF-8 or has control characters. Save it as UTF-8; write a binary key as "hex:...".',
    );
  return checkKeys(splitKeyText(text, KEYS_FILE_VARIABLE), KEYS_FILE_VARIABLE, logger);
}

function checkFileSize(path: string, size: number): void {
  if (size > MAX_FILE_BYTES)
    throw invalidFile(path, `the file is larger than ${MAX_FILE_BYTES} bytes. Check its path.`);
}

function unreadableFile(path: string, error: unknown): Error {
  const { code } = error as NodeJS.ErrnoException;
  const fix = code === 'ERR_ACCESS_DENIED' ? 'Allow it with --allow-fs-read.' : 'Check its path and permissions.';
  return invalidFile(path, `reading the file failed (${code}). ${fix}`);
}

function invalidFile(path: string, fix: string): Error {
  // The variable may hold the key itself by mistake.
  return new GwyhOptionsError(KEYS_FILE_VARIABLE, isFilePath(path) ? path : REDACTED, fix);
}

/** Pipes and devices report no size, so the limit applies while reading. */
function readKeyFile(path: string): Buffer {
  const buffer = Buffer.alloc(MAX_FILE_BYTES + 1);
  let length = 0;
  let file: number | undefined;
  try {
    file = openSync(path, 'r');
    while (length < buffer.length) {
      const count = readSync(file, buffer, length, buffer.length - length, null);
      if (count === 0) break;
      length += count;
    }
  } catch (error) {
    throw unreadableFile(path, error);
  } finally {
    if (file !== undefined) closeSync(file);
  }
  checkFileSize(path, length);
  return buffer.subarray(0, length);
}
