import { readUint32 } from '../../base/byte-order.js';
import { put } from '../../base/put.js';
import { RateLimit } from './rate-limit.js';

/** Envelopes remembered: 4 s of the highest Ohai rate. The oldest is forgotten first, so a flood cannot grow it. */
export const MAX_ANSWERED_HELLOS = 4_096;

/**
 * Repeated envelopes answered per second when they come from a new address. Otherwise an eavesdropper could block all
 * handshakes by racing a copy of each Hello. Higher values let spoofed replays exhaust the Ohai rate limit.
 */
const COPIES_PER_SECOND = 50;

/**
 * Detects Hellos replayed within the clock skew limit. Keyed by 52 bits of the envelope nonce: a real retransmission
 * has a fresh envelope, which only a key holder can create.
 */
export class AnsweredHellos {
  /** The addresses answered, by nonce fingerprint. */
  private readonly answered = new Map<number, string[]>();
  private readonly copies = new RateLimit(COPIES_PER_SECOND, COPIES_PER_SECOND);

  /** Whether the envelope is a replay that must not be answered. `address` is its source, from `writeAddress()`. */
  has(now: number, nonce: Uint8Array, address: Uint8Array): boolean {
    const addresses = this.answered.get(fingerprint(nonce));
    if (addresses === undefined) return false;
    if (addresses.includes(String.fromCharCode(...address))) return true;
    return !this.copies.take(now);
  }

  add(nonce: Uint8Array, address: Uint8Array): void {
    const id = fingerprint(nonce);
    const addresses = this.answered.get(id) ?? [];
    const recent = [...addresses.slice(-MAX_ADDRESSES + 1), String.fromCharCode(...address)];
    put(this.answered, id, recent, MAX_ANSWERED_HELLOS);
  }
}

/** Addresses remembered for one envelope. */
const MAX_ADDRESSES = 8;

function fingerprint(nonce: Uint8Array): number {
  return (readUint32(nonce, 4) & 0xfffff) * 0x1_0000_0000 + readUint32(nonce, 0);
}
