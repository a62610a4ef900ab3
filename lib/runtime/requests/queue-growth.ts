import { put } from '../../engine/index.js';
import { describeValue, type Log } from '../../shared/index.js';
import type { Query } from './query.js';

/** A queue whose requests wait less than this is harmless, ms. */
const MIN_WAIT_MS = 500;

/** A queue keeps growing once it has risen so many times. A batch rises once, and so does a pool of workers. */
const RISES = 5;

/** A rise takes at least this long, ms, and adds this share and this many requests, which chance rarely does. */
const MIN_RISE_MS = 1_000;
const MIN_RISE_SHARE = 0.1;
const MIN_RISE_REQUESTS = 4;

/** The growth has ended after this long without a rise, ms. A slow queue gets as long as its requests wait. */
const MAX_RISE_MS = 5_000;

/** A caller counts its unsent requests at most this often, ms, because that walks all open ones. */
const COUNT_INTERVAL_MS = 250;
const MAX_PATTERNS = 256;

const SIGNS = {
  growing: 'its queue keeps growing, so requests wait longer and longer',
  shedding: 'callers give up before their requests start, so this instance answers the newest first',
};

/** Tells an overload from a queue that merely stands, before any caller has given up. */
export class QueueGrowth {
  private rises = 0;
  /** The length at the last rise, or before the first, and when that was. */
  private length = 0;
  private at = -Infinity;

  /** Call when the queue moves, with the wait of its oldest request. Returns whether it keeps growing. */
  sample(length: number, waitedMs: number, now: number): boolean {
    const elapsedMs = now - this.at;
    const hasRisen = length - this.length >= Math.max(MIN_RISE_REQUESTS, MIN_RISE_SHARE * this.length);
    if (waitedMs < MIN_WAIT_MS || elapsedMs > Math.max(MAX_RISE_MS, waitedMs)) this.rises = 0;
    else if (hasRisen && elapsedMs >= MIN_RISE_MS) this.rises++;
    else return false;
    this.length = length;
    this.at = now;
    return this.rises >= RISES;
  }
}

/** Large requests queue up at their caller, out of the replica's sight. */
export class UnsentGrowth {
  private readonly growths = new Map<string, QueueGrowth>();
  private countedAt = -Infinity;

  constructor(
    private readonly logger: Log,
    private readonly listUnsent: () => Query[],
  ) {}

  /** Call at a reply, which shows that the handler is neither absent nor stuck. */
  replied({ pattern, startedAt }: Query, now: number): void {
    if (pattern === undefined || now - startedAt < MIN_WAIT_MS || now - this.countedAt < COUNT_INTERVAL_MS) return;
    this.countedAt = now;
    const unsent = this.listUnsent().filter(query => query.pattern === pattern);
    const since = unsent.reduce((oldest, query) => Math.min(oldest, query.startedAt), now);
    const growth = this.growths.get(pattern) ?? put(this.growths, pattern, new QueueGrowth(), MAX_PATTERNS);
    if (growth.sample(unsent.length, now - since, now)) warnOfOverload(this.logger, pattern, 'growing');
  }
}

export function warnOfOverload(logger: Log, pattern: string, sign: keyof typeof SIGNS): void {
  logger.warnOnce(
    'GWYH_REQUEST_OVERLOADED',
    `The handler of ${describeValue(pattern)} is overloaded: ${SIGNS[sign]}. Pass a "timeoutMs" that is as short as ` +
      "your users' patience, or return the Observable from the route. Give batch work a pattern of its own. Add " +
      'replicas, or raise the "concurrency" of a handler that waits for I/O. Logged once per handler.',
    pattern,
  );
}

export function warnOfEventBacklog(logger: Log, pattern: string): void {
  logger.warnOnce(
    'GWYH_REQUEST_OVERLOADED',
    `Callers give up their requests for ${describeValue(pattern)}, which wait behind the callers' earlier events or ` +
      'one-way messages. Set "concurrency: 1" on the handler of those events, so that requests can pass them. If it ' +
      'computes for 100 ms or more, split that work, or raise "timeoutMs". Logged once per handler.',
    `${pattern}\0events`,
  );
}
