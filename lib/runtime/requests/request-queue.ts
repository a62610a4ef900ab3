import { HandlerCost } from '../scheduling/time-slice.js';
import type { HandlerName } from '../messaging/messages.js';
import { stuckAfter } from '../monitoring/statistics/meter.js';
import { QueueGrowth } from './queue-growth.js';
import type { ServedRequest } from './served-request.js';

/** A cancellation shows an overload only if its request had waited this long, ms. Callers cancel for other reasons too. */
const MIN_SHED_WAIT_MS = 50;

/** The overload is over when no caller has given up for this long, ms. */
const OVERLOAD_MS = 1_000;

/**
 * An overload is lasting once so many requests were given up. Only then does it draw a warning and outlast `OVERLOAD_MS`.
 * In a pool of workers, starting the newest first after a single cancellation would cause the next timeouts.
 */
const LASTING_SHED = 10;

/** Callers of a slow handler give up less often, so its overload lasts for this many of its runs per slot. */
const OVERLOAD_RUNS = 5;

/** The weight of the last run in a handler's usual duration. */
const DURATION_WEIGHT = 1 / 8;

/** A request that has waited so many times as long as those that were given up has a patient caller. */
const PATIENT_RATIO = 1.5;

/** A request that has not started. */
export interface WaitingRequest {
  /** Undefined once it has stopped waiting. */
  request: ServedRequest | undefined;
  readonly name: HandlerName;
  readonly since: number;
  /** When it stopped waiting for its caller's earlier events. */
  queuedAt?: number;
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
  readonly growth = new QueueGrowth();
  /** How many requests wait. */
  length = 0;
  oldest: WaitingRequest | undefined;
  /** How many requests were given up in the present overload. */
  shed = 0;
  private newest: WaitingRequest | undefined;
  private running = 0;
  /** The requests that hold a slot, if the slots are limited. */
  private readonly holders = new Set<ServedRequest>();
  /** How long a run usually takes. Undefined until one has ended. */
  private durationMs: number | undefined;
  private readonly overload = { since: -Infinity, shedAt: -Infinity, until: -Infinity };
  /** The longest wait after which a caller has lately given up, and when that is forgotten. */
  private patience = { ms: 0, until: -Infinity };

  constructor(readonly concurrency: number) {}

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
    return now < (this.isLasting ? this.overload.until : this.overload.shedAt + OVERLOAD_MS);
  }

  get isLasting(): boolean {
    return this.shed >= LASTING_SHED;
  }

  /** Whether no slot has made progress during the present overload, which more replicas would not mend. */
  get mayBeStuck(): boolean {
    return this.areAllSilentSince(this.overload.since);
  }

  /** The number of slots if all are stuck, or else 0. */
  countStuck(now: number): number {
    if (!this.areAllSilentSince(now - stuckAfter(this.durationMs ?? 0))) return 0;
    // While a caller still waits, its request may just be a large one.
    return [...this.holders].every(request => request.isCancelled) ? this.running : 0;
  }

  takeSlot(request: ServedRequest): void {
    this.running++;
    if (this.concurrency < Infinity) this.holders.add(request);
  }

  releaseSlot(request: ServedRequest, now: number): void {
    this.running--;
    this.holders.delete(request);
    if (request.startedAt === undefined) return;
    const ms = now - request.startedAt;
    this.durationMs = DURATION_WEIGHT * ms + (1 - DURATION_WEIGHT) * (this.durationMs ?? ms);
  }

  push(waiting: WaitingRequest): void {
    waiting.older = this.newest;
    if (this.newest === undefined) this.oldest = waiting;
    else this.newest.newer = waiting;
    this.newest = waiting;
    this.length++;
  }

  /** Does nothing if the request has not been pushed. */
  remove(waiting: WaitingRequest): void {
    const { older, newer } = waiting;
    if (this.oldest === waiting || older !== undefined) this.length--;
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

  /** A caller has given up a request after it had waited this long. Returns whether that shows an overload. */
  recordGivenUp(waitedMs: number, now: number): boolean {
    if (waitedMs < MIN_SHED_WAIT_MS) return false;
    const runsMs = (OVERLOAD_RUNS * (this.durationMs ?? 0)) / Math.max(1, this.running);
    const windowMs = Math.max(OVERLOAD_MS, Math.min(runsMs, waitedMs));
    if (now >= this.overload.until) this.shed = 0;
    if (this.shed === 0) this.overload.since = now;
    this.shed++;
    this.overload.shedAt = now;
    this.overload.until = Math.max(this.overload.until, now + windowMs);
    if (waitedMs >= this.patience.ms || now >= this.patience.until)
      this.patience = { ms: waitedMs, until: now + windowMs };
    return true;
  }

  /** Whether all slots are held by runs that had begun by then. A stream that has replied may hold one for good. */
  private areAllSilentSince(time: number): boolean {
    if (this.hasFreeSlot) return false;
    return this.holders.values().every(({ startedAt = Infinity, hasReplied }) => !hasReplied && startedAt <= time);
  }
}
