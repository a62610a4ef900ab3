import type { NodeId } from '../base/node-id.js';
import { put } from '../base/put.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import { PressureLevel } from '../context/pressure.js';
import type { Peer } from '../peers/peer.js';

/** Min time between syncs, ms. While a cluster forms, all digests differ and every heartbeat would start one. */
export const SYNC_PAUSE_MS = 1_000;

/**
 * Max doublings (to 64 s) of the pause after syncs that changed neither table. Tables can differ permanently, for
 * example by a member at a loopback address. A longer pause delays recovery from a lost page.
 */
const MAX_PAUSE_DOUBLINGS = 6;

/** Max remote digests tracked for backoff. With more permanently different tables than this, backoff fails. */
const FETCHED_DIGESTS = 64;

/** How long digests must differ before a sync, ms. Gives updates in flight time to arrive. */
export const PROPAGATION_MS = 500;

/**
 * Replaces `PROPAGATION_MS` during a burst of updates, when all tables differ and syncs would cost far more than the
 * updates. Higher values slow convergence after a partition.
 */
export const BUSY_PROPAGATION_MS = 3_000;

/** Past local digests kept, enough to recognise a peer that lags slightly during a burst. */
const RECENT_DIGESTS = 32;

/** How long a peer may lag before that counts as a difference, ms. Covers several hops with loss. */
export const BEHIND_MS = 3_000;

/**
 * Pages per request: about a hundred members per round trip, without a large burst. Wire constant: the requester counts
 * pages, so a mismatch costs a timeout per round.
 */
export const PAGES_PER_REQUEST = 8;

/**
 * A request is repeated after `PAGE_ROUND_TRIPS` round trips plus `PAGE_SPREAD_MS` without a page, or at the latest
 * after `PAGE_TIMEOUT_MS`. Shorter timeouts duplicate pages in flight; longer ones slow joins on lossy paths. The sync
 * is abandoned after `PAGE_TRIES` requests without progress.
 */
const PAGE_ROUND_TRIPS = 2;
const PAGE_SPREAD_MS = 50;
export const PAGE_TIMEOUT_MS = 500;
export const PAGE_TRIES = 4;

/** What a peer last reported of its member table. */
interface RemoteTable {
  digest: number;
  /** Since when the digest has differed from the local one; Infinity while it does not. */
  differsSince: number;
}

/** Fetches a peer's member table page by page, one sync at a time. */
export class AntiEntropy {
  private peer: Peer | undefined;
  /** Cursor of the current request. */
  private after: NodeId | undefined;
  private tries = 0;
  /** Timeout multiplier. Spurious retries would double the load of a peer that many nodes sync from. */
  private backoff = 1;
  /** Whether the last retry preceded any page. Duplicate pages then show that it was spurious. */
  private isEarlyRetry = false;
  /** Last ids of the pages received for the current request. Pages may be reordered. */
  private readonly ends = new Set<NodeId>();
  /** The peer's missing packets at the time of the request. */
  private missing = 0;
  private hasProgressed = false;
  private begunAt = -Infinity;
  /** The local digest at the last sync. `fetched`, the backoff state by remote digest, resets when it changes. */
  private ours = 0;
  private readonly fetched = new Map<number, { times: number; at: number }>();
  private readonly tables = new WeakMap<Peer, RemoteTable>();
  /** Recent local digests. A peer that reports one of them is only lagging, so a sync would gain nothing. */
  private readonly recentDigests: { digest: number; replacedAt: number }[] = [];
  private readonly timer = new Timer(now => this.retry(now));

  constructor(
    private readonly context: EngineContext,
    private readonly ownDigest: () => number,
    private readonly request: (peer: Peer, after: NodeId | undefined) => void,
  ) {}

  /** Records the local digest that has just been superseded. */
  digestReplaced(digest: number, now: number): void {
    if (this.recentDigests.push({ digest, replacedAt: now }) > RECENT_DIGESTS) this.recentDigests.shift();
  }

  /** @param graceMs how long the digests may differ before a sync starts; 0 for a node that has just joined. */
  digestReceived(peer: Peer, digest: number, graceMs: number, now: number): void {
    const isKnown =
      digest === this.ownDigest() ||
      this.recentDigests.some(past => past.digest === digest && now - past.replacedAt <= BEHIND_MS);
    const table = this.tableOf(peer);
    table.digest = digest;
    table.differsSince = isKnown ? Infinity : Math.min(table.differsSince, now);
    if (now - table.differsSince >= graceMs) this.begin(peer, now);
  }

  /** Whether the peer has reported a table that this node has, had or has fetched. */
  isInSync(peer: Peer): boolean {
    const table = this.tables.get(peer);
    if (table === undefined) return false;
    const isFetched = this.peer === undefined && this.fetched.has(table.digest);
    return isFetched || table.differsSince === Infinity || table.digest === this.ownDigest();
  }

  /** Starts a sync unless one is running or too recent. A later heartbeat triggers the next attempt. */
  begin(peer: Peer, now: number): void {
    if (this.peer !== undefined) return;
    if (now - this.begunAt < SYNC_PAUSE_MS) return;
    const ours = this.ownDigest();
    if (ours !== this.ours) this.fetched.clear();
    this.ours = ours;
    const { digest } = this.tableOf(peer);
    const { times, at } = this.fetched.get(digest) ?? { times: 0, at: -Infinity };
    if (now - at < SYNC_PAUSE_MS * 2 ** times) return;
    this.begunAt = now;
    this.fetched.delete(digest);
    put(this.fetched, digest, { times: Math.min(times + 1, MAX_PAUSE_DOUBLINGS), at: now }, FETCHED_DIGESTS);
    this.peer = peer;
    this.backoff = 1;
    this.requestAfter(undefined, now);
  }

  /** @param next cursor of the following page; undefined on the last page. */
  onPage(peer: Peer, next: NodeId | undefined, now: number): void {
    if (peer !== this.peer) return;
    // Updates may have removed the difference in the meantime.
    const isEqual = this.tableOf(peer).digest === this.ownDigest();
    // Pages are not numbered, so any missing packet may have been one. The timer repeats the request.
    if (next === undefined && !isEqual && missingPackets(peer) > this.missing) return;
    if (next === undefined || isEqual) {
      this.peer = undefined;
      this.context.timers.cancel(this.timer);
      return;
    }
    // The page belongs to an earlier request.
    if (this.after !== undefined && next <= this.after) {
      if (this.isEarlyRetry) this.backoff *= 2;
      this.isEarlyRetry = false;
      return;
    }
    this.hasProgressed ||= !this.ends.has(next);
    this.ends.add(next);
    if (this.ends.size >= PAGES_PER_REQUEST) this.requestAfter([...this.ends].sort().at(-1), now);
    else this.wait(peer, now);
  }

  /** A sync with the member will not finish, so the next may begin without a pause. */
  memberLeft(id: NodeId): void {
    if (this.peer?.id !== id) return;
    this.peer = undefined;
    this.begunAt = -Infinity;
    this.fetched.clear();
    this.context.timers.cancel(this.timer);
  }

  private tableOf(peer: Peer): RemoteTable {
    return this.tables.getOrInsert(peer, { digest: 0, differsSince: Infinity });
  }

  private requestAfter(after: NodeId | undefined, now: number): void {
    this.tries = 1;
    this.after = after;
    this.ends.clear();
    this.send(this.peer!, now);
  }

  private retry(now: number): void {
    const { peer } = this;
    if (peer === undefined) return;
    if (this.hasProgressed) this.tries = 0;
    this.isEarlyRetry = this.ends.size === 0;
    if (this.tries >= PAGE_TRIES || peer.current.isExpired(now)) {
      this.peer = undefined;
      return;
    }
    this.tries++;
    this.send(peer, now);
  }

  private send(peer: Peer, now: number): void {
    this.hasProgressed = false;
    this.missing = missingPackets(peer);
    this.wait(peer, now);
    this.request(peer, this.after);
  }

  private wait(peer: Peer, now: number): void {
    const usualMs = PAGE_ROUND_TRIPS * (peer.roundTrip.smoothedMs ?? Infinity) + PAGE_SPREAD_MS;
    const { pressure, timers } = this.context;
    // A peer on the same full machine reads the request late, and would then answer every repetition too.
    if (pressure.level(now) >= PressureLevel.starved) timers.set(this.timer, now + PAGE_TIMEOUT_MS * 2 ** this.tries);
    else timers.set(this.timer, now + Math.min(this.backoff * usualMs, PAGE_TIMEOUT_MS));
  }
}

function missingPackets({ current }: Peer): number {
  return current.highestReceived + 1 - current.receivedCount;
}
