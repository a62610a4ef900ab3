import { writeUint32 } from '../base/byte-order.js';
import sodium from '../base/sodium.cjs';

/**
 * Layout of a data datagram, integers little endian:
 *
 * | offset | bytes | field                                   |
 * | ------ | ----- | --------------------------------------- |
 * | 0      | 4     | the receiver's index, masked            |
 * | 4      | 4     | counter, masked                         |
 * | 8      | 16    | Poly1305 tag                            |
 * | 24     | n     | ciphertext                              |
 *
 * The mask is SipHash-2-4 of the tag, in the manner of QUIC's header protection (RFC 9001 section 5.4): the tag differs
 * in every packet, so the two fields look random. The header needs no authentication of its own: the index picks the
 * key and the counter is the nonce, so changing either makes the tag fail.
 */
export const HEADER_BYTES = 8;
export const TAG_BYTES = 16;

/** Scratch copy of the current datagram's tag. Avoids allocating a view per datagram. */
export const tag = new Uint8Array(TAG_BYTES);

export function readTag(datagram: Uint8Array): void {
  for (let i = 0; i < TAG_BYTES; i++) tag[i] = datagram[HEADER_BYTES + i]!;
}

const mask = new Uint8Array(HEADER_BYTES);
/** Reads without allocating. V8 may box a large integer that a function returns. */
const maskWords = new DataView(mask.buffer);

/** Writes all that precedes the ciphertext: the index, the counter, and the present `tag`. */
export function writeMaskedHeader(buffer: Uint8Array, key: Uint8Array, index: number, counter: number): void {
  buffer.set(tag, HEADER_BYTES);
  sodium.crypto_shorthash(mask, tag, key);
  writeUint32(buffer, 0, index ^ maskWords.getInt32(0, true));
  writeUint32(buffer, 4, counter ^ maskWords.getInt32(4, true));
}

/** Index and counter read last by `readMaskedHeader`: fields of a shared object, so that reading allocates nothing. */
export const unmasked = { index: 0, counter: 0 };

/** Reads index and counter into `unmasked`. The datagram has at least 24 bytes; it is not changed. */
export function readMaskedHeader(datagram: Uint8Array, key: Uint8Array): void {
  readTag(datagram);
  sodium.crypto_shorthash(mask, tag, key);
  for (let i = 0; i < HEADER_BYTES; i++) mask[i]! ^= datagram[i]!;
  unmasked.index = maskWords.getUint32(0, true);
  unmasked.counter = maskWords.getUint32(4, true);
}
