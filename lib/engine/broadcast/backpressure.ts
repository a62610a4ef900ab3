import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import { ForwardingMode } from '../wire/frame.js';
import type { OriginStream } from './stream/origin-stream.js';
import { isWithheld, sendModeOf } from './stream/send-mode.js';

/**
 * A link accepts local messages while its outbox holds less than this, in ms at its rate, clamped in bytes. A smaller
 * queue idles the link between messages; a larger one delays forwarded traffic.
 */
export const QUEUE_CAPACITY_MS = 100;
export const MIN_QUEUE_CAPACITY_BYTES = 65_536;
export const MAX_QUEUE_CAPACITY_BYTES = 1_048_576;

/**
 * A link exerts no backpressure if it is slower than this fraction of the median rate, or if a report is outstanding
 * for `LAGGARD_SILENCE_MS`. Its peer can NACK what it misses. Stricter limits make a slightly slow or busy peer lose
 * messages; looser ones let one slow or dead peer block the sender.
 */
export const LAGGARD_RATIO = 1 / 4;
export const LAGGARD_SILENCE_MS = 500;

/**
 * When this fraction of the links has capacity, full links block only within their wait allowance. Below it, the
 * bottleneck is this node or its network. A higher ratio lets a group of slow nodes delay all; a lower one leaves too
 * few nodes to forward the message. Loopback links have no allowance limit, because they compete for this host's CPUs.
 */
export const OPEN_RATIO = 1 / 4;

/** A report that takes more round trips than this is missing. */
const STARTING_ROUND_TRIPS = 2;

/** Interval for recomputing the median rate, ms. */
const MEDIAN_MS = 50;

/** The zones that a message is restricted to, if it is. */
type Zones = readonly string[] | undefined;

/** Decides when a local message may be sent. */
export class Backpressure {
  private medianRate = 0;
  private medianAt = -Infinity;

  constructor(private readonly peers: PeerTable) {}

  /** Whether the eager links, laggards aside, have capacity. `isLarge` messages are offered instead of flooded. */
  canSend(own: OriginStream, isLarge: boolean, zones: Zones, now: number): boolean {
    let open = 0;
    let full = 0;
    for (const peer of this.peers.broadcastLinks) {
      const mode = modeOf(own, peer, zones, now);
      if (mode > ForwardingMode.eager) continue;
      // A link without a mode gets only the offer of a large message.
      if ((isLarge && mode === ForwardingMode.unset) || hasCapacity(peer)) {
        open++;
        peer.waitAllowance.rest(now);
      } else full++;
    }
    // At least one link must have capacity, unless all have pruned this stream.
    if (full === 0 || open === 0) return full === 0;
    return !this.isWaiting(own, isLarge, zones, open >= OPEN_RATIO * (open + full), now);
  }

  /** Whether a full link blocks the message. `isBounded` applies the wait allowances. */
  private isWaiting(own: OriginStream, isLarge: boolean, zones: Zones, isBounded: boolean, now: number): boolean {
    let isWaiting = false;
    for (const peer of this.peers.broadcastLinks) {
      const mode = modeOf(own, peer, zones, now);
      if (
        mode > ForwardingMode.eager ||
        (isLarge && mode === ForwardingMode.unset) ||
        hasCapacity(peer) ||
        this.isLaggard(peer, now)
      )
        continue;
      if (!peer.flow.hasRate || !isBounded || isStarting(peer, now)) isWaiting = true;
      else if (peer.waitAllowance.spend(now)) isWaiting = true;
    }
    return isWaiting;
  }

  private isLaggard(peer: Peer, now: number): boolean {
    if (peer.flow.silentFor(now) > LAGGARD_SILENCE_MS) return true;
    if (!peer.flow.hasRate || isStarting(peer, now)) return false;
    if (now - this.medianAt >= MEDIAN_MS) {
      this.medianAt = now;
      // Skip unpaced loopback links, which would make all others look slow.
      const rates = this.peers.broadcastLinks
        .flatMap(({ flow }) => (flow.hasRate ? flow.rate : []))
        .sort((a, b) => a - b);
      this.medianRate = rates[rates.length >> 1] ?? 0;
    }
    return peer.flow.rate < LAGGARD_RATIO * this.medianRate;
  }
}

/**
 * Whether the link is in start-up, where its rate reflects the round trip rather than capacity. False if a report is
 * overdue, since the link is then congested or dead.
 */
function isStarting({ flow }: Peer, now: number): boolean {
  return flow.control.mode === 'start' && flow.silentFor(now) <= STARTING_ROUND_TRIPS * flow.path.roundTripMs;
}

function modeOf(own: OriginStream, peer: Peer, zones: Zones, now: number): ForwardingMode {
  return isWithheld(own, peer, zones, now) ? ForwardingMode.silent : sendModeOf(own, peer, now);
}

function hasCapacity({ outbox, flow }: Peer): boolean {
  return outbox.bytes < MIN_QUEUE_CAPACITY_BYTES || outbox.bytes < capacityOf(flow.drainRate);
}

/** Queue capacity for a link of this rate, bytes. */
function capacityOf(rate: number): number {
  return Math.min(MAX_QUEUE_CAPACITY_BYTES, Math.max(MIN_QUEUE_CAPACITY_BYTES, QUEUE_CAPACITY_MS * rate));
}
