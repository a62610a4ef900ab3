import type { RandomFill } from '../../base/random.js';
import sodium from '../../base/sodium.cjs';
import { MAC_BYTES } from '../key-schedule.js';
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
  /** The current epoch, preceded by the previous one until that is over. */
  private readonly epochs: CookieEpoch[] = [];
  private nextNumber: number | undefined;

  constructor(private readonly random: RandomFill) {}

  /** The epoch for a new Ohai. */
  issue(now: number): CookieEpoch {
    this.timeout(now);
    if (now >= (this.epochs.at(-1)?.createdAt ?? -Infinity) + EPOCH_MS) this.epochs.push(this.create(now));
    return this.epochs.at(-1)!;
  }

  /** The epoch an OkBoss names, unless it is over. */
  find(now: number, number: number): CookieEpoch | undefined {
    this.timeout(now);
    return this.epochs.find(epoch => epoch.number === number);
  }

  /** Zeroes epochs that are over. */
  timeout(now: number): void {
    while (this.epochs.length > 0 && now >= this.deadline()) {
      const { cookieKey, ephemeral } = this.epochs.shift()!;
      sodium.sodium_memzero(cookieKey);
      sodium.sodium_memzero(ephemeral.secretKey);
    }
  }

  /** When the next epoch has to be zeroed. */
  deadline(): number {
    return this.epochs.length === 0 ? Infinity : this.epochs[0]!.createdAt + EPOCH_MS + EPOCH_GRACE_MS;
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
