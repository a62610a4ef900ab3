import { ADDRESS_BYTES } from '../../base/address-bytes.js';
import type { RandomFill } from '../../base/random.js';
import sodium from '../../base/sodium.cjs';
import { cookieMac, MAC_BYTES } from '../key-schedule.js';
import { generateKeyPair, type KeyPair } from './x25519.js';

/**
 * All Ohais of an epoch share the cookie key and the responder's ephemeral key, which avoids generating a key pair per
 * Hello. A longer epoch delays forward secrecy.
 */
export const EPOCH_MS = 60_000;

/** How long an ended epoch is kept for pending handshakes. Must exceed `COOKIE_LIFETIME_MS`. */
const EPOCH_GRACE_MS = 15_000;

/** An OkBoss is accepted this long after its Ohai. Slower paths cannot join; longer gives replays more time. */
export const COOKIE_LIFETIME_MS = 10_000;

export interface CookieEpoch {
  /** One byte on the wire. Wraps after 4 hours at the earliest, long after the keys are wiped. */
  readonly number: number;
  readonly cookieKey: Uint8Array;
  readonly ephemeral: KeyPair;
  readonly createdAt: number;
}

/** The responder's only secrets between an Ohai and its OkBoss. Epochs are made when a Hello needs one. */
export class CookieEpochs {
  private readonly random: RandomFill;
  private current: CookieEpoch | undefined;
  private previous: CookieEpoch | undefined;
  private nextNumber: number | undefined;

  constructor(random: RandomFill) {
    this.random = random;
  }

  /** The epoch for a new Ohai. */
  issue(now: number): CookieEpoch {
    this.timeout(now);
    if (this.current !== undefined && now < this.current.createdAt + EPOCH_MS) return this.current;
    // `timeout` has already zeroed the previous epoch.
    this.previous = this.current;
    this.current = this.create(now);
    return this.current;
  }

  /** The epoch an OkBoss names, unless it is over. */
  find(now: number, number: number): CookieEpoch | undefined {
    this.timeout(now);
    if (this.current?.number === number) return this.current;
    if (this.previous?.number === number) return this.previous;
    return undefined;
  }

  /** Zeroes epochs that are over. */
  timeout(now: number): void {
    if (this.previous !== undefined && now >= endOf(this.previous)) {
      wipeEpoch(this.previous);
      this.previous = undefined;
    }
    if (this.current !== undefined && now >= endOf(this.current)) {
      wipeEpoch(this.current);
      this.current = undefined;
    }
  }

  /** Zeroes all epochs at once. */
  wipe(): void {
    if (this.previous !== undefined) wipeEpoch(this.previous);
    if (this.current !== undefined) wipeEpoch(this.current);
    this.previous = this.current = undefined;
  }

  /** When the next epoch has to be zeroed. */
  deadline(): number {
    if (this.previous !== undefined) return endOf(this.previous);
    return this.current === undefined ? Infinity : endOf(this.current);
  }

  private create(now: number): CookieEpoch {
    const cookieKey = new Uint8Array(MAC_BYTES);
    this.random(cookieKey);
    const ephemeral = generateKeyPair(this.random);
    if (this.nextNumber === undefined) {
      const first = new Uint8Array(1);
      this.random(first);
      this.nextNumber = first[0]!;
    }
    const number = this.nextNumber;
    this.nextNumber = (number + 1) & 0xff;
    return { number, cookieKey, ephemeral, createdAt: now };
  }
}

/** The cookie for a Hello from this address. Recomputed, not remembered, when the OkBoss echoes it. */
export function makeCookie(
  epoch: CookieEpoch,
  address: Uint8Array,
  sentAt: Uint8Array,
  helloMac: Uint8Array,
): Uint8Array {
  return cookieMac(epoch.cookieKey, address.subarray(0, ADDRESS_BYTES), Uint8Array.of(epoch.number), sentAt, helloMac);
}

function endOf(epoch: CookieEpoch): number {
  return epoch.createdAt + EPOCH_MS + EPOCH_GRACE_MS;
}

function wipeEpoch(epoch: CookieEpoch): void {
  sodium.sodium_memzero(epoch.cookieKey);
  sodium.sodium_memzero(epoch.ephemeral.secretKey);
}
