import { Keyring } from '../../../lib/engine/crypto/keyring.js';
import { bytesOf } from './seeded-random.js';

/** Keys named by one byte each. */
export function keyringOf(keys: number[], cluster = 'default'): Keyring {
  return Keyring.derive(
    cluster,
    keys.map(key => bytesOf(key, 32)),
  );
}
