import { type MemberEvent, type NodeId, Timer } from '../../engine/index.js';
import { Kind } from '../messaging/messages.js';
import { encodeEvents, encodePositions, type PositionsMessage } from './direct-messages.js';
import type { DirectParts } from './direct-parts.js';
import type { DirectReceiver } from './direct-receiver.js';

/** An emitter that is suspected for this long counts as failed, ms. Most suspicions are refuted sooner. */
const SUSPECT_MS = 3_000;

const MAX_FAILED = 256;

/**
 * An emitter may fail after it has reached only some listeners. Each listener therefore tells the others how far it got:
 * at the failure, and whenever one of them joins or returns. It passes on the last events to those that lack them.
 */
export class FailedEmitters {
  private readonly suspects = new Map<NodeId, Timer>();
  /** Oldest first. */
  private readonly failed = new Set<NodeId>();

  constructor(
    private readonly parts: DirectParts,
    private readonly receiver: DirectReceiver,
  ) {}

  memberChanged({ type, member: { id } }: MemberEvent): void {
    const { scheduler } = this.parts;
    const timer = this.suspects.get(id);
    if (timer !== undefined && type !== 'suspect') scheduler.cancel(timer);
    if (type === 'down') return this.fail(id);
    if (type === 'suspect') {
      if (timer === undefined) this.suspects.set(id, new Timer(() => this.fail(id)));
      return scheduler.after(this.suspects.get(id)!, SUSPECT_MS);
    }
    this.suspects.delete(id);
    this.failed.delete(id);
    if (type === 'up') this.tell(id);
    else for (const inbox of this.receiver.inboxesOf(id)) inbox.forgetKept();
  }

  /** Call when a member has become reachable, or its interest is learned. */
  tell(to: NodeId, origins: Iterable<NodeId> = this.failed): void {
    const { engine, directory, messenger, scheduler } = this.parts;
    const member = engine.member(to);
    if (this.failed.size === 0 || member === undefined || this.failed.has(to)) return;
    const { interest } = directory.profileOf(to).catalog;
    for (const origin of origins) {
      for (const { lane, positions: all } of this.receiver.inboxesOf(origin)) {
        const positions = all.for(interest?.lanes.get(lane), member.zone);
        if (positions.length === 0) continue;
        messenger.send(to, Kind.eventPositions, 0, encodePositions({ origin, lane, positions }, scheduler.now()));
      }
    }
  }

  /** Sends a listener the last events of a failed emitter, if this node got every event that the listener did. */
  repair(to: NodeId, { origin, lane, lacks = 0 }: PositionsMessage, now: number): void {
    const { engine, directory, messenger, interest } = this.parts;
    const own = interest.of(lane);
    const wanted = directory.profileOf(to).catalog.interest?.lanes.get(lane);
    const isCovered = own?.epoch === 0 && wanted !== undefined && own.covers(wanted.patterns);
    if (!isCovered || engine.member(to)?.zone !== messenger.self.zone) return;
    const inbox = [...this.receiver.inboxesOf(origin)].find(each => each.lane === lane);
    inbox?.kept.forEach(({ message, emittedAt }) => {
      // The first message to this node says nothing about the events before it joined.
      if (message.last <= lacks || message.previous === 0) return;
      const body = Buffer.concat([Buffer.from(origin, 'hex'), encodeEvents({ ...message, ageMs: now - emittedAt })]);
      messenger.send(to, Kind.eventsRelayed, message.last, body, 0);
    });
  }

  private fail(origin: NodeId): void {
    const { failed } = this;
    this.suspects.delete(origin);
    if (failed.has(origin) || [...this.receiver.inboxesOf(origin)].every(({ received }) => received === 0)) return;
    failed.add(origin);
    if (failed.size > MAX_FAILED) {
      const oldest = failed.values().next().value!;
      failed.delete(oldest);
      for (const inbox of this.receiver.inboxesOf(oldest)) inbox.forgetKept();
    }
    for (const { id } of this.parts.engine.members) this.tell(id, [origin]);
  }
}
