import type { NodeId } from '../base/node-id.js';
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

/** A full link is not waited for once a report is outstanding for this long, ms. Its peer can NACK what it misses. */
export const SILENCE_MS = 500;

/**
 * Messages are sent while this fraction of the links has capacity. A higher ratio lets a group of slow nodes delay all; a
 * lower one leaves too few nodes to forward the message.
 */
export const OPEN_RATIO = 1 / 4;

/** Holds local messages back while most links are full, because the bottleneck is then this node or its network. */
export class Backpressure {
  /** Flow control's verdict on a member. The link to one that does not set the pace may overflow. */
  setsPace: (id: NodeId) => boolean = () => true;

  constructor(private readonly peers: PeerTable) {}

  /** `isLarge` means offered instead of flooded. `zones` are those of a restricted message. */
  canSend(own: OriginStream, isLarge: boolean, zones: readonly string[] | undefined, now: number): boolean {
    let open = 0;
    let full = 0;
    let ignored = 0;
    for (const peer of this.peers.broadcastLinks) {
      const mode = sendModeOf(own, peer, now);
      const isSentTo = mode === ForwardingMode.eager || (mode === ForwardingMode.unset && !isLarge);
      if (!isSentTo || isWithheld(own, peer, zones, now)) continue;
      if (hasCapacity(peer)) open++;
      else if (peer.flow.silentFor(now) <= SILENCE_MS && this.setsPace(peer.id)) full++;
      else ignored++;
    }
    // At least one link must have capacity, unless all have pruned this stream.
    return open === 0 ? full + ignored === 0 : open >= OPEN_RATIO * (open + full);
  }
}

function hasCapacity({ outbox, flow }: Peer): boolean {
  if (outbox.bytes < MIN_QUEUE_CAPACITY_BYTES) return true;
  return outbox.bytes < Math.min(MAX_QUEUE_CAPACITY_BYTES, QUEUE_CAPACITY_MS * flow.drainRate);
}
