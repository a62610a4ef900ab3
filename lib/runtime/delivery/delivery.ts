import {
  type BroadcastEvent,
  type MemberEvent,
  NODE_ID_BYTES,
  type NodeId,
  NOTICE_ZONE,
  type PathState,
  UNICAST_EXTRA_BYTES,
  type UnicastEvent,
} from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { Services } from '../directory/services.js';
import { Kind } from '../messaging/messages.js';
import { Emitter } from './emitter.js';
import { GossipSender } from './gossip/gossip-sender.js';
import type { EmitterParts } from './groups/group-emitter.js';
import { QueueGroups } from './groups/queue-groups.js';
import { Pacer } from './pacing/pacer.js';
import { decodePositions, decodeProgress, EventsDecoder, Flag } from './messages/direct-messages.js';
import type { DeliveryParts } from './messages/delivery-parts.js';
import { DirectReceiver } from './receiving/direct-receiver.js';
import { DirectSender } from './direct/direct-sender.js';
import { FailedEmitters } from './receiving/failed-emitters.js';
import type { Arrival } from './receiving/inbox.js';
import { Notices } from './messages/notices.js';

/** Connects the parts that deliver events on a running node, and passes them their messages. */
export class Delivery {
  readonly sender: DirectSender;
  readonly receiver: DirectReceiver;
  readonly gossip: GossipSender;
  readonly groups: QueueGroups;
  readonly emitter: Emitter;
  private readonly pacer: Pacer;
  private readonly notices: Notices;
  private readonly failedEmitters: FailedEmitters;
  private readonly decoder = new EventsDecoder();

  constructor(
    settings: NodeSettings,
    private readonly parts: DeliveryParts & Omit<EmitterParts, 'pacer' | 'log' | 'flush'>,
    services: Services,
  ) {
    const maxBytes = settings.maxMessageBytes + UNICAST_EXTRA_BYTES;
    this.notices = new Notices(parts.messenger.self.id, parts.queue, maxBytes, (carrier, kind, id, body) =>
      this.dispatch(carrier.origin.id, kind, id, body, carrier, true),
    );
    const isHandling = (): boolean =>
      this.groups.receiver.countRunning() > 0 || parts.handlerLoad(sender.self)?.utilization === 1;
    const pacer = (this.pacer = new Pacer(parts.scheduler, parts.backpressure, isHandling));
    const sender = (this.sender = new DirectSender(settings, parts, this.notices, pacer));
    this.gossip = new GossipSender(parts, sender, this.notices, pacer);
    this.groups = new QueueGroups(
      settings,
      { ...parts, pacer, log: sender.log, flush: () => sender.flush() },
      services,
    );
    this.emitter = new Emitter(settings, parts, pacer, sender, this.gossip, this.groups.emitter);
    this.receiver = new DirectReceiver(settings, parts, this.notices);
    this.failedEmitters = new FailedEmitters(parts, this.receiver);
  }

  /** What a closing node still waits for: the events that some consumer has not confirmed. */
  countUnconfirmed(now: number): number {
    const { queue, engine } = this.parts;
    return (
      this.sender.countAwaited(now) + queue.length + engine.unconfirmedMessages + this.groups.countUnconfirmed(now)
    );
  }

  stop(): void {
    this.pacer.releaseAll(this.parts.scheduler.now());
    this.groups.stop();
  }

  receiveGossiped(lane: string, event: BroadcastEvent): void {
    if (lane !== NOTICE_ZONE) return this.receiver.receiveGossiped(lane, event);
    // The engine has counted it like a channel's message.
    this.parts.engine.context.counters.broadcastsDelivered--;
    this.notices.receive(event);
  }

  /** Returns false if the message is not about direct events. */
  receive({ from, via, kind, id, body }: UnicastEvent): boolean {
    if (kind < Kind.events || kind > Kind.eventsRelayed) return false;
    this.dispatch(from, kind, id, body, { hops: via === undefined ? 1 : 2, receivedFrom: via ?? from }, false);
    return true;
  }

  ready(now: number): void {
    this.parts.interest.announce(now);
  }

  memberChanged(event: MemberEvent): void {
    this.sender.memberChanged(event, this.parts.scheduler.now());
    this.failedEmitters.memberChanged(event);
  }

  profileChanged(id: NodeId): void {
    this.sender.flush();
    this.sender.audiences.profileChanged(id, this.parts.scheduler.now());
    this.failedEmitters.tell(id);
  }

  /** @param state undefined if the stream to the member was discarded. */
  pathChanged(id: NodeId, state: PathState | undefined): void {
    this.sender.flush();
    this.sender.audiences.pathChanged(id, state && state !== 'responsive', this.parts.scheduler.now());
    if (state === undefined && this.parts.engine.member(id)?.state === 'up') this.failedEmitters.tell(id);
  }

  private dispatch(
    from: NodeId,
    kind: number,
    id: number,
    body: Uint8Array | undefined,
    arrival: Arrival,
    isDetoured: boolean,
  ): void {
    const { engine, scheduler } = this.parts;
    if (body === undefined) return engine.context.counters.drop('message_refused');
    const now = scheduler.now();
    if (kind === Kind.events) {
      const message = this.decoder.decode(id, body);
      if (message !== undefined && !(message.flags & Flag.farewell))
        this.failedEmitters.heard(from, message.count > 0, now);
      if (message !== undefined) return this.receiver.receiveEvents(from, message, arrival, isDetoured, now);
    } else if (kind === Kind.eventProgress) {
      const progress = decodeProgress(body);
      if (progress !== undefined) return this.sender.receive(from, progress, now);
    } else if (kind === Kind.eventPositions) {
      const message = decodePositions(body, now);
      if (message?.lacks !== undefined) return this.failedEmitters.repair(from, message, now);
      if (message !== undefined) return this.receiver.receivePositions(from, message, isDetoured, now);
    } else if (kind === Kind.eventsRelayed) {
      const message = this.decoder.decode(id, body.subarray(NODE_ID_BYTES));
      const origin = Buffer.from(body.subarray(0, NODE_ID_BYTES)).toString('hex');
      if (message !== undefined) return this.receiver.receiveRelayed(origin, message, from, now);
    } else return;
    engine.context.counters.drop('malformed');
  }
}
