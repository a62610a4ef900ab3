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

/** Bytes of a message's headers, for the size of a lead. */
const HEADER_BYTES = 48;

/** Keeps this origin from running further ahead than its listeners can follow, wherever they are in the cluster. */
export class SendWindow {
  private readonly listeners: FollowedListeners;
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
  private waitsFor: 'nothing' | 'events' | 'all' = 'nothing';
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
  }

  /** Whether a message may be sent now. If not, an input or a timeout follows when that changes. */
  admits(isEvent: boolean, isForced: boolean, now: number): boolean {
    const { listeners } = this;
    const { lastSequence } = this.dissemination;
    if (lastSequence < listeners.eventLimit && this.waitsFor === 'nothing') return true;
    const mayWait = isEvent && !this.ignoresHandlers;
    if (this.isStale) this.update(now);
    const isFull = lastSequence >= listeners.limit;
    // A forced message may pass the common limit, but not that of the handlers.
    const isBacklogged = mayWait && lastSequence >= listeners.eventLimit && listeners.eventLimit < listeners.limit;
    if (!isBacklogged && (!isFull || isForced)) {
      if (!isFull && (mayWait || this.waitsFor === 'all')) this.setWaiting('nothing', now);
      return true;
    }
    if (this.waitsFor === 'nothing') this.poll(now);
    if (this.waitsFor !== 'events') this.setWaiting(mayWait ? 'events' : 'all', now);
    return false;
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
    this.listeners.reported(progress, this.state, now);
    this.isStale = true;
    this.context.timers.setEarlier(this.timer, now + WAITING_POLL_MS);
  }

  /** Applies the reports of one turn together, because each update visits all listeners. */
  flush(now: number): void {
    if (this.isStale) this.update(now);
  }

  private tick(now: number): void {
    if (this.isNoticeDue || (this.waitsFor !== 'nothing' && now - this.polledAt >= WAITING_POLL_MS / 2)) this.poll(now);
    this.update(now);
    if (this.listeners.size > 0) this.context.timers.set(this.timer, now + WAITING_POLL_MS);
  }

  private update(now: number): void {
    const { listeners } = this;
    this.isStale = false;
    this.measurePace(now);
    listeners.update(this.state, this.waitsFor, now);
    const limit = this.waitsFor === 'events' ? listeners.eventLimit : listeners.limit;
    if (this.dissemination.lastSequence < limit) this.waitsFor = 'nothing';
  }

  private setWaiting(waitsFor: typeof this.waitsFor, now: number): void {
    if (waitsFor === this.waitsFor) return;
    this.measurePace(now);
    this.waitsFor = waitsFor;
  }

  private measurePace(now: number): void {
    const ms = now - this.pacedAt;
    const { lastSequence } = this.dissemination;
    this.pace.add(ms, this.waitsFor === 'nothing' ? ms : 0, lastSequence - this.pacedSequence);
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
