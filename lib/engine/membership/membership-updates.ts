import { isSameStatus, type MemberRecord } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import { put } from '../base/put.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import { Priority } from '../peers/outbox.js';
import type { PeerTable } from '../peers/peer-table.js';
import type { Peer } from '../peers/peer.js';
import { writeUpdates } from '../wire/member-frames.js';

/**
 * Min time between two sendings, ms; the first after an idle period is immediate. Batches updates when many nodes start
 * together, at the cost of a delay per hop.
 */
export const UPDATE_PAUSE_MS = 50;

/**
 * Pause per pending update, ms, up to `MAX_UPDATE_PAUSE_MS`. Larger batches keep a burst from saturating the host, but
 * spread more slowly.
 */
export const PAUSE_PER_UPDATE_MS = 2;
export const MAX_UPDATE_PAUSE_MS = 500;

/** Links that get a received update at once, trading latency against duplicates. The rare `down` goes to all. */
export const FANOUT = 3;

/**
 * Interval at which each remaining link gets the update, ms. Shorter intervals send more duplicates; longer ones delay
 * refutations and trigger syncs.
 */
export const TRICKLE_MS = 200;

/** How long updates are piggybacked, in heartbeat intervals. Covers several heartbeats to each ring neighbour. */
export const PIGGYBACK_INTERVALS = 3;

/** Max pending updates. The oldest are dropped and left to anti-entropy. */
export const MAX_UPDATES = 512;

/** The latest leaves that a leaving node passes on besides to its links. They fit about one datagram. */
const MAX_LEAVES = 24;

/** Result of applying a record. `confirmed` adds a suspecter; `stale` must be answered with the newer record. */
export type UpdateResult = 'changed' | 'confirmed' | 'known' | 'stale';

/**
 * Pending updates above which the cluster counts as busy, and a node does not announce itself after a stall: nodes on
 * one machine stall together, and their announcements would prolong the overload. Lower values suppress useful
 * announcements; higher ones slow the start of a large cluster.
 */
export const MANY_UPDATES = 64;

interface Item {
  readonly id: NodeId;
  readonly since: number;
  /** Links that sent or were sent this update. */
  readonly knownBy: Peer[];
  /** Whether the update is sent without waiting for a heartbeat. */
  readonly isUrgent: boolean;
}

/** Gossips recent membership updates to the links that lack them. */
export class MembershipUpdates {
  /** The oldest first. */
  private readonly items = new Map<NodeId, Item>();
  /** Total updates queued so far. */
  private count = 0;
  /** The value of `count` when each peer last had every update. */
  private readonly caughtUpTo = new WeakMap<Peer, number>();
  /** Links to send to next time; 0 when no urgent update is pending. */
  private fanout = 0;
  private lastSentAt = -Infinity;
  private dueAt = -Infinity;
  private pauseMs = UPDATE_PAUSE_MS;
  /** Round-robin index into the links. */
  private turn = 0;
  /** Only wakes the engine, which then calls `sendPending()`. */
  private readonly timer = new Timer(() => undefined);

  /** @param recordFor returns a member's current record at send time. */
  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    private readonly recordFor: (id: NodeId) => MemberRecord | undefined,
  ) {}

  /** Whether a link may still lack an update that does not wait for a heartbeat. */
  get hasUrgent(): boolean {
    return this.fanout > 0;
  }

  /** @param from the peer that sent the record; omitted for local observations. */
  record(reported: MemberRecord, result: UpdateResult, now: number, from?: Peer): void {
    if (result === 'stale') return;
    if (result !== 'known')
      this.spread(reported.id, from === undefined ? Infinity : this.fanoutOf(reported.id, result), now, from);
    else if (from !== undefined) this.isKnown(reported, from);
  }

  /** Queues this node's record for all links. */
  announce(now: number): void {
    this.spread(this.context.options.id, Infinity, now);
  }

  /** Whether there is a burst of updates, as when a cluster starts. */
  areMany(now: number): boolean {
    this.forgetOld(now);
    return this.items.size > MANY_UPDATES;
  }

  /** The next `sendPending()` need not wait. */
  hurry(now: number): void {
    this.dueAt = now;
  }

  sendPending(now: number): void {
    if (!this.hasUrgent || now < this.dueAt) return;
    this.forgetOld(now);
    this.pauseMs = Math.min(Math.max(UPDATE_PAUSE_MS, PAUSE_PER_UPDATE_MS * this.items.size), MAX_UPDATE_PAUSE_MS);
    this.lastSentAt = now;
    const { links } = this.peers;
    for (let i = 0; i < links.length && this.fanout > 0; i++) {
      this.turn = (this.turn + 1) % links.length;
      const link = links[this.turn]!;
      const unsent = this.unsentTo(link, now);
      if (!unsent.some(({ isUrgent }) => isUrgent)) continue;
      this.send(link, unsent);
      this.fanout--;
    }
    // Unused fanout means that every link is up to date.
    const isDone = this.fanout > 0;
    this.fanout = isDone ? 0 : 1;
    this.dueAt = now + (isDone ? this.pauseMs : Math.max(TRICKLE_MS, this.pauseMs));
    if (!isDone) this.context.timers.setEarlier(this.timer, this.dueAt);
  }

  /** Sends the peer all updates that it lacks. */
  piggyback(peer: Peer, now: number): void {
    const unsent = this.unsentTo(peer, now);
    if (unsent.length > 0) this.send(peer, unsent);
  }

  /** Sends the recent leaves to the peers that are not links. They may be waiting for one of those members. */
  sendLeaves(now: number): void {
    this.forgetOld(now);
    const leaves = [...this.items.keys()].filter(id => this.recordFor(id)?.state === 'left').slice(-MAX_LEAVES);
    for (const peer of this.peers.all()) if (!peer.isLink) this.sendHeld(peer, leaves);
  }

  /** Sends the local records of these members. */
  sendHeld(peer: Peer, ids: readonly NodeId[]): void {
    const held = ids.map(this.recordFor).filter(record => record !== undefined);
    this.sendRecords(peer, held);
  }

  sendRecords(peer: Peer, records: readonly MemberRecord[]): void {
    const frames = writeUpdates(this.context.writer, records, peer.datagramSize.frameBytes);
    for (const frame of frames) this.peers.send(peer, Priority.control, frame);
  }

  private unsentTo(peer: Peer, now: number): readonly Item[] {
    if (this.caughtUpTo.get(peer) === this.count || !peer.isLink) return NONE;
    this.forgetOld(now);
    const unsent: Item[] = [];
    for (const item of this.items.values()) {
      // Peers that connected later use anti-entropy: updates from one side of a partition may be wrong on the other.
      if (item.since >= peer.connectedAt && !item.knownBy.includes(peer)) unsent.push(item);
    }
    if (unsent.length === 0) this.caughtUpTo.set(peer, this.count);
    return unsent;
  }

  /** Drops expired updates. Anti-entropy covers links that missed them. */
  private forgetOld(now: number): void {
    const oldest = now - PIGGYBACK_INTERVALS * this.context.options.heartbeat.intervalMs;
    for (const { id, since } of this.items.values()) {
      if (since >= oldest) return;
      this.items.delete(id);
    }
  }

  private send(peer: Peer, updates: readonly Item[]): void {
    for (const { knownBy } of updates) knownBy.push(peer);
    this.caughtUpTo.set(peer, this.count);
    const ids = updates.map(({ id }) => id);
    this.sendHeld(peer, ids);
  }

  private fanoutOf(id: NodeId, result: 'changed' | 'confirmed'): number {
    // A confirmation only shortens a timeout of seconds, so it can wait for a heartbeat.
    if (result === 'confirmed') return 0;
    return this.recordFor(id)?.state === 'down' ? Infinity : FANOUT;
  }

  /** Marks the update as known to the peer if its record equals the local one. */
  private isKnown(reported: MemberRecord, peer: Peer): void {
    const item = this.items.get(reported.id);
    if (item === undefined || item.knownBy.includes(peer)) return;
    const held = this.recordFor(reported.id);
    if (held !== undefined && isSameStatus(reported, held)) item.knownBy.push(peer);
  }

  private spread(id: NodeId, fanout: number, now: number, from?: Peer): void {
    const { items } = this;
    items.delete(id);
    put(items, id, { id, since: now, knownBy: from === undefined ? [] : [from], isUrgent: fanout > 0 }, MAX_UPDATES);
    this.count++;
    if (fanout === 0) return;
    // A new update does not wait for the trickle interval of an earlier one.
    if (this.fanout <= 1) this.dueAt = Math.min(this.dueAt, this.lastSentAt + this.pauseMs);
    this.fanout = Math.max(this.fanout, fanout);
    this.context.hasPendingWork = true;
    if (this.dueAt > now) this.context.timers.setEarlier(this.timer, this.dueAt);
  }
}

const NONE: readonly Item[] = [];
