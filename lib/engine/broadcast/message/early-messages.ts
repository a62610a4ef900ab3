import { Fifo } from '../../base/fifo.js';
import { NO_BYTES } from '../../base/limits.js';
import type { SegmentCacheLimits } from '../../context/engine-options.js';
import { NOTICE_ZONE } from './own-messages.js';

/** Counted against the limit for each message beside its payload, so that empty messages are bounded too. */
const ENTRY_BYTES = 64;

export interface EarlyMessage {
  readonly payload: Uint8Array;
  readonly zones: readonly string[] | undefined;
  readonly segments: number;
  /** When it was accepted, monotonic ms. */
  readonly at: number;
}

/** Own messages that were accepted before the node joined a cluster, within the limits of the repair cache. */
export class EarlyMessages {
  /** How many sequence numbers the messages will take. */
  segments = 0;
  /** No message expires by its age before this time, monotonic ms. */
  keptUntil = -Infinity;
  private bytes = 0;
  private readonly messages = new Fifo<EarlyMessage>();

  constructor(
    private readonly limits: SegmentCacheLimits,
    private readonly onExpired: (message: EarlyMessage, now: number) => void,
  ) {}

  get length(): number {
    return this.messages.length;
  }

  /** Copies the message. */
  push(payload: Uint8Array, zones: readonly string[] | undefined, segments: number, now: number): void {
    this.messages.push({ payload: new Uint8Array(payload), zones: zones?.slice(), segments, at: now });
    this.segments += segments;
    this.bytes += payload.length + ENTRY_BYTES;
    this.trim(now);
  }

  peek(): EarlyMessage | undefined {
    return this.messages.peek();
  }

  shift(): EarlyMessage {
    const message = this.messages.shift()!;
    this.segments -= message.segments;
    this.bytes -= message.payload.length + ENTRY_BYTES;
    if (this.length === 0) this.messages.clear();
    return message;
  }

  /**
   * Replaces messages with empty notices, one for each segment. A gap would tell the members that they have missed events.
   * @param sequences the last sequence of each message.
   * @param before the sequence that precedes the first held message.
   */
  withdraw(sequences: ReadonlySet<number>, before: number): void {
    const messages = this.messages.toArray();
    this.messages.clear();
    let sequence = before;
    for (const message of messages) {
      const { payload, segments, at } = message;
      sequence += segments;
      if (!sequences.has(sequence)) {
        this.messages.push(message);
        continue;
      }
      this.bytes += (segments - 1) * ENTRY_BYTES - payload.length;
      for (let i = 0; i < segments; i++)
        this.messages.push({ payload: NO_BYTES, zones: [NOTICE_ZONE], segments: 1, at });
    }
  }

  trim(now: number): void {
    const { maxBytes } = this.limits;
    const maxAgeMs = now < this.keptUntil ? Infinity : this.limits.maxAgeMs;
    while (this.length > 0 && (this.bytes > maxBytes || now - this.peek()!.at >= maxAgeMs)) {
      this.onExpired(this.shift(), now);
    }
  }
}
