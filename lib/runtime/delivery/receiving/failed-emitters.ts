import { type MemberEvent, type NodeId, Timer } from '../../../engine/index.js';
import { Kind, NO_BYTES } from '../../messaging/messages.js';
import { loggedServiceOf, type Position } from '../log/topic.js';
import { encodeEvents, QUEUED } from '../messages/direct-messages.js';
import { encodePositions, type RepairRequest, type Summary } from '../messages/positions-messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import type { DirectReceiver } from './direct-receiver.js';
import { GossipedSummaries } from './gossiped-summaries.js';
import type { Inbox } from './inbox.js';

/** An emitter that is suspected for this long counts as failed, ms. Most suspicions are refuted sooner. */
const SUSPECT_MS = 3_000;

/** So does one whose last event is not followed by a poll within this time. When many fail, suspicion takes longer. */
const UNPOLLED_MS = 5_000;

/** So does one whose leave is not followed by its farewell within this time. An emitter without links cannot gossip that. */
const FAREWELL_MS = 3_000;

const MAX_FAILED = 256;

/** Up to so many other listeners are each sent a summary. For more, it is gossiped. */
const MAX_TOLD = 64;

/**
 * An emitter may fail after it has reached only some listeners. Each listener therefore sends the others a summary:
 * at the failure, and whenever one of them joins or returns. Those that lack events ask it for a repair.
 */
export class FailedEmitters {
  private readonly summaries: GossipedSummaries;
  /** When each emitter counts as failed, unless it is heard of first. */
  private readonly deadlines = new Map<NodeId, number>();
  private readonly timer = new Timer(now => this.expire(now));
  /** Oldest first. */
  private readonly failed = new Set<NodeId>();

  constructor(
    private readonly parts: DeliveryParts,
    private readonly receiver: DirectReceiver,
  ) {
    this.summaries = new GossipedSummaries(parts, receiver.notices, {
      hasFailed: origin => this.failed.has(origin),
      positionsFor: (id, inbox) => this.positionsFor(id, inbox),
    });
  }

  memberChanged({ type, member: { id } }: MemberEvent): void {
    if (type === 'down') return this.fail(id);
    if (type === 'suspect') {
      return this.setDeadline(
        id,
        Math.min(this.deadlines.get(id) ?? Infinity, this.parts.scheduler.now() + SUSPECT_MS),
      );
    }
    this.deadlines.delete(id);
    this.failed.delete(id);
    if (type === 'up') this.sendPositions(id);
    else if (this.hasLeftWithFarewell(id)) this.forget(id);
    else this.setDeadline(id, this.parts.scheduler.now() + FAREWELL_MS);
  }

  /** Call for each `events` message of an emitter. */
  heard(origin: NodeId, hasEvents: boolean, now: number): void {
    if (hasEvents) {
      this.failed.delete(origin);
      this.setDeadline(origin, now + UNPOLLED_MS);
    } else {
      const state = this.parts.engine.member(origin)?.state;
      if (state !== 'suspect' && state !== 'left') this.deadlines.delete(origin);
    }
  }

  /** Call for each summary that gossip has brought. */
  heardSummary(from: NodeId, { origin, lane, positions }: Summary): void {
    const inbox = this.receiver.inboxesOf(origin).find(each => each.lane === lane);
    if (inbox !== undefined) this.summaries.heard(from, inbox, positions);
  }

  /** Call when a member has become reachable, or its interest is learned. */
  sendPositions(to: NodeId): void {
    if (this.parts.engine.member(to) === undefined) return;
    for (const origin of this.failed) {
      for (const inbox of this.receiver.inboxesOf(origin))
        if (!this.summaries.isLeftToOthers(to, inbox)) this.sendSummary(to, inbox);
    }
  }

  /** Sends a listener the last events of a failed emitter, if this node has always wanted all that the listener wants. */
  sendRepair(to: NodeId, { origin, lane, received }: RepairRequest, now: number): void {
    const { engine, directory, messenger, interest } = this.parts;
    const own = interest.of(lane);
    const wanted = directory.profileOf(to).catalog.interest?.lanes.get(lane);
    const isCovered = own?.epoch === 0 && wanted !== undefined && own.covers(wanted.patterns);
    if (!isCovered || engine.member(to)?.zone !== messenger.self.zone) return;
    const inbox = this.receiver.inboxesOf(origin).find(each => each.lane === lane);
    const service = loggedServiceOf(to, directory);
    if (!this.parts.preambles.has(lane)) messenger.sendPreamblesOf(origin, to, 0);
    inbox?.kept.batches.forEach(({ message, emittedAt }) => {
      // The first message to this node says nothing about the events before it joined.
      if (message.last <= received || message.previous === 0 || message.passes === QUEUED) return;
      const copy = { ...message, after: message.passes ?? message.after, passes: undefined, ageMs: now - emittedAt };
      const isHidden = message.topic.service !== undefined && message.topic.service !== service;
      const events = encodeEvents(isHidden ? { ...copy, count: 0, payloads: NO_BYTES } : copy);
      const body = Buffer.concat([Buffer.from(origin, 'hex'), events]);
      messenger.send(to, Kind.eventsRepair, message.last, body, 0);
    });
  }

  private setDeadline(origin: NodeId, at: number): void {
    this.deadlines.set(origin, at);
    this.parts.scheduler.at(this.timer, at);
  }

  private expire(now: number): void {
    for (const [origin, at] of this.deadlines) {
      if (at > now) this.parts.scheduler.at(this.timer, at);
      else if (this.hasLeftWithFarewell(origin)) this.forget(origin);
      else this.fail(origin);
    }
  }

  private hasLeftWithFarewell(origin: NodeId): boolean {
    if (this.parts.engine.member(origin)?.state !== 'left') return false;
    return this.receiver.inboxesOf(origin).every(({ received, hasFarewell }) => received === 0 || hasFarewell);
  }

  private forget(origin: NodeId): void {
    this.deadlines.delete(origin);
    this.failed.delete(origin);
    for (const inbox of this.receiver.inboxesOf(origin)) inbox.kept.clear();
  }

  private fail(origin: NodeId): void {
    const { failed } = this;
    this.deadlines.delete(origin);
    if (failed.has(origin) || this.receiver.inboxesOf(origin).every(({ received }) => received === 0)) return;
    failed.add(origin);
    if (failed.size > MAX_FAILED) this.forget(failed.values().next().value!);
    for (const inbox of this.receiver.inboxesOf(origin)) {
      const listeners = this.parts.engine.members.filter(({ id }) => this.positionsFor(id, inbox).length > 0);
      if (listeners.length > MAX_TOLD) this.summaries.takeTurn(inbox, listeners);
      else for (const { id } of listeners) this.sendSummary(id, inbox);
    }
  }

  private sendSummary(to: NodeId, inbox: Inbox): void {
    const { messenger, scheduler } = this.parts;
    const positions = this.positionsFor(to, inbox);
    if (positions.length === 0) return;
    const summary = encodePositions(
      { type: 'summary', origin: inbox.id, lane: inbox.lane, positions },
      scheduler.now(),
    );
    messenger.send(to, Kind.eventPositions, 0, summary);
  }

  /** Empty if the member needs no summary. */
  private positionsFor(id: NodeId, { id: origin, lane, kept }: Inbox): Position[] {
    if (id === origin) return [];
    const { directory, messenger, interest } = this.parts;
    const wanted = directory.profileOf(id).catalog.interest?.lanes.get(lane);
    if (wanted === undefined) return [];
    const place = { zone: messenger.identify(id).zone, service: loggedServiceOf(id, directory) };
    const positions = kept.positionsFor(wanted, place);
    if (positions.length > Number(kept.positions.isMerged)) return positions;
    // The position that stands for the oldest topics matches every member, but this node has got only what it wanted.
    return kept.hasBroadcasts || interest.hasOverlapped(lane, wanted) ? positions : [];
  }
}
