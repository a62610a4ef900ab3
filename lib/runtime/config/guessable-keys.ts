import { KEYS_FILE_VARIABLE } from './option-table.js';
import { unquote } from './spelling.js';

// A match stops the application, so these patterns must not match a randomly generated passphrase.

/** A recorded handshake allows offline guessing. */
export const MIN_PASSPHRASE = 16;

/** A variable or template that nothing has filled in. */
const TEMPLATE =
  /\$[{(][A-Z][A-Z\d_]{3,}[})]|^\$[{(][\w .:/-]+[})]$|^\$?\{\{.*\}\}$|^\$(?:[A-Z\d_]+|[a-z_]+)$|^%\w+%$|^<[\w .:-]+>$/;
const MISSING_VALUE = /^(?:undefined|null|\[object \w+\])$/;

/** Text that has only these words comes from an example, such as `your-secret-key-here`. */
const STOCK_WORDS =
  'a|change|cluster|dev|example|goes|gwyh|here|in|insert|is|key|keys|me|my|passphrase|password|placeholder|please|' +
  'production|replace|secret|super|test|the|this|todo|with|your';
const EXAMPLE = new RegExp(`^(?:(?:${STOCK_WORDS})[-_ .!]*)+\\d{0,4}$`, 'i');

const SECRET_REFERENCE = /^(?:[a-z][\w+-]*:\/\/|arn:aws|vault:|projects\/[\w-]+\/secrets\/|@Microsoft\.KeyVault\()/;

const PATH = /^(?:\.{0,2}\/|~\/|[A-Za-z]:\\|file:\/)[\w./\\ -]+$/;
const BASE64 = /^[A-Za-z\d/]+$/;

/** One in 64 Base64 texts starts with a slash. It is a path only if it is made of words, or starts in a usual folder. */
const UNMISTAKABLE_PATH = /^(?:\/[a-z]+){2,}$|^\/(?:etc|home|mnt|opt|run|secrets|tmp|Users|var)\//;

/** Says why a passphrase can be guessed, without quoting it. Undefined if it cannot. */
export function findWeakness(passphrase: string): string | undefined {
  const text = unquote(passphrase);
  if ([TEMPLATE, MISSING_VALUE, EXAMPLE].some(pattern => pattern.test(text))) return 'looks like a placeholder';
  if (isFilePath(text)) return `looks like a file path (${KEYS_FILE_VARIABLE} reads keys from a file)`;
  if (SECRET_REFERENCE.test(text)) return 'looks like an unresolved reference to a secret';
  if (passphrase.length < MIN_PASSPHRASE) return 'is too short';
  return undefined;
}

export function isFilePath(text: string): boolean {
  return PATH.test(text) && (!BASE64.test(text) || UNMISTAKABLE_PATH.test(text));
}
