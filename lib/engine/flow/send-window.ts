import type { NodeId } from '../base/node-id.js';
import { Timer } from '../base/timer-heap.js';
import type { Dissemination } from '../broadcast/dissemination.js';
import { CACHE_SEGMENTS } from '../broadcast/stream/segment-cache.js';
import { commonZones, isWithheld, sendModeOf } from '../broadcast/stream/send-mode.js';
import type { EngineContext } from '../context/engine-context.js';
import type { LeftBehindReason } from '../context/engine-event.js';
import type { MemberTable } from '../membership/member-table.js';
import { outboxCapacity, Priority } from '../peers/outbox.js';
import type { PeerTable } from '../peers/peer-table.js';
import { MAX_LEFT_BEHIND, type Progress, writePoll } from '../wire/flow-frames.js';
import { ForwardingMode } from '../wire/frame.js';
import { Capability } from '../wire/hello-payload.js';
import { FollowedListeners, type SenderState } from './followed-listeners.js';
import { costOf, KEPT_SEQUENCES, RecentRate } from './recent-rate.js';

/** The origin may lead by this part of what a repair cache or an outbox holds. */
const LEAD_SHARE = 5 / 8;

/** It polls this often within that lead. */
const POLLS_PER_LEAD = 6;

/** A slower stream is polled at this interval, ms, if it has carried this much. A quiet one is never polled. */
const SLOW_POLL_MS = 250;
const SLOW_POLL_BYTES = 32_768;

/** While the origin waits, it polls at this interval, ms. */
const WAITING_POLL_MS = 200;

/** Messages count as a burst when this part of the lead was sent without the send queue running empty. */
const BURST_SHARE = 1 / 4;

/** Bytes of a message's headers, for the size of a lead. */
const HEADER_BYTES = 48;

/** Follows this origin's listeners, wherever they are in the cluster, and says when a broadcast or its promise waits. */
export class SendWindow {
  readonly listeners: FollowedListeners;
  private readonly maxLeadBytes: number;
  private round = 0;
  private polledAt: number;
  private polledSequence = 0;
  /** The first of the sequences that the last poll added. */
  private polledFrom = 1;
  private unpolledBytes = 0;
  private bytesPerSequence = 1;
  /** The time in which the origin did not wait, and what it sent. */
  private pace = new RecentRate(KEPT_SEQUENCES);
  private pacedAt = 0;
  private pacedSequence = 0;
  private isWaiting = false;
  private waitedAt = 0;
  /** The last sequence before messages began to queue, and when one last had to. */
  private burstFrom = 0;
  private refusedAt = -Infinity;
  private tickedAt = 0;
  private isStale = false;
  /** Whether a listener has yet to learn from a poll that it was left behind. */
  private isNoticeDue = false;
  /** Set when the node closes: the handlers' backlog is then a better place for events than the send queue. */
  ignoresHandlers = false;
  private readonly timer = new Timer(now => this.tick(now));

  /** @param others counts the other origins that share the queues and caches. */
  constructor(
    private readonly context: EngineContext,
    private readonly peers: PeerTable,
    members: MemberTable,
    private readonly dissemination: Dissemination,
    private readonly others: { readonly busyOrigins: number },
    now: number,
  ) {
    const { maxMessageBytes, repairCache } = context.options;
    this.maxLeadBytes = LEAD_SHARE * Math.min(outboxCapacity(maxMessageBytes), repairCache.maxBytes);
    this.polledAt = now;
    this.listeners = new FollowedListeners(
      id => members.isLive(id) && this.isPolled(members.get(id)!.zone),
      id => members.isLive(id) && this.isAddressed(members.get(id)!.zone),
      (id, reason) => this.leftBehind(id, reason),
    );
    dissemination.backpressure.isFollowed = id => this.listeners.isFollowed(id);
  }

  /**
   * Whether a message may be sent now. Only a burst is held back, and only when a followed listener's backlog is
   * full. A steady stream that outruns a listener leaves it behind instead, or its delay would grow without end.
   */
  admits(isEvent: boolean, now: number): boolean {
    const { listeners } = this;
    const { lastSequence } = this.dissemination;
    if (lastSequence < listeners.events.sequence) return true;
    this.flush(now);
    const isFull =
      lastSequence >= listeners.backlogLimit || (isEvent && !this.ignoresHandlers && listeners.isShortOfMemory);
    if (!isFull || lastSequence - this.burstFrom < BURST_SHARE * this.state.maxUnsettled) return true;
    this.wait(now);
    return false;
  }

  /** The listener for which the promise of an accepted message waits, if any. An input or timeout follows a change. */
  findDelayingListener(isEvent: boolean, now: number): NodeId | undefined {
    const limit = isEvent && !this.ignoresHandlers ? this.listeners.events : this.listeners.all;
    const { lastSequence } = this.dissemination;
    if (lastSequence >= limit.sequence) this.flush(now);
    if (lastSequence < limit.sequence) return undefined;
    this.wait(now);
    return limit.listener;
  }

  /** Call for each message that has to queue. */
  refused(now: number): void {
    this.refusedAt = now;
  }

  /** Call for each accepted message. */
  sent(bytes: number, now: number): void {
    this.unpolledBytes += bytes + HEADER_BYTES;
    if (this.unpolledBytes < SLOW_POLL_BYTES && this.maxLeadBytes > POLLS_PER_LEAD * SLOW_POLL_BYTES) return;
    const isDue =
      this.unpolledBytes * POLLS_PER_LEAD >= this.maxLeadBytes ||
      (this.dissemination.lastSequence - this.polledSequence) * POLLS_PER_LEAD >= LEAD_SHARE * CACHE_SEGMENTS ||
      (now - this.polledAt >= SLOW_POLL_MS && this.unpolledBytes >= SLOW_POLL_BYTES);
    if (isDue) this.poll(now);
  }

  reported(progress: Progress, now: number): void {
    if (this.listeners.size === 0) {
      this.pace = new RecentRate(KEPT_SEQUENCES);
      this.pacedAt = now;
      this.pacedSequence = this.dissemination.lastSequence;
    }
    this.listeners.reported(progress, now);
    this.isStale = true;
    this.context.timers.setEarlier(this.timer, now + WAITING_POLL_MS);
  }

  /** Applies the reports of one turn together, because each update visits all listeners. */
  flush(now: number): void {
    if (this.isStale) this.update(now);
  }

  private tick(now: number): void {
    if (this.refusedAt < this.tickedAt) this.burstFrom = this.dissemination.lastSequence;
    if (this.waitedAt < this.tickedAt) this.setWaiting(false, now);
    this.tickedAt = now;
    if (this.isNoticeDue || (this.isWaiting && now - this.polledAt >= WAITING_POLL_MS / 2)) this.poll(now);
    this.update(now);
    if (this.listeners.size > 0) this.context.timers.set(this.timer, now + WAITING_POLL_MS);
  }

  private update(now: number): void {
    const { listeners } = this;
    this.isStale = false;
    this.measurePace(now);
    listeners.update(this.state, this.isWaiting, now);
    if (this.dissemination.lastSequence < listeners.events.sequence) this.isWaiting = false;
  }

  private wait(now: number): void {
    this.waitedAt = now;
    if (!this.isWaiting) this.poll(now);
    this.setWaiting(true, now);
  }

  private setWaiting(isWaiting: boolean, now: number): void {
    if (isWaiting === this.isWaiting) return;
    this.measurePace(now);
    this.isWaiting = isWaiting;
  }

  private measurePace(now: number): void {
    const ms = now - this.pacedAt;
    const { lastSequence } = this.dissemination;
    this.pace.add(ms, this.isWaiting ? 0 : ms, lastSequence - this.pacedSequence);
    this.pacedAt = now;
    this.pacedSequence = lastSequence;
  }

  private get state(): SenderState {
    const { lastSequence, streams } = this.dissemination;
    const share = LEAD_SHARE / (1 + this.others.busyOrigins);
    const { maxMessageBytes, repairCache } = this.context.options;
    return {
      sequence: lastSequence,
      maxUnsettled: Math.ceil(share * Math.min(CACHE_SEGMENTS, repairCache.maxBytes / this.bytesPerSequence)),
      maxInFlight: Math.ceil((share * outboxCapacity(maxMessageBytes)) / this.bytesPerSequence),
      evicted: streams.own.position.evicted,
      costMs: costOf(this.pace),
    };
  }

  private poll(now: number): void {
    const { lastSequence, hasJoined, streams, markers } = this.dissemination;
    if (lastSequence > this.polledSequence) {
      this.bytesPerSequence = this.unpolledBytes / (lastSequence - this.polledSequence);
      this.polledFrom = this.polledSequence + 1;
    }
    // The zones of an open batch are not recorded yet.
    if (streams.own.scopes !== undefined) this.dissemination.flush(now);
    const zones = commonZones(streams.own, this.polledFrom, lastSequence);
    this.polledAt = now;
    this.polledSequence = lastSequence;
    this.unpolledBytes = 0;
    this.isNoticeDue = false;
    if (!hasJoined) return;
    // Or other zones would seem to be behind.
    if (zones === undefined) markers.flush(now);
    this.listeners.polled(now);
    this.isStale = this.listeners.size > 0;
    const all = this.listeners.leftBehind;
    const first = all.length > MAX_LEFT_BEHIND ? (this.round * MAX_LEFT_BEHIND) % all.length : 0;
    const { options, writer } = this.context;
    const leftBehind = all.slice(first, first + MAX_LEFT_BEHIND);
    const frame = writePoll(writer, {
      origin: options.id,
      round: ++this.round,
      sequence: lastSequence,
      held: lastSequence,
      leftBehind,
      zones,
    });
    for (const link of this.peers.broadcastLinks) {
      if (!link.supports(Capability.flow) || isWithheld(streams.own, link, zones, now)) continue;
      if (!link.isBorder || sendModeOf(streams.own, link, now) === ForwardingMode.eager)
        this.peers.send(link, Priority.control, frame);
    }
  }

  /** A listener that gets no polls must not hold the origin up. */
  private isPolled(zone: string): boolean {
    return zone === this.dissemination.streams.own.zone || this.isAddressed(zone);
  }

  /** False for a zone that gets none of the current messages, or only passes them on. */
  private isAddressed(zone: string): boolean {
    const { own } = this.dissemination.streams;
    return commonZones(own, this.polledFrom, own.newest)?.includes(zone) ?? true;
  }

  private leftBehind(listener: NodeId, reason: LeftBehindReason): void {
    this.context.counters.listenersLeftBehind++;
    this.context.events.push({ type: 'listener_left_behind', listener, reason });
    this.isNoticeDue = true;
  }
}
