import type { SessionDrop } from '../crypto/session.js';

/** Why something was dropped. Every drop in the engine has one of these reasons and is counted. */
export const DROP_REASONS = [
  /** A datagram too short to be valid. */
  'short',
  /** A datagram that matches no session or handshake: noise, a forgery, or a closed session. */
  'unreadable',
  /** A data datagram that was received before. */
  'replayed',
  /** A data datagram that failed authentication. */
  'forged',
  /** A data datagram of a session past its limits. */
  'expired',
  /** An invalid frame in an authenticated datagram. */
  'malformed',
  /** A member record that could not be used: table full, or no address. */
  'member',
  /** An indirect probe request for an unknown member, or above the limit of concurrent probes. */
  'probe_refused',
  /** A segment of ours that came back. */
  'own_segment',
  /** A segment from an earlier boot of its origin. */
  'stale_segment',
  /** A continuation segment of an unknown stream. */
  'unknown_stream',
  /** A segment too far behind its stream to know whether it was seen. */
  'old_segment',
  /** A segment that travelled too many hops. */
  'hop_limit',
  /** A segment from a new origin while the origin table is full. */
  'origins_full',
  /** A message larger than `maxMessageBytes`, or segments that contradict each other. */
  'message_refused',
  /** An incomplete message evicted from the full reassembly buffer. */
  'reassembly_full',
  /** An incomplete message that timed out. */
  'reassembly_stalled',
  /** A frame that fits no datagram which the path to the peer carries. */
  'too_long',
  /** A frame refused because the peer's outbox is full. */
  'outbox_full',
  /** A queued segment evicted for newer ones, from the oldest message of the busiest origin. */
  'crowded_out',
  /** A frame queued for a peer that was removed. */
  'peer_gone',
  /** A frame for a peer whose session has just ended. */
  'session_over',
  /** A missing segment that no peer could retransmit. */
  'segment_lost',
  /** An own message that outlasted the repair cache's limits before the node joined a cluster. */
  'not_joined',
  /** Unicast data of an abandoned stream, or beyond the receive window. */
  'unicast_window',
] as const;
export type DropReason = (typeof DROP_REASONS)[number];

const SESSION_DROPS: Record<SessionDrop, DropReason> = {
  too_short: 'short',
  closed: 'expired',
  expired: 'expired',
  counter_limit: 'expired',
  replayed: 'replayed',
  too_old: 'replayed',
  forged: 'forged',
};

/** Lets the host add what happens outside the engine, such as direct events, to the same counters. */
export type HostCounters = Pick<Counters, 'drop' | Extract<keyof Counters, `count${string}`>>;

/** What an engine has done since it started. Plain numbers, never reset. */
export class Counters {
  datagramsReceived = 0;
  datagramsSent = 0;
  bytesReceived = 0;
  bytesSent = 0;
  /** The part of it that went to peers, by their zone. Handshakes, and tools in a zone of their own, are in neither. */
  bytesSentWithinZone = 0;
  bytesSentAcrossZones = 0;
  /** Own messages handed to the links. */
  broadcastsSent = 0;
  /** Own messages made while there was no link to send them on. */
  broadcastsUnheard = 0;
  /** Own messages that no peer had confirmed when they expired, or when the node closed. */
  broadcastsUndelivered = 0;
  /** Messages of others handed to the application. */
  broadcastsDelivered = 0;
  /** Messages of others meant for other zones. */
  broadcastsElsewhere = 0;
  /** Messages that arrived after a later one of their origin was delivered. */
  eventsTooLate = 0;
  /** How often this node stopped waiting for a listener. */
  listenersLeftBehind = 0;
  segmentsReceived = 0;
  segmentsDuplicate = 0;
  /** Copies handed to links, own segments included. */
  segmentsSent = 0;
  /** Queued copies cancelled because their link pruned the stream. */
  segmentsRetracted = 0;
  repairsRequested = 0;
  segmentsRepaired = 0;
  /** How often a link was asked whether we missed the beginning of a stream. */
  backfillsRequested = 0;
  /** Stream positions sent to links, without retransmissions. */
  positionsSent = 0;
  unicastRetransmissions = 0;
  /** Path MTU probes sent and lost, and how often a confirmed size stopped working. */
  sizeProbes = 0;
  sizeProbesLost = 0;
  blackHoles = 0;
  /** How often this node refuted a report about itself. */
  refutations = 0;
  readonly drops = Object.fromEntries(DROP_REASONS.map(reason => [reason, 0])) as Record<DropReason, number>;

  drop(reason: DropReason, count = 1): void {
    this.drops[reason] += count;
  }

  countSent(): void {
    this.broadcastsSent++;
  }

  countUnheard(count: number): void {
    this.broadcastsUnheard += count;
  }

  countUndelivered(count: number): void {
    this.broadcastsUndelivered += count;
  }

  countDelivered(count: number): void {
    this.broadcastsDelivered += count;
  }

  countTooLate(count: number): void {
    this.eventsTooLate += count;
  }

  countLeftBehind(): void {
    this.listenersLeftBehind++;
  }

  /** A data datagram that its session refused. */
  dropDatagram(reason: SessionDrop): void {
    this.drops[SESSION_DROPS[reason]]++;
  }

  /** All counters, with drops keyed as `drop.<reason>`. */
  record(): Record<string, number> {
    const { drops, ...counters } = this as Counters;
    const record: Record<string, number> = { ...counters };
    for (const reason of DROP_REASONS) record[`drop.${reason}`] = drops[reason];
    return record;
  }
}
