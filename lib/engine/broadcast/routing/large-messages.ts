import { MAX_FRAME_BYTES } from '../../base/limits.js';
import { Timer } from '../../base/timer-heap.js';
import type { EngineContext } from '../../context/engine-context.js';
import { CACHE_BYTES } from '../../context/engine-options.js';
import { Priority, SEGMENTED_RATIO } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import type { Peer } from '../../peers/peer.js';
import { ForwardingMode, Frame } from '../../wire/frame.js';
import { MAX_SEGMENT_COUNT, restrictionOf, type Segment } from '../../wire/segment-frame.js';
import { roundTripMs } from '../repair/holder-selection.js';
import type { Retransmission } from '../repair/retransmission.js';
import { LargeMessage } from '../stream/large-message.js';
import type { OriginStream, StreamLink } from '../stream/origin-stream.js';
import { CACHE_SEGMENTS } from '../stream/segment-cache.js';
import { isWithheld, sendModeOf } from '../stream/send-mode.js';
import type { BroadcastTree } from './broadcast-tree.js';
import { OfferKind, writeStreamControl } from '../../wire/stream-control-frames.js';

/**
 * Min time without a segment before a large message has stalled, ms. A shorter time causes needless grafts; a longer
 * one lets a lost graft delay the message.
 */
export const STALL_MS = 100;

/** Excess duplicates at which an eager peer is pruned. With fewer, the better of two is pruned by chance. */
export const MAX_EXCESS_DUPLICATES = 4;

/**
 * Time for which an unclaimed offer counts towards backpressure, ms. A shorter time accepts messages that no link has
 * capacity for; a longer one blocks the sender when no peer pulls.
 */
export const CLAIM_MS = 1_000;

/** An origin uploads a message of this many segments to `TAKERS` links only. A shorter one is not worth another hop. */
const FORWARDED_SEGMENTS = 64;
const TAKERS = 2;

/** A node changes its source if it lacks half of a message this long after another link had all of it, ms. */
const SLOW_SOURCE_MS = 500;

/** Offers large messages, which each node pulls once. See "Large messages" in docs/internals/protocol/broadcast.md. */
export class LargeMessages {
  /** Bytes of local messages that no peer has claimed, and the time of the last offer. */
  private unclaimed = 0;
  private offeredAt = -Infinity;
  /** The streams for which `checkSource` is under way. */
  private readonly checkedStreams = new Set<OriginStream>();

  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly tree: BroadcastTree,
    private readonly retransmission: Retransmission,
  ) {}

  /** Call after forwarding a segment of a large message. Offers the message once to the other links. */
  forwarded(stream: OriginStream, segment: Segment, from: Peer | undefined, now: number): void {
    const first = segment.sequence - segment.index;
    const message = this.messageOf(stream, first, segment.count);
    if (segment.index === segment.count - 1 && segment.count >= FORWARDED_SEGMENTS && !stream.isOwn)
      this.offer(stream, first, segment.count, from, now, OfferKind.complete);
    if (message === undefined) {
      stream.large!.queuedAt = now;
      // A later message overtook this one. Offer it anyway, or a peer new to the stream would not expect it.
      if (segment.index === 0) this.offer(stream, first, segment.count, from, now);
      return;
    }
    message.arrived(segment.sequence, now);
    // The timer rechecks when it fires, which is cheaper than moving it for each segment.
    if (!stream.isOwn && !message.timer.isSet)
      this.context.timers.set(message.timer, now + this.stallTimeoutMs(stream));
    if (message.isOffered) return;
    message.isOffered = true;
    if (stream.isOwn) this.offered(stream, segment, now);
    this.offer(stream, first, segment.count, from, now);
  }

  /** Whether a local message fits an eager link's outbox or, without eager links, can wait to be claimed. */
  hasCapacityFor(own: OriginStream, bytes: number, zones: readonly string[] | undefined, now: number): boolean {
    const links = this.linksFor(own, zones, now);
    if (links.length === 0) return true;
    const takers = links.filter(peer => sendModeOf(own, peer, now) === ForwardingMode.eager);
    if (takers.length > 0) return takers.some(peer => peer.outbox.hasCapacityFor(bytes));
    const unclaimed = this.unclaimedBytes(now);
    // Links pull from the cache, so do not evict unclaimed messages.
    const cacheBytes = Math.min(this.context.options.repairCache.maxBytes, CACHE_SEGMENTS * MAX_FRAME_BYTES);
    if (unclaimed > 0 && SEGMENTED_RATIO * (bytes + unclaimed) > cacheBytes) return false;
    return links.some(peer => peer.outbox.hasCapacityFor(bytes + unclaimed));
  }

  /** A peer has grafted the local stream, so its outbox now provides backpressure. */
  claimed(): void {
    this.unclaimed = 0;
  }

  /** Prunes a redundant eager peer, or repeats a prune that may have been lost. */
  duplicateReceived(stream: OriginStream, link: StreamLink, now: number): void {
    if (!link.isEager) return this.tree.repeatMode(link, now);
    // Includes links without a requested mode: the peer may still follow a graft that this node has reset.
    link.countDuplicates(1);
    if (link.excessDuplicates < MAX_EXCESS_DUPLICATES) return;
    link.resetDuplicates();
    for (const other of stream.links.values()) {
      if (other !== link && other.receiveMode === ForwardingMode.eager && other.peer.isLink)
        return this.tree.prune(link, now);
    }
  }

  onOffer(stream: OriginStream, peer: Peer, first: number, count: number, kind: number | undefined, now: number): void {
    if (count < 1 || count > MAX_SEGMENT_COUNT || stream.isOwn) return;
    const link = stream.link(peer);
    link.provedToHold(first);
    // The stream may have begun with a small message that overtook this one.
    this.retransmission.expectFrom(stream, first, now);
    if (kind === OfferKind.complete) this.checkSource(link, first + (count >> 1), now);
    if (stream.window.has(first)) return;
    const message = this.messageOf(stream, first, count);
    if (message?.hasBegun === true) return;
    // The existing eager peer should send this message too. An offer from it means that it has reset the graft.
    const eager = this.eagerLinkOf(stream);
    const isStandby = kind === OfferKind.standby;
    // `message` is undefined if the origin's standby offer of a later message came first.
    const isGrafted = (eager === link && message !== undefined) || (eager === undefined && !isStandby);
    if (isGrafted) this.tree.graft(link, now, first);
    if (message === undefined || (message.timer.isSet && !isGrafted)) return;
    // A forwarder's offer follows the origin's by its graft, its first segment and its own way here.
    const forwarderMs = isStandby ? 2 * roundTripMs(peer) : 0;
    this.context.timers.set(message.timer, now + forwarderMs + this.stallTimeoutMs(stream));
  }

  /** Whether this segment belongs to a message that is being received, so that it will come by itself. */
  isComing({ large }: OriginStream, sequence: number, now: number): boolean {
    return large !== undefined && sequence >= large.first && sequence <= large.last && large.isComing(now);
  }

  forget(stream: OriginStream): void {
    if (stream.large !== undefined) this.context.timers.cancel(stream.large.timer);
    stream.large = undefined;
  }

  /** Offers the message to the non-eager links that may lack it. */
  private offer(
    stream: OriginStream,
    first: number,
    count: number,
    from: Peer | undefined,
    now: number,
    kind: number = OfferKind.plain,
  ): void {
    const links = this.linksFor(stream, stream.scopes?.find(first)?.zones, now).filter(peer => !peer.isBorder);
    const lacking = links.filter(peer => {
      const link = stream.links.get(peer);
      // A peer with a later sequence may still lack this message, because small ones overtake it.
      const isHeld = kind === OfferKind.plain && link !== undefined && link.held >= first && link.held < first + count;
      return peer !== from && peer.id !== stream.id && !isHeld && link?.sendMode !== ForwardingMode.eager;
    });
    let plain = Infinity;
    if (stream.isOwn && count >= FORWARDED_SEGMENTS) {
      plain = TAKERS - (links.length - lacking.length);
      lacking.sort((a, b) => Number(a.isUnresponsive) - Number(b.isUnresponsive) || roundTripMs(a) - roundTripMs(b));
    }
    for (const peer of lacking) {
      const offered = plain-- > 0 ? kind : OfferKind.standby;
      const frame = writeStreamControl(this.context.writer, Frame.offer, stream, first, count, offered);
      this.peers.send(peer, Priority.control, frame);
    }
  }

  /** Changes to a link that has a whole message, unless the message's `middle` arrives soon. */
  private checkSource(holder: StreamLink, middle: number, now: number): void {
    const { stream } = holder;
    if (stream.window.has(middle) || this.checkedStreams.has(stream)) return;
    this.checkedStreams.add(stream);
    const timer = new Timer(at => {
      this.checkedStreams.delete(stream);
      // With a backlog on this node's own link, no other source is faster.
      if (stream.window.has(middle) || !holder.peer.isLink || at < stream.routing.backloggedUntil) return;
      const source = this.eagerLinkOf(stream);
      if (source === holder || stream.large === undefined) return;
      if (source !== undefined) this.tree.prune(source, at);
      this.tree.graft(holder, at, stream.window.settled + 1);
    });
    this.context.timers.set(timer, now + SLOW_SOURCE_MS);
  }

  private offered(own: OriginStream, { zones, count, payload }: Segment, now: number): void {
    const links = this.linksFor(own, restrictionOf(zones), now);
    const isTaken = links.some(peer => sendModeOf(own, peer, now) === ForwardingMode.eager);
    this.unclaimed = isTaken ? 0 : this.unclaimedBytes(now) + count * payload.length;
    this.offeredAt = now;
  }

  private linksFor(stream: OriginStream, zones: readonly string[] | undefined, now: number): Peer[] {
    return this.peers.broadcastLinks.filter(peer => !isWithheld(stream, peer, zones, now));
  }

  private unclaimedBytes(now: number): number {
    // The offer leaves only when the whole message has been cut into segments.
    return now - this.offeredAt < CLAIM_MS * Math.max(1, this.unclaimed / CACHE_BYTES) ? this.unclaimed : 0;
  }

  /** Finds or starts the message in flight. Undefined if a later one has begun. */
  private messageOf(stream: OriginStream, first: number, count: number): LargeMessage | undefined {
    const { large } = stream;
    if (large !== undefined && first <= large.first) return first === large.first ? large : undefined;
    this.forget(stream);
    // This message and the previous one may have gaps at the same time.
    stream.window.widen(2 * count);
    const message = new LargeMessage(first, first + count - 1, new Timer(now => this.stalled(stream, message, now)));
    stream.large = message;
    return message;
  }

  private stalled(stream: OriginStream, message: LargeMessage, now: number): void {
    if (stream.window.settled >= message.last) return;
    // On a full link the message is queued behind those that keep arriving, and another source would only add copies.
    const isQueued = now < stream.routing.backloggedUntil && !message.hasBegun;
    const activeAt = message.hasBegun ? message.arrivedAt : message.queuedAt;
    const dueAt = (isQueued ? stream.activeAt : activeAt) + this.stallTimeoutMs(stream);
    if (now < dueAt) return this.context.timers.set(message.timer, dueAt);
    message.grafts++;
    if (!message.hasBegun && message.grafts <= this.peers.broadcastLinks.length) {
      // No segment has arrived, so the graft or its answer was lost.
      const next = this.nextOfferer(stream, message);
      if (next !== undefined) this.tree.graft(next, now, message.first);
      this.context.timers.set(message.timer, now + this.stallTimeoutMs(stream));
      return;
    }
    // NACK the rest.
    this.retransmission.expectUpTo(stream, message.last, now);
  }

  private nextOfferer(stream: OriginStream, message: LargeMessage): StreamLink | undefined {
    const offerers = [...stream.links.values()].filter(link => link.held >= message.first && link.peer.isLink);
    return offerers[message.grafts % offerers.length];
  }

  private eagerLinkOf(stream: OriginStream): StreamLink | undefined {
    return stream.links.values().find(link => link.receiveMode === ForwardingMode.eager && link.peer.isLink);
  }

  private stallTimeoutMs(stream: OriginStream): number {
    return (
      Math.max(STALL_MS, 2 * (this.eagerLinkOf(stream)?.peer.roundTrip.smoothedMs ?? 0)) + stream.reordering.timeoutMs
    );
  }
}
