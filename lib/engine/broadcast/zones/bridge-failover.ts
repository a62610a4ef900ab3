import { Timer } from '../../base/timer-heap.js';
import type { EngineContext } from '../../context/engine-context.js';
import { Priority } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import { ForwardingMode, Frame, ORIGIN_CLASSES } from '../../wire/frame.js';
import { roundTripMs } from '../repair/holder-selection.js';
import type { OriginStream, StreamLink } from '../stream/origin-stream.js';
import { LEASE_MS } from '../stream/send-mode.js';
import { writeStreamControl } from '../../wire/stream-control-frames.js';

/** A stream has stalled when nothing arrives for this long, ms. A sender that waits for a report pauses for a round trip. */
export const STALL_MS = 100;
const STALL_ROUND_TRIPS = 1.5;

/** A stream that keeps arriving may lag by this much, ms. A burst needs several round trips to reach the link's rate. */
export const MAX_LAG_MS = 500;
const LAG_ROUND_TRIPS = 5;

/** One of two standby bridges waits this many times as long, so that they do not both take over. */
const SECOND_STANDBY_FACTOR = 3;

/** Duplicates at which a border link is pruned. Its first copies offset them, unless it only stands in for another. */
const BORDER_DUPLICATES = 32;

const CHECK_MS = 25;

/** Sequences that a standby bridge has announced, and that have yet to come by the usual way. */
interface Watch {
  link: StreamLink;
  awaited: number;
  awaitedSince: number;
  latest: number;
  latestAt: number;
}

/** Moves a stream to another bridge when the usual one stalls or lags, and stops a bridge that brings only duplicates. */
export class BridgeFailover {
  private readonly watches = new Map<OriginStream, Watch>();
  /** The duplicates that each grafted link has brought since. */
  private readonly grafted = new WeakMap<StreamLink, number>();
  private readonly timer = new Timer(now => this.check(now));

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    /** Has the sequences up to this one requested, and reported if they never come. */
    private readonly expect: (stream: OriginStream, sequence: number, now: number) => void,
  ) {}

  /** Handles the IHAVE of a border link that is not the stream's source. */
  announced(link: StreamLink, sequence: number, now: number): void {
    const { stream } = link;
    if (sequence <= stream.newest) return;
    const watch = this.watches.get(stream);
    if (watch === undefined) {
      this.watches.set(stream, { link, awaited: sequence, awaitedSince: now, latest: sequence, latestAt: now });
      this.context.timers.setEarlier(this.timer, now + CHECK_MS);
    } else if (sequence > watch.latest) Object.assign(watch, { link, latest: sequence, latestAt: now });
  }

  /** A border link has retransmitted the end of the stream, which no other link had. */
  repaired(link: StreamLink, now: number): void {
    if (now - (link.modeSentAt ?? -Infinity) >= LEASE_MS) this.request(link, ForwardingMode.eager, 0, now);
  }

  /** If two bridges carry a stream, the slower one brings what the zone already has. */
  duplicateReceived(link: StreamLink, span: number, now: number): void {
    const sinceGraft = now - (link.modeSentAt ?? -Infinity) < LEASE_MS ? this.grafted.get(link) : undefined;
    if (sinceGraft !== undefined) this.grafted.set(link, sinceGraft + span);
    link.countDuplicates(span);
    if (Math.max(link.excessDuplicates, sinceGraft ?? 0) >= BORDER_DUPLICATES)
      this.request(link, ForwardingMode.silent, 0, now);
  }

  forget(stream: OriginStream): void {
    this.watches.delete(stream);
  }

  private check(now: number): void {
    for (const [stream, watch] of this.watches) {
      const { link, latest, latestAt } = watch;
      if (stream.newest >= latest) this.watches.delete(stream);
      else if (stream.newest >= watch.awaited) Object.assign(watch, { awaited: latest, awaitedSince: latestAt });
      else if (hasFailed(watch, now)) {
        this.watches.delete(stream);
        if (link.peer.isLink) this.request(link, ForwardingMode.eager, stream.newest + 1, now);
        // NACKs follow if the graft is lost.
        this.expect(stream, latest, now);
      }
    }
    if (this.watches.size > 0) this.context.timers.set(this.timer, now + CHECK_MS);
  }

  private request(link: StreamLink, mode: ForwardingMode, from: number, now: number): void {
    link.resetDuplicates();
    link.recordModeSent(now);
    if (mode === ForwardingMode.eager && (link.peer.roles.bridgeClasses & link.stream.originClass) === 0)
      this.grafted.set(link, 0);
    else this.grafted.delete(link);
    const frame = writeStreamControl(this.context.writer, Frame.forwardingMode, link.stream, mode, from);
    this.peers.send(link.peer, Priority.control, frame);
  }
}

function hasFailed({ link, awaitedSince }: Watch, now: number): boolean {
  const { peer, stream, modeSentAt = -Infinity } = link;
  const ms = roundTripMs(peer);
  const nextClass = (stream.originClass << 1) % (2 ** ORIGIN_CLASSES - 1);
  const factor = (peer.roles.bridgeClasses & (stream.originClass | nextClass)) === 0 ? SECOND_STANDBY_FACTOR : 1;
  if (now - Math.max(awaitedSince, stream.activeAt) >= factor * (STALL_MS + STALL_ROUND_TRIPS * ms)) return true;
  // If this link was tried lately, the bridges share a full path, and a second copy would only slow the first.
  return now - awaitedSince >= factor * (MAX_LAG_MS + LAG_ROUND_TRIPS * ms) && now - modeSentAt >= LEASE_MS;
}
