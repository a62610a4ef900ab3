import {
  type BroadcastEvent,
  type NodeId,
  put,
  Timer,
  TYPICAL_SEGMENT_BYTES,
  type UnicastEvent,
  UNREACHABLE_MS,
} from '../../../engine/index.js';
import { APPLICATION_LANE } from '../../routing/directory/interest.js';
import { Kind } from '../../messaging/messages.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { type EventsMessage, Flag, peekTopic } from '../messages/direct-messages.js';
import type { Notices } from '../messages/notices.js';
import type { Farewell, Fence, Greeting, Summary } from '../messages/positions-messages.js';
import type { Arrival, Inbox } from './inbox.js';
import type { ServiceReceiver } from './service-receiver.js';
import { Source, type SourceHost, type SourceParts } from './source.js';
import { TICK_MS } from './ticks.js';

/** Departed emitters whose sequences are kept, so that nothing is delivered twice if one returns. */
const MAX_DEPARTED = 4_096;

type SourcePositions = Greeting | Fence | Farewell | Summary;

type DirectReceiverParts = Pick<DeliveryParts, 'messageLost' | 'scheduler'> & SourceParts;

/** Passes the events of other nodes to the `Source` of their emitter and lane, and bounds the memory of all sources. */
export class DirectReceiver implements SourceHost {
  private readonly sources = new Map<NodeId, Map<string, Source>>();
  /** What remains of emitters that have left: by lane, the last sequence that was delivered or reported as missed. */
  private readonly released = new Map<NodeId, readonly (readonly [lane: string, sequence: number])[]>();
  /** The sources that wait for something, or whose handlers are behind. */
  private readonly watched = new Set<Source>();
  private readonly timer = new Timer(() => this.tick());

  constructor(
    readonly parts: DirectReceiverParts,
    readonly notices: Notices,
    readonly service: ServiceReceiver,
  ) {}

  get heldBytes(): number {
    return this.watched.values().reduce((bytes, { inbox }) => bytes + inbox.heldBytes, 0);
  }

  inboxesOf(origin: NodeId): Inbox[] {
    return Array.from(this.sources.get(origin)?.values() ?? [], ({ inbox }) => inbox);
  }

  /** The sequence up to which none of the emitter's events will reach the application any more. Undefined if none will. */
  deliveredFrom(origin: NodeId): number | undefined {
    if (this.parts.interest.of(APPLICATION_LANE) === undefined) return undefined;
    return this.findSource(origin, APPLICATION_LANE)?.inbox.delivered ?? 0;
  }

  receiveGossiped(lane: string, event: BroadcastEvent): void {
    this.sourceOf(event.origin.id, lane).receiveGossiped(event);
  }

  receiveEvents(from: NodeId, message: EventsMessage, arrival: Arrival, isByNotice: boolean, now: number): void {
    const { lane } = message.topic;
    const source = this.findSource(from, lane);
    if (source?.epoch !== undefined) source.receiveEvents(message, arrival, isByNotice, now);
    else if (this.parts.interest.of(lane) === undefined) this.refuse(from, message);
    else this.sourceOf(from, lane).receiveEvents(message, arrival, isByNotice, now);
  }

  /** Takes a message outside the emitter's stream: a warning, or events that it repeats at its close. */
  receiveAside(from: NodeId, message: EventsMessage, arrival: Arrival, now: number): void {
    const source = this.wantedSource(from, message.topic.lane);
    if (message.flags & Flag.late) source?.receiveWarning(message);
    else source?.receiveRepeated(message, arrival, now);
  }

  interestChanged(): void {
    for (const lanes of this.sources.values())
      for (const [lane, source] of lanes) source.epoch = this.parts.interest.of(lane)?.epoch;
  }

  receiveRepair(origin: NodeId, message: EventsMessage, from: NodeId, now: number): void {
    this.findSource(origin, message.topic.lane)?.receiveRepair(message, from, now);
  }

  receivePositions(from: NodeId, message: SourcePositions, isByNotice: boolean, now: number): void {
    if (message.origin === this.parts.messenger.self.id) return;
    const source = this.wantedSource(message.origin, message.lane);
    if (message.type === 'greeting') source?.receiveGreeting(message, isByNotice, now);
    else if (message.type === 'fence') source?.receiveFence(message);
    else if (message.type === 'farewell') source?.receiveFarewell(message);
    else source?.receiveSummary(message, from, now);
  }

  /** Holds a request while earlier events of its caller are outstanding. Returns false if it may run at once. */
  holdRequest(message: UnicastEvent, serve: (message: UnicastEvent) => void): boolean {
    const source = this.findSource(message.from, APPLICATION_LANE);
    if (!source?.holdsRequests) return false;
    source.holdRequest(() => serve(message));
    return true;
  }

  /** The emitter's events have begun to wait for handlers. */
  handlersBehind(origin: NodeId, lane: string): void {
    const source = this.findSource(origin, lane);
    if (source !== undefined && source.inbox.received > 0) source.reports.send();
  }

  /** Call before a member's stream is discarded. If the member has departed, its partly received events are lost. */
  reportIncomplete(origin: NodeId): void {
    if (this.parts.messenger.isLive(origin)) return;
    for (const { kind, id, length, start } of this.parts.engine.unicast.incompleteFrom(origin)) {
      if (kind !== Kind.events) continue;
      const source = this.sourceOf(origin, peekTopic(start)?.lane ?? APPLICATION_LANE);
      const sizes = {
        receivedBytes: start.length,
        segments: Math.ceil(length / TYPICAL_SEGMENT_BYTES),
        missingSegments: Math.ceil((length - start.length) / TYPICAL_SEGMENT_BYTES),
      };
      const timer = new Timer(() => {
        if (id <= source.inbox.received || this.parts.messenger.isLive(origin)) return;
        this.parts.messageLost({ origin: source.inbox.origin, sequence: id, ...sizes, reason: 'stalled' });
        source.expect(id);
      });
      // Until then, an emitter that is only cut off may return with the event.
      this.parts.scheduler.after(timer, Math.max(0, this.parts.settings.repairCache.maxAgeMs - UNREACHABLE_MS));
    }
  }

  /** Confirms everything, so that no emitter counts it as undelivered when this node leaves. */
  confirmAll(): void {
    for (const [origin, lanes] of this.sources) {
      if (this.parts.engine.peer(origin) === undefined) continue;
      for (const { reports } of lanes.values()) reports.confirmDelivered();
    }
  }

  /** Frees the sources of an emitter that has left. A listener that was cut off may still send a summary of it. */
  release(origin: NodeId): void {
    const sources = [...(this.sources.get(origin)?.values() ?? [])];
    if (sources.length === 0 || sources.some(source => this.watched.has(source))) return;
    const ends = sources.map(({ inbox }) => [inbox.lane, Math.max(inbox.received, inbox.expected)] as const);
    put(this.released, origin, ends, Math.max(MAX_DEPARTED, this.parts.engine.peakMemberCount));
    this.sources.delete(origin);
  }

  // SourceHost

  watch(source: Source): void {
    this.watched.add(source);
    this.parts.scheduler.after(this.timer, TICK_MS);
  }

  unwatch(source: Source): void {
    this.watched.delete(source);
  }

  limitHeldBytes(): void {
    if (this.heldBytes <= 2 * this.parts.settings.repairCache.maxBytes) return;
    const largest = [...this.watched].reduce((a, b) => (b.inbox.heldBytes > a.inbox.heldBytes ? b : a));
    largest.inbox.giveUp('overload');
  }

  private tick(): void {
    for (const source of this.watched) source.tick();
  }

  /** The emitter of an event for one service awaits an answer even from a replica that has stopped listening. */
  private refuse(from: NodeId, { topic, count, last }: EventsMessage): void {
    if (topic.service === undefined || count === 0) return;
    if (last > (this.findSource(from, topic.lane)?.inbox.received ?? 0)) this.service.refuse(from, last);
  }

  private findSource(origin: NodeId, lane: string): Source | undefined {
    return this.sources.get(origin)?.get(lane);
  }

  /** Like `sourceOf()`, but undefined unless this node listens to the lane. */
  private wantedSource(origin: NodeId, lane: string): Source | undefined {
    return this.parts.interest.of(lane) && this.sourceOf(origin, lane);
  }

  /** Creates the source if there is none. */
  private sourceOf(origin: NodeId, lane: string): Source {
    let lanes = this.sources.get(origin);
    if (lanes === undefined) {
      if (this.sources.size >= this.parts.engine.peakMemberCount + MAX_DEPARTED) this.forgetOldest();
      lanes = put(this.sources, origin, new Map());
      for (const [name, sequence] of this.released.get(origin) ?? [])
        put(lanes, name, new Source(origin, name, this)).inbox.restore(sequence);
      this.released.delete(origin);
    }
    return lanes.get(lane) ?? put(lanes, lane, new Source(origin, lane, this));
  }

  private forgetOldest(): void {
    for (const [origin, lanes] of this.sources) {
      if (this.parts.messenger.isLive(origin)) continue;
      for (const source of lanes.values()) {
        const wasWatched = this.watched.delete(source);
        if (wasWatched) source.inbox.giveUp('overload');
      }
      this.sources.delete(origin);
      return;
    }
  }
}
