export interface Round {
  readonly ms: number;
  /** The part of `ms` in which the sender was stalled, and which it did not make up for. */
  readonly skippedMs: number;
  /** From sending to report, without waits for either host, ms. */
  readonly roundTripMs: number;
  /** Queueing delay, and the delay variation without a queue, ms. */
  readonly queueMs: number;
  readonly noiseMs: number;
  /** Bytes per ms. */
  readonly arrivalRate: number;
  readonly sent: number;
  /** Datagrams not yet received, including late ones. */
  readonly missing: number;
  /** Datagrams declared lost, out of `settled`. Both lag a few reports behind. */
  readonly lost: number;
  readonly settled: number;
  /** Whether there was more to send than the rate let through. */
  readonly isLimited: boolean;
  /** Whether data keeps waiting, for the rate or for a window. See `MIN_BACKLOG_MS`. */
  readonly isBacklogged: boolean;
  /** Whether the sender was rate-limited throughout, which makes `arrivalRate` a valid sample. */
  readonly isRateSample: boolean;
  /** This link's fraction of the rate increase, which the node's rate-limited links share. */
  readonly growthRatio: number;
}

/**
 * Queueing delay, beyond a noise margin, that counts as a standing queue, ms. A higher value delays other traffic; a
 * lower one lets noise slow the link.
 */
export const QUEUE_MS = 15;
const QUEUE_DEVIATIONS = 4;
/**
 * Queueing delay, beyond a noise margin, below which the queue counts as empty, ms. A higher value leaves queues
 * standing; a lower one leaves the link idle.
 */
export const EMPTY_QUEUE_MS = 6;
const EMPTY_DEVIATIONS = 4;

export function isEmpty({ queueMs, noiseMs }: Round): boolean {
  return queueMs < EMPTY_QUEUE_MS + EMPTY_DEVIATIONS * noiseMs;
}

/** Half way to a standing queue. */
export function isFilling({ queueMs, noiseMs }: Round): boolean {
  return queueMs > (QUEUE_MS + EMPTY_QUEUE_MS + (QUEUE_DEVIATIONS + EMPTY_DEVIATIONS) * noiseMs) / 2;
}

/** Whether the queue has to be drained. */
export function isStanding({ queueMs, noiseMs }: Round): boolean {
  return isLonger(QUEUE_MS, queueMs, noiseMs);
}

/** Whether the queueing delay exceeds `ms` plus a noise margin. */
export function isLonger(ms: number, queueMs: number, noiseMs: number): boolean {
  return queueMs > ms + QUEUE_DEVIATIONS * noiseMs;
}

/** By how many datagrams `missing` may be wrong, because jitter reorders them. */
export function reorderedIn({ noiseMs, sent, ms }: Round): number {
  return (QUEUE_DEVIATIONS * noiseMs * sent) / ms;
}
