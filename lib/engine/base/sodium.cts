// CommonJS, because an ES module cannot catch a failed static import.

/**
 * The libsodium functions in use; sodium-native ships no types. Each throws on a buffer of the wrong size, so callers
 * check lengths first. Output and input may overlap.
 */
interface Sodium {
  /** c is m + 16 bytes (tag, then ciphertext), n is 24 bytes, k is 32 bytes. */
  crypto_secretbox_easy(c: Uint8Array, m: Uint8Array, n: Uint8Array, k: Uint8Array): void;
  /** m is c - 16 bytes. False, with m untouched, on forgery; throws when c is shorter than 16 bytes. */
  crypto_secretbox_open_easy(m: Uint8Array, c: Uint8Array, n: Uint8Array, k: Uint8Array): boolean;
  /** Like `crypto_secretbox_easy`, with the 16-byte tag separate: c is as long as m. */
  crypto_secretbox_detached(c: Uint8Array, mac: Uint8Array, m: Uint8Array, n: Uint8Array, k: Uint8Array): void;
  /** m is as long as c. False, with m untouched, on forgery. */
  crypto_secretbox_open_detached(m: Uint8Array, c: Uint8Array, mac: Uint8Array, n: Uint8Array, k: Uint8Array): boolean;
  /** Hashes the concatenation of the parts. out is 16 to 64 bytes, k is 16 to 64 bytes. */
  crypto_generichash_batch(out: Uint8Array, parts: readonly Uint8Array[], k?: Uint8Array): void;
  /** SipHash-2-4: out is 8 bytes, k is 16 bytes. */
  crypto_shorthash(out: Uint8Array, input: Uint8Array, k: Uint8Array): void;
  /** All 32 bytes. */
  crypto_scalarmult_base(publicKey: Uint8Array, secretKey: Uint8Array): void;
  /** All 32 bytes. Throws when the result is all zero, which the points of low order cause. */
  crypto_scalarmult(shared: Uint8Array, secretKey: Uint8Array, publicKey: Uint8Array): void;
  /** Constant time; throws when the lengths differ. */
  sodium_memcmp(a: Uint8Array, b: Uint8Array): boolean;
  sodium_memzero(buffer: Uint8Array): void;
  readonly crypto_pwhash_OPSLIMIT_MODERATE: number;
  readonly crypto_pwhash_MEMLIMIT_MODERATE: number;
  readonly crypto_pwhash_ALG_ARGON2ID13: number;
  /** out is 16 bytes or more, salt is 16 bytes. */
  crypto_pwhash_async(
    out: Uint8Array,
    password: Uint8Array,
    salt: Uint8Array,
    operations: number,
    memory: number,
    algorithm: number,
  ): Promise<void>;
}

function loadSodium(): Sodium {
  try {
    return require('sodium-native') as Sodium;
  } catch (error) {
    const cause = rootCauseOf(error as NodeJS.ErrnoException);
    const fix =
      cause.code === 'ERR_DLOPEN_DISABLED' || cause.code === 'ERR_ACCESS_DENIED'
        ? "If you use Node.js's permission model, it needs --allow-addons, " +
          'and on Linux --allow-fs-read=/etc/alpine-release. '
        : 'If you bundle the application, mark "sodium-native" as external and deploy it in node_modules. ';
    const reason = String(cause.message).split('\n')[0];
    // oxlint-disable-next-line preserve-caught-error -- The cause lists dozens of paths, which would bury the remedy.
    throw new Error(
      `nestjs-gwyh cannot load its native addon "sodium-native" (${reason}). ${fix}` +
        'Otherwise see the supported platforms in nestjs-gwyh/docs/guides/installation.md.',
    );
  }
}

/** The innermost error, which is the dynamic linker's if a binary was found. */
function rootCauseOf(error: NodeJS.ErrnoException): NodeJS.ErrnoException {
  return error.cause ? rootCauseOf(error.cause as Error) : error;
}

export = loadSodium();
