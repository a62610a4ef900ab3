import type { Dissemination } from '../broadcast/dissemination.js';
import { isQueuedForUs } from '../broadcast/stream/queued-segments.js';
import type { OriginStream } from '../broadcast/stream/origin-stream.js';
import type { StreamPosition } from '../broadcast/stream/stream-position.js';
import type { Streams } from '../broadcast/stream/streams.js';
import type { MemberTable } from '../membership/member-table.js';
import type { PeerTable } from '../peers/peer-table.js';
import { type Peer, RESPONSIVE_MS } from '../peers/peer.js';

/** The detector counts ticks of this many ms instead of reading the clock, so that a stalled process loses no time. */
export const RECONCILE_TICK_MS = 250;

/** How long an inexact baseline waits for a better one from another link. */
const BASELINE_TICKS = 2_000 / RECONCILE_TICK_MS;

/** How long a segment that one cache has evicted is still requested from the others. */
const EXPIRED_TICKS = 2_500 / RECONCILE_TICK_MS;

/** How long a segment may be missing while a source is reachable. The rest of the promised 15 s is for learning of it. */
const DELAYED_TICKS = 9_000 / RECONCILE_TICK_MS;

/** A stream of which expected segments are missing. */
class Watch {
  ticks = 0;
  /** The position's highest sequence one tick ago: later ones may still be in flight. */
  previousHighest = 0;
  /** The highest known sequence at each recent tick on which a source was reachable. */
  readonly marks: number[] = [];
  /** For how many ticks the first missing sequence has been expired and has stayed the same. */
  expiredTicks = 0;
  settled = 0;
  /** Links that reported being ahead, and how far they were. */
  sources: WeakMap<Peer, number> | undefined;
}

/** Compares stream positions with what has arrived. Has the difference retransmitted, or else raises `missed`. */
export class LossDetector {
  private readonly watches = new Map<StreamPosition, Watch>();

  constructor(
    private readonly peers: PeerTable,
    private readonly members: MemberTable,
    private readonly streams: Streams,
    private readonly dissemination: Dissemination,
  ) {}

  get isIdle(): boolean {
    return this.watches.size === 0;
  }

  /** Examines the position at each tick until nothing is missing. */
  watch(position: StreamPosition): void {
    if (!this.watches.has(position)) this.watches.set(position, new Watch());
  }

  /** A link has everything up to a sequence that this node has not reached. */
  sourceFound(position: StreamPosition, peer: Peer, settled: number, now: number): void {
    this.watch(position);
    const watch = this.watches.get(position)!;
    const stream = this.streams.table.get(position.id);
    const isNew = (watch.sources?.get(peer) ?? 0) <= this.settledOf(position);
    if (stream !== undefined && isNew) this.dissemination.retransmission.holderFound(stream, now);
    (watch.sources ??= new WeakMap()).set(peer, settled);
  }

  /** The sequence up to which everything was delivered, was reported, or precedes the join. */
  settledOf(position: StreamPosition): number {
    const window = this.streams.table.get(position.id)?.window;
    const start = startOf(position);
    if (window === undefined) return start;
    window.accountFor(start);
    const isStartMissing = hasStart(position) && window.expectedFrom > window.accountedUpTo + 1;
    return isStartMissing ? window.accountedUpTo : window.firstUnaccounted - 1;
  }

  /** @param onCaughtUp called for each stream whose gap has closed after links may have heard of it. */
  tick(now: number, onCaughtUp: (position: StreamPosition) => void): void {
    for (const [position, watch] of this.watches) {
      const isCurrent = this.streams.positions.get(position.id) === position;
      if (isCurrent && this.examine(position, watch, now)) continue;
      this.watches.delete(position);
      if (isCurrent && watch.sources !== undefined && watch.ticks > 1) onCaughtUp(position);
    }
  }

  /** Returns whether something is still missing. */
  private examine(position: StreamPosition, watch: Watch, now: number): boolean {
    const { streams } = this;
    const isStartKnown = ++watch.ticks > BASELINE_TICKS || position.isBaselineExact;
    const start = this.settledOf(position);
    let stream = streams.table.get(position.id);
    if (stream === undefined) {
      if (start >= position.highest) return false;
      if (!isStartKnown) return true;
      stream = streams.open(position, hasStart(position) ? start + 1 : position.highest, now);
      if (stream === undefined) return false;
    }
    if (isStartKnown && hasStart(position)) this.expectStart(stream, now);
    if (!isQueuedForUs(stream, now)) this.dissemination.expect(stream, watch.previousHighest, now);
    watch.previousHighest = position.highest;

    const highest = Math.max(position.highest, stream.window.highest, stream.large?.last ?? 0);
    if (isStartKnown) this.reportExpired(stream, watch);
    this.streams.reportMissed('lost', stream, stream.window.takeUnreported());
    if (this.isSourceReachable(position, watch, now)) this.reportDelayed(stream, watch, highest);
    return this.settledOf(position) < highest;
  }

  /** The stream may have begun here later than its baseline. */
  private expectStart(stream: OriginStream, now: number): void {
    const { window, position } = stream;
    window.accountFor(startOf(position));
    this.dissemination.retransmission.expectFrom(stream, window.accountedUpTo + 1, now);
    // What lies behind the dedupe window cannot be accepted any more.
    this.streams.reportMissed('lost', stream, window.expectedFrom - 1 - window.accountedUpTo);
    window.accountFor(window.expectedFrom - 1);
  }

  private reportExpired(stream: OriginStream, watch: Watch): void {
    const { position, window } = stream;
    const settled = this.settledOf(position);
    watch.expiredTicks = settled < position.expired && settled === watch.settled ? watch.expiredTicks + 1 : 0;
    watch.settled = settled;
    if (watch.expiredTicks < EXPIRED_TICKS) return;
    // Only reported: a node with a larger cache may still retransmit some of it.
    this.streams.reportMissed('lost', stream, window.countUnaccounted(position.expired));
    window.accountFor(position.expired);
  }

  private reportDelayed(stream: OriginStream, { marks }: Watch, highest: number): void {
    if (marks.push(highest) <= DELAYED_TICKS || marks.shift()! <= this.settledOf(stream.position)) return;
    this.streams.reportMissed('delayed', stream, stream.window.countUnaccounted(highest));
    stream.window.accountFor(highest);
  }

  /**
   * Time does not count against a segment while all that hold it are cut off: a short cut is repaired in full. An origin
   * that is up counts even if it is no link, because behind its slow uplink all links lack the same segments.
   */
  private isSourceReachable(position: StreamPosition, { sources }: Watch, now: number): boolean {
    const settled = this.settledOf(position);
    const isOriginUp = this.members.get(position.id)?.state === 'up';
    return this.peers.broadcastLinks.some(
      peer =>
        now - peer.lastReceivedAt < RESPONSIVE_MS &&
        (isOriginUp || peer.id === position.id || (sources?.get(peer) ?? 0) > settled),
    );
  }
}

function startOf({ baseline = 0, retired }: StreamPosition): number {
  return Math.max(baseline, retired);
}

/** Whether it is known from which sequence on segments are expected. */
function hasStart({ baseline, retired }: StreamPosition): boolean {
  return baseline !== undefined || retired > 0;
}
