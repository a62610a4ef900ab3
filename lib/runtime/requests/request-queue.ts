import { HandlerCost } from '../handlers/scheduling/time-slice.js';
import type { HandlerName } from '../messaging/messages.js';
import type { ServedRequest } from './served-request.js';

/** A cancellation shows an overload only if its request had waited this long, ms. Callers cancel for other reasons too. */
const MIN_SHED_WAIT_MS = 50;

/** The overload is over when no caller has given up for this long, ms. */
const OVERLOAD_MS = 1_000;

/** A request that has waited so many times as long as those that were given up has a patient caller. */
const PATIENT_RATIO = 1.5;

/** A request that has not started. */
export interface WaitingRequest {
  /** Undefined once it has stopped waiting. */
  request: ServedRequest | undefined;
  readonly name: HandlerName;
  readonly since: number;
  /** Rises with each request that waits. */
  readonly number: number;
  /** Its neighbours, once it is in a `RequestQueue`. */
  older?: WaitingRequest | undefined;
  newer?: WaitingRequest | undefined;
}

/**
 * The waiting requests of one handler. They start in order of arrival. While callers are giving up, each would then start
 * just before its own timeout, so the newest starts first instead (adaptive LIFO). Times are monotonic ms.
 */
export class RequestQueue {
  readonly cost = new HandlerCost();
  running = 0;
  oldest: WaitingRequest | undefined;
  /** How many requests were given up in the present overload. */
  shed = 0;
  private newest: WaitingRequest | undefined;
  private shedAt = -Infinity;
  /** The longest wait after which a caller has lately given up, and when it did. */
  private patience = { ms: 0, at: -Infinity };

  constructor(private readonly concurrency: number) {}

  get hasFreeSlot(): boolean {
    return this.running < this.concurrency;
  }

  /** See `HandlerQueue.isLimited`. */
  get isLimited(): boolean {
    return this.concurrency < Infinity && this.running > 0;
  }

  get canStart(): boolean {
    return this.oldest !== undefined && this.hasFreeSlot;
  }

  isOverloaded(now: number): boolean {
    return now - this.shedAt < OVERLOAD_MS;
  }

  push(waiting: WaitingRequest): void {
    waiting.older = this.newest;
    if (this.newest === undefined) this.oldest = waiting;
    else this.newest.newer = waiting;
    this.newest = waiting;
  }

  /** Does nothing if the request has not been pushed. */
  remove(waiting: WaitingRequest): void {
    const { older, newer } = waiting;
    if (this.oldest === waiting) this.oldest = newer;
    if (this.newest === waiting) this.newest = older;
    if (older !== undefined) older.newer = newer;
    if (newer !== undefined) newer.older = older;
    waiting.older = undefined;
    waiting.newer = undefined;
  }

  /** Requires that a request waits. */
  next(now: number): WaitingRequest {
    const oldest = this.oldest!;
    // Newer requests would otherwise pass a patient caller's for as long as the overload lasts.
    const isPatient = now - oldest.since >= PATIENT_RATIO * this.patience.ms;
    return this.isOverloaded(now) && !isPatient ? this.newest! : oldest;
  }

  /** A caller has given up a request after it had waited this long. */
  recordGivenUp(waitedMs: number, now: number): void {
    if (waitedMs < MIN_SHED_WAIT_MS) return;
    if (!this.isOverloaded(now)) this.shed = 0;
    this.shed++;
    this.shedAt = now;
    if (waitedMs >= this.patience.ms || now - this.patience.at >= OVERLOAD_MS)
      this.patience = { ms: waitedMs, at: now };
  }
}
