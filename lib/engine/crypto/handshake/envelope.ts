import type { RandomFill } from '../../base/random.js';
import sodium from '../../base/sodium.cjs';
import type { PreSharedKey } from '../keyring.js';

/**
 * The envelope makes handshake datagrams look random. See "Datagrams" in docs/internals/protocol/handshake.md. Its key
 * is found by trial. A cache per address would save little, and unauthenticated senders could fill it.
 */
export const ENVELOPE_NONCE_BYTES = 24;
export const BOX_TAG_BYTES = 16;
export const ENVELOPE_OVERHEAD = ENVELOPE_NONCE_BYTES + BOX_TAG_BYTES;

/** Handshake datagram sizes. The min is a GoTeam without payload; the max must fit a full OkBoss (1,164 bytes). */
export const MIN_HANDSHAKE_DATAGRAM = 100;
export const MAX_HANDSHAKE_DATAGRAM = 1_500;

/** What a received envelope was sealed with. */
export interface Seal {
  readonly key: PreSharedKey;
  readonly nonce: Uint8Array;
}

/** An envelope being written: the nonce is drawn, the body is zero. */
interface OpenEnvelope {
  readonly datagram: Uint8Array;
  readonly nonce: Uint8Array;
  readonly body: Uint8Array;
}

export function startEnvelope(bodyLength: number, random: RandomFill): OpenEnvelope {
  const datagram = new Uint8Array(ENVELOPE_OVERHEAD + bodyLength);
  const nonce = datagram.subarray(0, ENVELOPE_NONCE_BYTES);
  random(nonce);
  return { datagram, nonce, body: datagram.subarray(ENVELOPE_OVERHEAD) };
}

/** Encrypts the body in place. */
export function sealEnvelope(envelope: OpenEnvelope, key: PreSharedKey): Uint8Array {
  const box = envelope.datagram.subarray(ENVELOPE_NONCE_BYTES);
  sodium.crypto_secretbox_easy(box, envelope.body, envelope.nonce, key.envelope);
  return envelope.datagram;
}

/** Opens a datagram of handshake size into `body` (its length less the overhead). Returns the key that fitted. */
export function openEnvelope(
  datagram: Uint8Array,
  body: Uint8Array,
  keys: readonly PreSharedKey[],
): PreSharedKey | undefined {
  if (datagram.length < ENVELOPE_OVERHEAD || body.length !== datagram.length - ENVELOPE_OVERHEAD) return undefined;
  const nonce = datagram.subarray(0, ENVELOPE_NONCE_BYTES);
  const box = datagram.subarray(ENVELOPE_NONCE_BYTES);
  return keys.find(key => sodium.crypto_secretbox_open_easy(body, box, nonce, key.envelope));
}

/** Seals the inner box of an OkBoss or GoTeam in place. The plaintext starts at `box[16]`. */
export function sealInnerBox(box: Uint8Array, nonce: Uint8Array, key: Uint8Array): void {
  sodium.crypto_secretbox_easy(box, box.subarray(BOX_TAG_BYTES), nonce, key);
}

/** Opens an inner box into a new buffer. */
export function openInnerBox(box: Uint8Array, nonce: Uint8Array, key: Uint8Array): Uint8Array | undefined {
  if (box.length < BOX_TAG_BYTES) return undefined;
  const plaintext = new Uint8Array(box.length - BOX_TAG_BYTES);
  return sodium.crypto_secretbox_open_easy(plaintext, box, nonce, key) ? plaintext : undefined;
}
