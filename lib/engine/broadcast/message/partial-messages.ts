import type { OriginStream } from '../stream/origin-stream.js';

const SLOT_BYTES = 8;

/** A partly received message. Its parts are views of their datagrams, joined on completion. */
export class PartialMessage {
  readonly parts: (Uint8Array | undefined)[] = [];
  received = 0;
  payloadBytes = 0;
  zones: readonly string[] | undefined;
  /** Set if the message is inconsistent, too large or evicted. Its further segments are dropped. */
  isRefused = false;
  /** Neighbours in the list. */
  older: PartialMessage | undefined;
  newer: PartialMessage | undefined;
  /** The next one in its chain. */
  next: PartialMessage | undefined;

  /** @param tag the stream's tag when the message began. It changes when the origin restarts. */
  constructor(
    readonly stream: OriginStream,
    readonly tag: number,
    readonly start: number,
    readonly count: number,
    readonly hops: number,
    public progressAt: number,
  ) {
    this.parts.length = count;
  }

  /** Memory it holds: the payloads and a slot for each segment. */
  get footprint(): number {
    return this.payloadBytes + SLOT_BYTES * this.parts.length;
  }
}

/** Hash buckets, a power of two. Trades memory against lookup time with thousands of partial messages. */
const CHAINS = 256;

/**
 * Partial messages by tag and first sequence, the refused ones first and then by age. Not a Map, because one
 * that is repeatedly emptied allocates in the old generation and triggers full garbage collections.
 */
export class PartialMessages {
  private readonly chains: (PartialMessage | undefined)[] = Array.from({ length: CHAINS });
  oldest: PartialMessage | undefined;
  private newest: PartialMessage | undefined;
  /** The refused messages come first in the list, and this is the one after them. */
  oldestActive: PartialMessage | undefined;
  size = 0;

  find(tag: number, start: number): PartialMessage | undefined {
    let message = this.chains[chainOf(tag, start)];
    while (message !== undefined && (message.start !== start || message.tag !== tag)) message = message.next;
    return message;
  }

  add(message: PartialMessage): void {
    const chain = chainOf(message.tag, message.start);
    message.next = this.chains[chain];
    this.chains[chain] = message;
    this.link(message, undefined);
    this.oldestActive ??= message;
    this.size++;
  }

  /** Moves the message behind the other refused ones, so that a search for memory to free need not pass them. */
  refuse(message: PartialMessage): void {
    this.unlink(message);
    this.link(message, this.oldestActive);
    message.isRefused = true;
  }

  remove(message: PartialMessage): void {
    this.unlink(message);
    const chain = chainOf(message.tag, message.start);
    const first = this.chains[chain]!;
    if (first === message) this.chains[chain] = message.next;
    else {
      let before = first;
      while (before.next !== message) before = before.next!;
      before.next = message.next;
    }
    // A removed message must not keep others alive.
    message.older = message.newer = message.next = undefined;
    this.size--;
  }

  /** Iterates from the oldest. The current message may be removed. */
  *[Symbol.iterator](): IterableIterator<PartialMessage> {
    for (let message = this.oldest; message !== undefined;) {
      const { newer }: PartialMessage = message;
      yield message;
      message = newer;
    }
  }

  /** Inserts the message before `newer`, or at the end. */
  private link(message: PartialMessage, newer: PartialMessage | undefined): void {
    const older = newer === undefined ? this.newest : newer.older;
    message.older = older;
    message.newer = newer;
    if (older === undefined) this.oldest = message;
    else older.newer = message;
    if (newer === undefined) this.newest = message;
    else newer.older = message;
  }

  private unlink(message: PartialMessage): void {
    const { older, newer } = message;
    if (older === undefined) this.oldest = newer;
    else older.newer = newer;
    if (newer === undefined) this.newest = older;
    else newer.older = older;
    if (this.oldestActive === message) this.oldestActive = newer;
  }
}

/** Fibonacci hashing, which spreads the evenly spaced starts of equal-sized messages. */
function chainOf(tag: number, start: number): number {
  return (Math.imul(tag ^ start, 0x9e3779b1) >>> 16) & (CHAINS - 1);
}
