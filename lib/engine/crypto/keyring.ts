import { PreSharedKey, prologue, RAW_KEY_BYTES } from './key-schedule.js';

export type { PreSharedKey };

/**
 * Keys a node accepts at once. A rotation needs two; every further key costs each garbage datagram another 0.6 us of
 * trial opening, and a session is only as strong as the weakest key still accepted.
 */
export const MAX_KEYS = 8;

/** The pre-shared keys of a cluster. Dials use the first; all are accepted. */
export class Keyring {
  private constructor(
    readonly cluster: string,
    readonly prologue: Uint8Array,
    readonly keys: readonly PreSharedKey[],
  ) {}

  /** Throws a RangeError for a cluster name or keys that cannot be used: this is configuration. */
  static derive(cluster: string, rawKeys: readonly Uint8Array[]): Keyring {
    const prologueHash = prologue(cluster);
    if (rawKeys.length < 1 || rawKeys.length > MAX_KEYS) {
      throw new RangeError(`a keyring holds 1 to ${MAX_KEYS} keys, not ${rawKeys.length}`);
    }
    const keys: PreSharedKey[] = [];
    for (const [position, rawKey] of rawKeys.entries()) {
      if (rawKey.length !== RAW_KEY_BYTES) {
        throw new RangeError(`key ${position + 1} is ${rawKey.length} bytes, it must be ${RAW_KEY_BYTES}`);
      }
      const key = new PreSharedKey(rawKey, prologueHash);
      if (!keys.some(other => other.id === key.id)) keys.push(key);
    }
    return new Keyring(cluster, prologueHash, keys);
  }

  /** The key that our own Hellos use. */
  get primary(): PreSharedKey {
    return this.keys[0]!;
  }

  /** The key's index, or -1 if it is not in the keyring. */
  positionOf(keyId: string): number {
    return this.keys.findIndex(key => key.id === keyId);
  }
}
