import { createHash } from 'node:crypto';
import { Keyring, passphraseSalt, sodium } from '../../engine/index.js';
import { consoleLogger, GwyhOptionsError, type Log, REDACTED } from '../../shared/index.js';

export const KEY_FIX = 'Make a key with "nestjs-gwyh keygen", or use "hex:" with the output of "openssl rand -hex 32".';

const RAW_KEY_BYTES = 32;

/** The publicly known key of nodes without keys, which only bind loopback. */
const KEYLESS = new TextEncoder().encode('gwyh: loopback only, no secret!!');

/**
 * Derives the keyring. Each passphrase takes about half a second in the thread pool, once per process. Passphrases are
 * derived in sequence because each needs 256 MiB.
 */
export async function makeKeyring(cluster: string, keys: readonly string[] | undefined, log?: Log): Promise<Keyring> {
  if (keys === undefined) return Keyring.derive(cluster, [KEYLESS]);
  const raw: Uint8Array[] = [];
  for (const key of keys) raw.push(rawBytes(key) ?? (await stretch(key, cluster, log)));
  return Keyring.derive(cluster, raw);
}

/** Truncated one-way hashes of each key and the cluster name. */
export function fingerprintsOf({ keys }: Keyring): string[] {
  return keys.map(key => key.id.slice(0, 8));
}

export function describeKeys([primary, ...others]: readonly string[]): string {
  if (primary === undefined) return 'no keys (loopback only)';
  return `key fingerprint ${primary}${others.length > 0 ? ` (also accepted: ${others.join(', ')})` : ''}`;
}

/** Decodes a `hex:` or `base64:` key. Returns undefined for any other text. */
export function rawBytes(key: string): Uint8Array | undefined {
  const hex = /^hex:([0-9a-f]{64})$/i.exec(key)?.[1];
  if (hex !== undefined) return Uint8Array.from(Buffer.from(hex, 'hex'));
  const base64 = /^base64:([A-Za-z0-9+/_-]+={0,2})$/.exec(key)?.[1];
  if (base64 === undefined) return undefined;
  const bytes = Uint8Array.from(Buffer.from(base64, 'base64'));
  return bytes.length === RAW_KEY_BYTES ? bytes : undefined;
}

const stretched = new Map<string, Promise<Uint8Array>>();

/** Maximum number of cached passphrase derivations. */
const MAX_STRETCHED = 64;

/** Argon2id with the moderate limits of libsodium (3 passes over 256 MiB), salted with the cluster's name. */
function stretch(passphrase: string, cluster: string, log: Log | undefined): Promise<Uint8Array> {
  const id = createHash('sha256')
    .update(JSON.stringify([cluster, passphrase]))
    .digest('base64');
  const known = stretched.get(id);
  if (known !== undefined) return known;
  if (log !== undefined) warnOfLowMemory(log);
  const raw = new Uint8Array(RAW_KEY_BYTES);
  const password = Buffer.from(passphrase.normalize('NFKC'));
  const done = sodium
    .crypto_pwhash_async(
      raw,
      password,
      passphraseSalt(cluster),
      sodium.crypto_pwhash_OPSLIMIT_MODERATE,
      sodium.crypto_pwhash_MEMLIMIT_MODERATE,
      sodium.crypto_pwhash_ALG_ARGON2ID13,
    )
    .then(
      () => raw,
      () => {
        // The parameters are fixed, so only the allocation can fail. libsodium reports no more than "status: -1".
        const fix = 'deriving a key from a passphrase needs 256 MiB of memory. Raise the limit, or use a "hex:" key.';
        throw new GwyhOptionsError('keys', REDACTED, fix);
      },
    );
  if (stretched.size >= MAX_STRETCHED) stretched.clear();
  stretched.set(id, done);
  done.catch(() => stretched.delete(id));
  return done;
}

/** Under a container's limit the allocation succeeds, and the kernel then kills the process without a word. */
function warnOfLowMemory(log: Log): void {
  // This may be a soft limit, which kills nothing. Without a limit, it is 0, undefined or huge.
  const limit = process.constrainedMemory() || Infinity;
  if (limit === Infinity || process.memoryUsage.rss() + sodium.crypto_pwhash_MEMLIMIT_MODERATE <= limit) return;
  const message =
    'Deriving a key from a passphrase takes 256 MiB of memory on top of what the process uses, and its limit is ' +
    `${Math.round(limit / 2 ** 20)} MiB. If that is a hard limit, the system kills the process now. ` +
    `Raise the limit, or use a "hex:" key.`;
  log.warn('GWYH_CONFIG_PASSPHRASE_MEMORY', message);
  // The application's logger may buffer its lines until the start has ended.
  log.to(consoleLogger).warn('GWYH_CONFIG_PASSPHRASE_MEMORY', message);
}
