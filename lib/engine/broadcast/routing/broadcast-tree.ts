import { randomUnit } from '../../base/random.js';
import { NEAR_MS } from '../../congestion/round-trip.js';
import type { EngineContext } from '../../context/engine-context.js';
import { Priority } from '../../peers/outbox.js';
import type { PeerTable } from '../../peers/peer-table.js';
import type { Peer } from '../../peers/peer.js';
import { ForwardingMode, Frame } from '../../wire/frame.js';
import { mayHold } from '../repair/holder-selection.js';
import type { Retransmission } from '../repair/retransmission.js';
import { ArrivalTimes, MIN_COMPARISONS } from '../stream/arrival-times.js';
import { LARGE_TREE_IDLE_MS, type OriginStream, type StreamLink } from '../stream/origin-stream.js';
import { isLargeInFlight } from '../stream/queued-segments.js';
import { sendModeOf } from '../stream/send-mode.js';
import { chooseEagerPeers, chooseLazyPeers } from './peer-selection.js';
import { writeStreamControl } from '../../wire/stream-control-frames.js';

/**
 * Heat is a leaky bucket: plus one per small segment, minus one per `COOLING_MS`. A stream builds a tree from
 * `BUSY_HEAT`, since slower ones do not repay the signalling, and floods again below `QUIET_HEAT`. `MAX_HEAT` limits
 * cooling to 10 s. Both ends reset modes without signalling, so mismatched values cause duplicates or detours.
 */
export const BUSY_HEAT = 5;
export const QUIET_HEAT = 2;
export const MAX_HEAT = 12;
export const COOLING_MS = 1_000;

/** New samples between choices of eager peers. A higher value keeps a bad tree longer. */
export const CHOICE_SEGMENTS = 8;

/** Time that a sample waits for its copies, ms. If shorter, duplicates still in flight count as lost. */
const SETTLED_MS = 150;

/** Fewest settled segments to judge by. */
const MIN_SETTLED = 4;

/** With only one eager peer, every loss costs a retransmission. The first choice has few samples, so it keeps more. */
const MAX_EAGER_PEERS = 2;
export const INITIAL_EAGER_PEERS = 3;

/** Mean time that a second eager peer must save to avoid being pruned, ms. */
const MIN_EAGER_GAIN_MS = 1.25;

/** Mean saving at which a pruned link is grafted, ms. Above `MIN_EAGER_GAIN_MS`, for hysteresis. */
export const GRAFT_LEAD_MS = 2.5;

/**
 * A pruned link is also grafted if its mean lead exceeds both this, ms, and its deviation. A lower value causes
 * needless swaps; a higher one leaves extra hops within a region.
 */
export const SWAP_LEAD_MS = 0.4;

/** A stream is bursting while its messages are less than this far apart on average, ms. */
const BURST_INTERVAL_MS = 1;

/** Duplicates of a burst at which their link is pruned. Shorter bursts are over before a prune could take effect. */
const BURST_DUPLICATES = 32;

/**
 * A burst that comes straight from a near origin needs no forwarder, which could only seem faster because the origin serves
 * its links in turn. It counts as interrupted after this long without data, ms. Outlasts a garbage collection at the origin.
 */
export const DIRECT_BURST_GAP_MS = 50;

/** A stream keeps a single source for this long after it last saturated the way here, ms. */
const SATURATED_MS = 2_000;

/** Max time that the origin's link may lag behind another link, ms. Well above what backpressure lets it queue. */
export const MAX_DIRECT_LAG_MS = 500;

/**
 * Probability per choice of pruning a redundant eager peer, so that neighbours do not all switch to each other at once.
 * Scaled down by round trip for a distant peer, which may be a region's last source.
 */
const PRUNE_PROBABILITY = 0.4;
const MIN_PRUNE_PROBABILITY = 0.06;

/** Smoothing gain of the ratio of retransmitted segments. */
const REPAIRS_GAIN = 1 / 32;

/** Min time before an ignored prune or graft is repeated, ms. The previous frame may still be in flight. */
export const MODE_REPEAT_MS = 100;

/**
 * A peer is grafted after `STARVED_SEGMENTS` consecutive retransmissions, or if its IHAVE is two or more segments ahead
 * after `STARVED_INTERVALS` without data. One loss burst or late segment should not cause a graft.
 */
export const STARVED_SEGMENTS = 3;
export const STARVED_INTERVALS = 1.5;

const INTERVAL_GAIN = 1 / 8;

/**
 * Cap on an interval sample, in usual intervals, at least `MIN_INTERVAL_CAP_MS`. With a higher cap, one pause delays
 * tail loss detection by seconds; with a lower one, a slowed stream seems to keep pausing.
 */
const LONGEST_INTERVALS = 3;
const MIN_INTERVAL_CAP_MS = 20;

/** Chooses each busy stream's eager links (segments), lazy links (IHAVEs) and silent links, as in Plumtree. */
export class BroadcastTree {
  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly retransmission: Retransmission,
  ) {}

  /** Updates the heat and resets the tree of a quiet stream. Call before forwarding `span` new small segments. */
  recordActivity(stream: OriginStream, now: number, span = 1): void {
    const heatBefore = Math.max(0, stream.routing.heat - (now - stream.activeAt) / COOLING_MS);
    const hasChosen = stream.routing.hasModes || stream.routing.arrivalTimes !== undefined;
    if (heatBefore < QUIET_HEAT && hasChosen && !isLargeInFlight(stream)) stream.resetTree();
    const heat = Math.min(MAX_HEAT, heatBefore + span);
    stream.routing.heat = heat;
    if (heatBefore < 1) stream.routing.intervalMs = span > 1 ? 0 : Infinity;
    else smoothInterval(stream, span, now);
    if (heat >= BUSY_HEAT && !stream.isOwn) stream.routing.arrivalTimes ??= new ArrivalTimes();
  }

  /** A new segment of a large message, before it is passed on. */
  recordLargeActivity(stream: OriginStream, now: number): void {
    if (stream.routing.hasModes && now - stream.activeAt > LARGE_TREE_IDLE_MS) stream.resetTree();
  }

  /** The first copy of a small message's segment, or of a batch of `span` segments that ends with `sequence`. */
  arrived(
    stream: OriginStream,
    link: StreamLink,
    sequence: number,
    wasRetransmitted: boolean,
    now: number,
    span = 1,
  ): void {
    link.peer.timeliness.sample(0);
    link.countFirstCopies(span);
    if (link.isOrigin && !wasRetransmitted) this.noteDirect(stream, link, now);
    const times = stream.routing.arrivalTimes;
    if (times === undefined) return;
    const slot = times.first(sequence, stream.links, now);
    if (slot >= 0) link.time(slot, now);
    if (sequence <= stream.routing.highestIhave) this.compareIhaves(stream, sequence, now);
    const gain = Math.min(1, span * REPAIRS_GAIN);
    stream.routing.repairedRatio += gain * (Number(wasRetransmitted) - stream.routing.repairedRatio);
    if (!wasRetransmitted) stream.routing.starved = 0;
    else if (++stream.routing.starved >= STARVED_SEGMENTS && now >= stream.routing.saturatedUntil)
      this.graft(link, now);
    const wanted = stream.routing.choices === 0 ? MIN_SETTLED : CHOICE_SEGMENTS;
    if (times.opened - stream.routing.timedAtChoice >= wanted) this.choose(stream, now);
  }

  /** Like `arrived`, for a further copy. */
  duplicateReceived(stream: OriginStream, link: StreamLink, sequence: number, now: number, span = 1): void {
    if (sequence === stream.newest) link.peer.timeliness.sample(now - stream.newestAt);
    if (stream.routing.arrivalTimes !== undefined) {
      const slot = stream.routing.arrivalTimes.slotOf(sequence);
      if (slot >= 0) link.time(slot, now);
      if (link.receiveMode === ForwardingMode.unset) this.pruneIfBursting(stream, link, sequence, span, now);
    }
    if (!link.isEager && sequence > (stream.gap?.requestedUpTo ?? 0)) this.repeatMode(link, now);
  }

  /** The stream fills the way to this node, so each further copy delays it. The next choices keep one eager peer. */
  saturated(stream: OriginStream, now: number): void {
    // One large message that is slow to arrive may only have met loss. A backlog spans several.
    if ((stream.large?.first ?? 0) > stream.newest + 1) stream.routing.backloggedUntil = now + SATURATED_MS;
    if (stream.upstream?.isLink === true && !isLargeInFlight(stream))
      stream.routing.saturatedUntil = now + SATURATED_MS;
  }

  /** Whether a sequence that another link has announced can be left to a burst on the origin's own link. */
  awaitFromOrigin({ routing, newest }: OriginStream, sequence: number, now: number): boolean {
    if (now >= routing.directUntil) return false;
    if (routing.awaited <= newest) {
      routing.awaited = sequence;
      routing.awaitedSince = now;
    }
    return now - routing.awaitedSince < MAX_DIRECT_LAG_MS;
  }

  /** Handles an IHAVE. `at` is when the peer had the segment, in local time. */
  ihaveReceived(stream: OriginStream, link: StreamLink, sequence: number, at: number, now: number): void {
    link.ihaveSequence = sequence;
    link.ihaveAt = at;
    if (sequence > stream.routing.highestIhave) stream.routing.highestIhave = sequence;
    const times = stream.routing.arrivalTimes;
    const arrival = times?.arrivalOf(sequence);
    if (arrival !== undefined) {
      link.compared(at - arrival);
      link.peer.timeliness.sample(Math.max(0, at - arrival));
    } else if (
      sequence > stream.newest &&
      (link.receiveMode === ForwardingMode.eager || (times !== undefined && link.isEager))
    ) {
      this.repeatMode(link, now);
    } else if (sequence > stream.newest + 1 && times !== undefined && !this.context.overload.isBehind(now)) {
      const timeoutMs = Math.max(stream.reordering.timeoutMs, STARVED_INTERVALS * stream.routing.intervalMs);
      if (now - stream.newestAt >= timeoutMs) this.graft(link, now, stream.newest + 1);
    }
  }

  /** Makes the link eager. The peer also sends its cached segments starting at `from`, unless that is 0. */
  graft(link: StreamLink, now: number, from = 0): void {
    link.stream.routing.starved = 0;
    link.comparison?.restart();
    this.requestMode(link, ForwardingMode.eager, now, from);
  }

  prune(link: StreamLink, now: number): void {
    this.requestMode(link, ForwardingMode.lazy, now);
  }

  /** Makes silent links lazy: a pause may mean that all other peers failed, which heartbeats would show much later. */
  paused(stream: OriginStream, now: number): void {
    if (stream.routing.arrivalTimes === undefined) return;
    for (const peer of this.peers.broadcastLinks) {
      const link = stream.link(peer);
      if (link.receiveMode === ForwardingMode.silent) this.requestMode(link, ForwardingMode.lazy, now);
    }
  }

  /** The peer is no link any more; it may become one again, unless it is gone. */
  linkEnded(stream: OriginStream, peer: Peer, isGone: boolean, now: number): void {
    if (isGone ? stream.links.delete(peer) : stream.links.has(peer)) this.ensureEagerPeer(stream, now);
    // The remaining links got local messages through that peer. Flood again, or messages would reach no one and meet no
    // backpressure until a graft arrives.
    const isUnwanted =
      stream.isOwn && !this.peers.broadcastLinks.some(link => sendModeOf(stream, link, now) <= ForwardingMode.eager);
    if (isUnwanted && !isLargeInFlight(stream)) stream.resetTree();
  }

  private noteDirect({ routing }: OriginStream, origin: StreamLink, now: number): void {
    const isNear = origin.peer.roundTrip.minimumMs < NEAR_MS;
    if (isNear && origin.isEager && routing.intervalMs < BURST_INTERVAL_MS)
      routing.directUntil = now + DIRECT_BURST_GAP_MS;
  }

  /** Compares the IHAVEs that arrived before their segment. */
  private compareIhaves(stream: OriginStream, sequence: number, now: number): void {
    for (const pruned of stream.links.values()) {
      if (pruned.ihaveSequence === sequence && !pruned.isEager) pruned.compared(pruned.ihaveAt! - now);
    }
  }

  /**
   * A burst is over before arrival times can be compared, so it is pruned by hop count. Each node keeps a link that is
   * nearest to the origin, so that neighbors that prune at the same time do not cut each other off.
   */
  private pruneIfBursting(stream: OriginStream, link: StreamLink, sequence: number, span: number, now: number): void {
    if (stream.routing.choices > 0 || stream.routing.intervalMs >= BURST_INTERVAL_MS) return;
    link.burstDuplicates += span;
    if (link.burstDuplicates < BURST_DUPLICATES) return;
    for (const other of stream.links.values()) {
      const isSource = other !== link && other.isEager && other.peer.isLink && other.held >= sequence;
      if (isSource && other.minHops <= link.minHops) return this.prune(link, now);
    }
  }

  private choose(stream: OriginStream, now: number): void {
    const slots = stream.routing.arrivalTimes!.settledSlots(SETTLED_MS, now);
    if (slots.length < MIN_SETTLED) return;
    stream.routing.timedAtChoice = stream.routing.arrivalTimes!.opened;
    stream.routing.choices++;
    const eager: StreamLink[] = [];
    const pruned: StreamLink[] = [];
    for (const link of this.treeLinks(stream)) (link.isEager ? eager : pruned).push(link);
    // An overloaded node causes its own delay, and duplicates add to it: keep one eager peer and do not graft.
    const isBehind = this.context.overload.isBehind(now) || now < stream.routing.saturatedUntil;
    this.pruneSome(stream, eager, slots, isBehind ? 1 : MAX_EAGER_PEERS, now);
    if (!isBehind) this.graftLeader(pruned, now);
    this.ensureEagerPeer(stream, now);
    this.updateLazyPeers(stream, now);
  }

  private graftLeader(pruned: readonly StreamLink[], now: number): void {
    const [leader] = pruned.filter(link => graftGainMs(link) > 0).sort((a, b) => graftGainMs(b) - graftGainMs(a));
    if (leader !== undefined) this.graft(leader, now);
  }

  private pruneSome(
    stream: OriginStream,
    eager: readonly StreamLink[],
    slots: readonly number[],
    wanted: number,
    now: number,
  ): void {
    const isCrowded = eager.length > INITIAL_EAGER_PEERS;
    const times = eager.map(link => link.times);
    const [worth, max] = isCrowded ? [-Infinity, INITIAL_EAGER_PEERS] : [MIN_EAGER_GAIN_MS, wanted];
    const kept = chooseEagerPeers(times, slots, this.retransmission.costMs(stream), worth, max);
    for (let i = 0; i < eager.length; i++) {
      if (kept.includes(i)) continue;
      if (isCrowded) this.requestMode(eager[i]!, ForwardingMode.silent, now);
      else if (this.mayPrune(eager[i]!, eager, eager[kept[0]!]!)) {
        this.requestMode(eager[i]!, ForwardingMode.lazy, now);
        return;
      }
    }
  }

  /** Decides at random whether to prune now. Another independent eager peer must remain. */
  private mayPrune(link: StreamLink, eager: readonly StreamLink[], best: StreamLink): boolean {
    if (!eager.some(other => other !== link && other.isIndependent)) return false;
    // The origin depends on no other node, so pruning in its favour is always safe.
    if (best.peer.id === link.stream.id) return true;
    const nearness = (best.peer.roundTrip.smoothedMs ?? 1) / (link.peer.roundTrip.smoothedMs ?? 1);
    const probability = Math.max(MIN_PRUNE_PROBABILITY, PRUNE_PROBABILITY * Math.min(1, nearness));
    return randomUnit(this.context.options.random) < probability;
  }

  private updateLazyPeers(stream: OriginStream, now: number): void {
    const pruned = this.treeLinks(stream).filter(link => !link.isEager);
    const { choices, repairedRatio } = stream.routing;
    for (const [link, mode] of chooseLazyPeers(pruned, choices, repairedRatio, this.context.options.random)) {
      if (mode !== link.receiveMode) this.requestMode(link, mode, now);
    }
  }

  /** Grafts the link with the least lag if no eager peer is left. */
  private ensureEagerPeer(stream: OriginStream, now: number): void {
    if (!stream.routing.hasModes) return;
    const links = this.treeLinks(stream);
    if (links.length === 0 || links.some(link => link.isEager)) return;
    const next = links.reduce((a, b) => (behindMs(b) < behindMs(a) ? b : a));
    this.graft(next, now);
  }

  /** Repeats a prune or graft that the peer does not follow, since the frame may have been lost. */
  repeatMode(link: StreamLink, now: number): void {
    const timeoutMs = Math.max(MODE_REPEAT_MS, 2 * (link.peer.roundTrip.smoothedMs ?? 0));
    if (now - (link.modeSentAt ?? -Infinity) >= timeoutMs)
      this.requestMode(link, link.isEager ? ForwardingMode.eager : link.receiveMode, now);
  }

  private requestMode(link: StreamLink, mode: ForwardingMode, now: number, from = 0): void {
    const { stream, peer } = link;
    if (peer.isBorder) return;
    link.receiveMode = mode;
    link.recordModeSent(now);
    stream.routing.modeRequested();
    const frame = writeStreamControl(this.context.writer, Frame.forwardingMode, stream, mode, from);
    this.peers.send(peer, Priority.control, frame);
  }

  /** The links that can be sources. While the messages are restricted, those of other zones have nothing to offer. */
  private treeLinks(stream: OriginStream): StreamLink[] {
    const zones = stream.scopes?.find(stream.newest)?.zones;
    const isSource = (peer: Peer) => !peer.isBorder && (zones === undefined || mayHold(stream, peer, zones));
    return this.peers.broadcastLinks.filter(isSource).map(peer => stream.link(peer));
  }
}

/** Margin by which a pruned link exceeds a graft threshold, ms; 0 or less if it does not. */
function graftGainMs(link: StreamLink): number {
  if (link.comparison === undefined || link.comparison.count < MIN_COMPARISONS) return 0;
  const { leadMs, behindMs = 0, deviationMs } = link.comparison;
  return Math.max(leadMs - GRAFT_LEAD_MS, -behindMs - Math.max(SWAP_LEAD_MS, deviationMs));
}

/** How long after the first copies the peer has them, ms; Infinity when it is not known. */
function behindMs({ comparison }: StreamLink): number {
  return comparison?.behindMs ?? Infinity;
}

/** Updates the smoothed interval in place, because passing floats would allocate for each event. */
function smoothInterval(stream: OriginStream, span: number, now: number): void {
  const usualMs = stream.routing.intervalMs;
  const elapsedMs = now - stream.activeAt;
  const longestMs = Math.max(MIN_INTERVAL_CAP_MS, LONGEST_INTERVALS * usualMs);
  stream.routing.intervalMs =
    usualMs === Infinity ? elapsedMs : usualMs + INTERVAL_GAIN * (Math.min(elapsedMs, longestMs) - usualMs);
  // The other messages of a batch follow without delay.
  if (span > 1) stream.routing.intervalMs *= (1 - INTERVAL_GAIN) ** (span - 1);
}
