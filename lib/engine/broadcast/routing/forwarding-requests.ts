import type { EngineContext } from '../../context/engine-context.js';
import type { Peer } from '../../peers/peer.js';
import { ForwardingMode } from '../../wire/frame.js';
import type { MessagePackReader } from '../../wire/message-pack-reader.js';
import type { CacheServer } from '../repair/cache-server.js';
import type { StreamLink } from '../stream/origin-stream.js';
import type { OriginTable } from '../stream/origin-table.js';
import { LEASE_MS, sendModeOf } from '../stream/send-mode.js';
import type { IhaveSender } from './ihave-sender.js';
import type { LargeMessages } from './large-messages.js';
import { readStreamControl } from '../../wire/stream-control-frames.js';

/** Min time between cache scans for one link's grafts, ms. If longer, a repeated graft falls back to NACKs. */
export const MIN_SERVICE_MS = 50;

/**
 * Rate limit for retractions: ms of pause per frame scanned, with a burst allowance. A lower value lets a flapping peer
 * waste CPU; a higher one sends unwanted segments.
 */
const RETRACTION_MS = 0.01;
const RETRACTION_BURST_MS = 50;

/** Applies peers' grafts, by sending cached segments, and prunes, by retracting queued ones. */
export class ForwardingRequests {
  /** Rate limit of retractions: none for the peer before this time. */
  private readonly retractedUntil = new WeakMap<Peer, number>();

  constructor(
    private readonly context: EngineContext,
    private readonly origins: OriginTable,
    private readonly cacheServer: CacheServer,
    private readonly large: LargeMessages,
    private readonly ihaves: IhaveSender,
  ) {}

  onRequest(peer: Peer, reader: MessagePackReader, now: number): void {
    const [name, mode, from] = readStreamControl(reader);
    const stream = reader.failed ? undefined : this.origins.findBoot(name);
    // Higher modes are those of a later version.
    if (stream === undefined || mode > ForwardingMode.silent) return;
    const link = stream.link(peer);
    const before = sendModeOf(stream, peer, now);
    if (peer.isBorder) link.lease(mode <= ForwardingMode.eager, now + LEASE_MS);
    else {
      link.sendMode = mode as ForwardingMode;
      stream.routing.modeRequested();
    }
    // A link that was already pruned has nothing to retract.
    if (mode === ForwardingMode.eager && from > 0) this.serve(link, from, now);
    else if (mode > ForwardingMode.eager && before <= ForwardingMode.eager) this.retract(link, now);
  }

  private serve(link: StreamLink, from: number, now: number): void {
    const { stream, peer } = link;
    if (stream.isOwn) this.large.claimed();
    if (now - (link.servedAt ?? -Infinity) < MIN_SERVICE_MS) return;
    link.servedAt = now;
    this.cacheServer.sendFrom(stream, peer, from, now);
  }

  /** Removes queued segments that would be duplicates. A lazy peer gets an IHAVE instead. */
  private retract(link: StreamLink, now: number): void {
    const { stream, peer } = link;
    const until = this.retractedUntil.get(peer) ?? -Infinity;
    if (now < until) return;
    const cost = RETRACTION_MS * peer.outbox.retractionCost(stream.lane);
    this.retractedUntil.set(peer, Math.max(until, now - RETRACTION_BURST_MS) + cost);
    const retracted = peer.outbox.retract(stream, stream.lane);
    if (retracted === 0) return;
    this.context.counters.segmentsRetracted += retracted;
    if (sendModeOf(stream, peer, now) === ForwardingMode.lazy) this.ihaves.schedule(link, now);
  }
}
