import { Timer } from '../base/timer-heap.js';
import type { StreamPosition } from '../broadcast/stream/stream-position.js';
import type { EngineContext } from '../context/engine-context.js';
import { rendezvousScore } from '../overlay/rendezvous.js';
import { Priority } from '../peers/outbox.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import { type PositionRecord, writePositions } from '../wire/position-codec.js';

/** As many of the longest records as fit the narrowest path. Several pages share a larger datagram. */
const RECORDS_PER_PAGE = 6;

/** Pages bypass congestion control, so their number is limited instead. */
const MAX_PAGES_IN_FLIGHT = 20;

/** Routine changes travel with the next heartbeat, or alone after this many ms. The ring alone reaches every node. */
const MAX_RING_DELAY_MS = 3_000;
const MAX_DELAY_MS = 30_000;

/**
 * Border links carry routine changes at intervals of this many ms per member, within the two delays above. So the bytes
 * between zones do not grow with the cluster, and some link still reports about every second.
 */
const BORDER_MS_PER_MEMBER = 500;

/** The retransmission timeout is three round trips, and at least a time that grows between these bounds, in ms. */
const MIN_RETRANSMIT_MS = 150;
const MAX_RETRANSMIT_MS = 1_000;
const RETRANSMIT_BACKOFF = 1.3;

export interface PositionSource {
  readonly memberCount: number;
  /**
   * The record for a peer; undefined if the peer does not need it.
   * @param joinedAt a lower bound of when the peer joined, monotonic ms.
   * @param isRoutine whether only new segments have arrived since the peer was last sent this position.
   */
  recordFor(
    peer: Peer,
    joinedAt: number,
    position: StreamPosition,
    isRoutine: boolean,
    now: number,
  ): PositionRecord | undefined;
}

interface Page {
  readonly sentAt: number;
  readonly frame: Uint8Array;
}

/** Sends stream positions to one link in pages, and retransmits them until they are acknowledged. Silent when idle. */
export class PositionSender {
  /** Positions to send, and whether the change was routine. */
  private readonly pending = new Map<StreamPosition, boolean>();
  /** Routine changes that wait for the turn of a border link. */
  private readonly deferred = new Set<StreamPosition>();
  private readonly deferTimer = new Timer(now => this.sendDeferred(now));
  private readonly inFlight = new Map<number, Page>();
  /** Undefined until the first acknowledgement, which an empty page asks for. */
  private peerJoinedAt: number | undefined;
  /** Whether the last `sendPending()` left positions behind. */
  private isBlocked = false;
  private timeouts = 0;
  private readonly sendTimer = new Timer(now => this.sendPending(now));
  private readonly retransmitTimer = new Timer(now => this.retransmit(now));

  /** @param nextPageId unique within the node, so that a late acknowledgement cannot match a page of a later link. */
  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly peer: Peer,
    private readonly source: PositionSource,
    private readonly nextPageId: () => number,
  ) {}

  /** Sends the position with the next heartbeat. */
  queue(position: StreamPosition, isRoutine: boolean, now: number): void {
    if (isRoutine && this.peer.isBorder) return this.defer(position, now);
    this.pending.set(position, isRoutine && this.pending.get(position) !== false);
    const isRing = this.peer.roles.isRingFeed || this.peer.roles.isRingSubscriber;
    this.context.timers.setEarlier(this.sendTimer, now + (isRing ? MAX_RING_DELAY_MS : MAX_DELAY_MS));
  }

  sendBy(position: StreamPosition, deadline: number): void {
    this.pending.set(position, false);
    this.context.timers.setEarlier(this.sendTimer, deadline);
  }

  /** Sends the position now, unless an acknowledgement is outstanding anyway. */
  poll(position: StreamPosition, now: number): void {
    if (this.inFlight.size === 0) this.sendBy(position, now);
  }

  /** The peer has shown that it does not need the position. */
  cancel(position: StreamPosition): void {
    this.pending.delete(position);
    this.deferred.delete(position);
  }

  sendPending(now: number): void {
    const { pending, inFlight, peerJoinedAt } = this;
    this.context.timers.cancel(this.sendTimer);
    if (peerJoinedAt === undefined) {
      if (pending.size > 0 && inFlight.size === 0) this.send([], now);
    } else {
      while (pending.size > 0 && inFlight.size < MAX_PAGES_IN_FLIGHT) {
        const records = this.takeRecords(peerJoinedAt, now);
        if (records.length > 0) this.send(records, now);
      }
    }
    this.isBlocked = pending.size > 0;
  }

  /** @param memberForMs how long ago the peer had joined when it acknowledged. */
  acknowledged(pageId: number, memberForMs: number, now: number): void {
    const page = this.inFlight.get(pageId);
    if (page === undefined) return;
    this.inFlight.delete(pageId);
    this.timeouts = 0;
    // Counted from the first transmission: any delay makes the peer seem older, so it expects too much, never too little.
    this.peerJoinedAt = Math.max(this.peerJoinedAt ?? -Infinity, page.sentAt - memberForMs);
    if (this.inFlight.size === 0) this.context.timers.cancel(this.retransmitTimer);
    if (this.isBlocked) this.sendPending(now);
  }

  close(): void {
    this.context.timers.cancel(this.sendTimer);
    this.context.timers.cancel(this.retransmitTimer);
    this.context.timers.cancel(this.deferTimer);
  }

  private defer(position: StreamPosition, now: number): void {
    this.deferred.add(position);
    if (this.deferTimer.isSet) return;
    const wantedMs = Math.max(MAX_RING_DELAY_MS, BORDER_MS_PER_MEMBER * this.source.memberCount);
    const intervalMs = Math.min(MAX_DELAY_MS, wantedMs);
    // Each link has a phase of its own.
    const phaseMs = intervalMs * rendezvousScore(this.context.options.id, this.peer.id);
    this.context.timers.set(this.deferTimer, now + intervalMs - ((now + phaseMs) % intervalMs));
  }

  private sendDeferred(now: number): void {
    for (const position of this.deferred) if (!this.pending.has(position)) this.pending.set(position, true);
    this.deferred.clear();
    this.sendPending(now);
  }

  private takeRecords(joinedAt: number, now: number): PositionRecord[] {
    const records: PositionRecord[] = [];
    for (const [position, isRoutine] of this.pending) {
      this.pending.delete(position);
      const record = this.source.recordFor(this.peer, joinedAt, position, isRoutine, now);
      if (record !== undefined && records.push(record) === RECORDS_PER_PAGE) break;
    }
    return records;
  }

  private send(records: readonly PositionRecord[], now: number): void {
    const { writer, counters } = this.context;
    const pageId = this.nextPageId();
    const frame = writePositions(writer, pageId, records);
    this.inFlight.set(pageId, { sentAt: now, frame });
    counters.positionsSent += records.length;
    this.transmit(frame, now);
  }

  private retransmit(now: number): void {
    const { pressure, timers } = this.context;
    const [oldest] = this.inFlight.values();
    const dueAt = pressure.reviewAt(this.peer.id, oldest!.sentAt, now);
    if (now < dueAt) return timers.set(this.retransmitTimer, dueAt);
    this.timeouts++;
    for (const { frame } of this.inFlight.values()) this.transmit(frame, now);
  }

  private transmit(frame: Uint8Array, now: number): void {
    const { peer } = this;
    this.peers.send(peer, Priority.control, frame);
    const backoffMs = Math.min(MAX_RETRANSMIT_MS, MIN_RETRANSMIT_MS * RETRANSMIT_BACKOFF ** this.timeouts);
    const roundTripMs = peer.roundTrip.smoothedMs ?? peer.current.answeredAfterMs;
    const { timers, pressure } = this.context;
    timers.setEarlier(this.retransmitTimer, now + Math.max(backoffMs, 3 * roundTripMs, pressure.retryMs(peer.id, now)));
  }
}
