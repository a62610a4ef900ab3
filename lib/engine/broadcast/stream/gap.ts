import type { Timer } from '../../base/timer-heap.js';
import type { Peer } from '../../peers/peer.js';

/** Max open NACKs per stream. Beyond it the two oldest merge, which duplicates repairs on long, lossy paths. */
const MAX_REQUESTS = 128;

/** Consecutive unanswered NACKs before switching to the other end of a gap. */
const REQUESTS_BEFORE_REVERSAL = 3;

/** A retransmission counts as finished after a pause of this many segment intervals, at least `MIN_PAUSE_MS`. */
const PAUSE_SEGMENTS = 4;
const MIN_PAUSE_MS = 10;

/**
 * Min age at which a gap without recent progress is abandoned, ms: twice the default cache age. A shorter time loses
 * segments on slow nodes; a longer one wastes NACKs and reports losses late.
 */
export const REPAIR_HORIZON_MS = 60_000;

/** The retransmission request for the missing segments in (above, upTo]. */
export class Nack {
  peer: Peer | undefined;
  /** Since when the attempts have gone to that peer. */
  peerSince = -Infinity;
  attempts = 0;
  /** When the request last made progress. */
  progressAt = -Infinity;
  sentAt = -Infinity;
  /** When to ask again for what has not come. */
  retryAt = -Infinity;
  /** Count and lowest sequence of the missing segments in the last attempt. */
  missing = Infinity;
  first = 0;
  /** Total still missing, and whether the newest are requested first. */
  left = Infinity;
  isFromEnd = false;
  /** The last sequence requested. Its arrival ends the answer, since links rarely reorder. */
  last = Infinity;
  isAnswered = false;
  /** Segments that came as the answer so far, and when the first and the last of them did. */
  private answers = 0;
  private firstAnswerAt = 0;
  private lastAnswerAt = 0;
  /** Attempts since the last answer. */
  private unanswered = 0;

  /** @param knownAt when the gap was detected. */
  constructor(
    public above: number,
    public upTo: number,
    readonly knownAt: number,
  ) {}

  covers(sequence: number): boolean {
    return sequence > this.above && sequence <= this.upTo;
  }

  /** Records an attempt that requests segments up to `last`. */
  sentTo(peer: Peer | undefined, last: number, now: number): void {
    this.unanswered++;
    if (peer !== this.peer) this.peerSince = now;
    this.peer = peer;
    this.last = last;
    this.sentAt = now;
    this.attempts++;
    this.isAnswered = false;
    this.answers = 0;
  }

  answered(now: number): void {
    this.unanswered = 0;
    if (this.answers++ === 0) this.firstAnswerAt = now;
    this.lastAnswerAt = now;
  }

  /** Switches ends of a long gap after repeated failures, because the older end may have left all caches. */
  reverseIfUnanswered(): void {
    if (this.unanswered < REQUESTS_BEFORE_REVERSAL || this.missing >= this.left) return;
    this.isFromEnd = !this.isFromEnd;
    this.unanswered = 0;
  }

  /** Until when more retransmissions are expected, from their pace so far. */
  get comingUntil(): number {
    if (this.answers === 0 || this.isAnswered) return -Infinity;
    const paceMs = (this.lastAnswerAt - this.firstAnswerAt) / this.answers;
    return this.lastAnswerAt + Math.max(MIN_PAUSE_MS, PAUSE_SEGMENTS * paceMs);
  }
}

/** The NACK state of a stream with missing segments. */
export class Gap {
  /** Time and highest sequence of the last check. The next check requests no further, to allow for reordering. */
  knownAt: number;
  knownUpTo: number;
  /** When the stream's upstream last brought a missing segment, or else when the gap opened. */
  filledAt: number;
  /** When the peer of the oldest NACK last brought a missing segment. */
  servedAt = -Infinity;
  /** Outstanding NACKs in sequence order. */
  readonly requests: Nack[] = [];
  requestedUpTo = 0;

  constructor(
    readonly timer: Timer,
    knownUpTo: number,
    now: number,
  ) {
    this.knownUpTo = knownUpTo;
    this.knownAt = now;
    this.filledAt = now;
  }

  /** Missing segments, as the NACKs last counted them. */
  get left(): number {
    return this.requests.reduce((sum, { left }) => (left === Infinity ? sum : sum + left), 0);
  }

  /** Adds a NACK, merging the two oldest beyond `MAX_REQUESTS`. */
  add(request: Nack): void {
    const { requests } = this;
    requests.push(request);
    this.requestedUpTo = request.upTo;
    if (requests.length <= MAX_REQUESTS) return;
    const [oldest, next] = requests;
    next!.above = oldest!.above;
    next!.retryAt = Math.min(oldest!.retryAt, next!.retryAt);
    next!.missing = Infinity;
    next!.left = Infinity;
    // The pace estimate does not apply to the merged range.
    next!.isAnswered = true;
    requests.shift();
  }
}
