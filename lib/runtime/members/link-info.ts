import { formatEndpoint, type NodeId, type Peer } from '../../engine/index.js';

/**
 * A snapshot of the link to a feed or subscriber.
 *
 * @publicApi
 */
export interface LinkInfo {
  /** The peer's node id. */
  readonly id: NodeId;
  /** `host:port`. */
  readonly address: string;
  /** The peer's zone. */
  readonly zone: string;
  /** Whether this node subscribes to the peer. */
  readonly feed: boolean;
  /** Whether the peer subscribes to this node. */
  readonly subscriber: boolean;
  /**
   * Current send rate limit. Undefined before any data is sent, and on loopback, where only bytes in flight are
   * limited.
   */
  readonly bytesPerSecond: number | undefined;
  /** Smoothed round trip, milliseconds; undefined before it was measured. */
  readonly roundTripMs: number | undefined;
  /** Recent queuing delay on the path to the peer, in milliseconds. */
  readonly pathQueueMs: number;
  /** Smoothed datagram loss ratio, 0 to 1. Stays 0 until there are enough samples. */
  readonly lossShare: number;
  /** Bytes in the link's send queue. */
  readonly queueBytes: number;
  /** Frames in that queue. A small message is one frame; a large one has a frame per segment. */
  readonly queueFrames: number;
  /** Maximum datagram size on this link, in bytes. */
  readonly datagramBytes: number;
  /** Bytes in flight. Receiver reports are requested every 12 kB, so this can include data that has arrived. */
  readonly bytesUnderWay: number;
}

export function describeLink(peer: Peer): LinkInfo {
  const { flow, outbox } = peer;
  return {
    id: peer.id,
    address: formatEndpoint(peer.endpoint),
    zone: peer.zone,
    feed: peer.roles.isFeedActive,
    subscriber: peer.roles.isSubscriber,
    bytesPerSecond: flow.hasRate ? 1_000 * flow.rate : undefined,
    roundTripMs: peer.roundTrip.smoothedMs,
    pathQueueMs: flow.path.queueMs,
    lossShare: flow.path.lossRatio,
    queueBytes: outbox.bytes,
    queueFrames: outbox.frames,
    datagramBytes: peer.datagramSize.bytes,
    bytesUnderWay: flow.path.bytesInFlight,
  };
}
