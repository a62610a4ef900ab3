import {
  BroadcastEvent,
  type MemberEvent,
  NODE_ID_BYTES,
  type NodeId,
  NOTICE_ZONE,
  type PathState,
  UNICAST_EXTRA_BYTES,
  type UnicastEvent,
} from '../../engine/index.js';
import { PROBE_CHANNEL } from '../base/reserved-names.js';
import type { NodeSettings } from '../config/node-settings.js';
import { APPLICATION_LANE } from '../directory/interest.js';
import { channelOf, zoneOfChannel } from '../events/channel.js';
import { Kind } from '../messaging/messages.js';
import { QUIET_MS } from '../pump/engine-pump.js';
import { decodePositions, decodeProgress, EventsDecoder, Flag } from './messages/direct-messages.js';
import type { DeliveryParts } from './messages/delivery-parts.js';
import { DirectReceiver } from './receiving/direct-receiver.js';
import { DirectSender } from './direct/direct-sender.js';
import { FailedEmitters } from './receiving/failed-emitters.js';
import type { Arrival } from './receiving/inbox.js';
import { Notices } from './messages/notices.js';

/** Probes show how gossip spreads, so they are always gossiped. */
const PROBE_LANE = zoneOfChannel(PROBE_CHANNEL);

/** Sends each broadcast directly or by gossip, and merges both ways at the listener. */
export class Delivery {
  readonly sender: DirectSender;
  readonly receiver: DirectReceiver;
  /** False if the last broadcast is known to have had none. */
  hadListeners = true;
  private readonly notices: Notices;
  private readonly failedEmitters: FailedEmitters;
  private readonly decoder = new EventsDecoder();
  private sentAt = -Infinity;

  constructor(
    private readonly settings: NodeSettings,
    private readonly parts: DeliveryParts,
  ) {
    const maxBytes = settings.maxMessageBytes + UNICAST_EXTRA_BYTES;
    this.notices = new Notices(parts.messenger.self.id, parts.queue, maxBytes, (carrier, kind, id, body) =>
      this.dispatch(carrier.origin.id, kind, id, body, carrier, true),
    );
    this.sender = new DirectSender(settings, parts, this.notices);
    this.receiver = new DirectReceiver(settings, parts, this.notices);
    this.failedEmitters = new FailedEmitters(parts, this.receiver);
  }

  /** Resolves when the listeners have room for more. The caller may reuse the payload as soon as this returns. */
  broadcast(payload: Uint8Array, zones: readonly string[] | undefined, pattern: string | undefined): Promise<void> {
    const { sender } = this;
    const { engine, pump, queue, join } = this.parts;
    const channel = channelOf(zones);
    this.hadListeners = true;
    const now = pump.timeOfMessage();
    // An incomplete list may lack members that only gossip reaches.
    if (!join.hasMemberList(now) || channel === PROBE_LANE) return queue.broadcast(payload, zones);
    const audience = sender.audiences.find(channel ?? APPLICATION_LANE, pattern, channel ? undefined : zones, now);
    // Behind a gossiped event that still waits, it would have no place in the order.
    if (payload.length >= audience.gossipFromBytes || queue.isWaiting(channel)) {
      sender.fence(audience.lane, now);
      return queue.broadcast(payload, zones);
    }
    let sequence: number;
    try {
      sequence = sender.add(audience, payload, now);
    } catch (error) {
      return Promise.reject(error as Error);
    }
    this.hadListeners = audience.listeners.length > 0;
    engine.now = now;
    engine.context.counters.broadcastsSent++;
    this.deliverToSelf(payload, zones, sequence);
    // With nothing to send, the node stays quiet for the copy that a queue group gets next.
    if (!this.hadListeners && now - this.sentAt > QUIET_MS && pump.isQuiet(payload.length, now)) sender.flush();
    else pump.drainAfterMessage(payload.length);
    this.sentAt = now;
    const accepted = queue.accepted(payload.length);
    return sender.pressureOf(audience, now) ?? accepted;
  }

  /** The engine has taken a broadcast, under this sequence. */
  gossiped(payload: Uint8Array, zones: readonly string[] | undefined, sequence: number): void {
    if (zones?.[0] === NOTICE_ZONE) return;
    const channel = channelOf(zones);
    const { engine } = this.parts;
    const lane = this.sender.laneOf(channel ?? APPLICATION_LANE);
    lane.recordGossip(channel ? undefined : zones, engine.lastSequence, engine.now);
    this.deliverToSelf(payload, zones, sequence + lane.offset);
  }

  receiveGossiped(lane: string, event: BroadcastEvent): void {
    if (lane !== NOTICE_ZONE) return this.receiver.receiveGossiped(lane, event);
    // The engine has counted it like a channel's message.
    this.parts.engine.context.counters.broadcastsDelivered--;
    this.notices.receive(event);
  }

  /** Returns false if the message is not about direct events. */
  receive({ from, kind, id, body }: UnicastEvent): boolean {
    if (kind < Kind.events || kind > Kind.eventsRelayed) return false;
    this.dispatch(from, kind, id, body, { hops: 1, receivedFrom: from }, false);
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
    this.sender.profileChanged(id, this.parts.scheduler.now());
    this.failedEmitters.tell(id);
  }

  /** @param state undefined if the stream to the member was discarded. */
  pathChanged(id: NodeId, state: PathState | undefined): void {
    this.sender.pathChanged(id, state && state !== 'responsive', this.parts.scheduler.now());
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

  private deliverToSelf(payload: Uint8Array, zones: readonly string[] | undefined, sequence: number): void {
    const { settings, parts } = this;
    if (!settings.deliverToSelf || zones?.includes(settings.zone) === false) return;
    const { self } = parts.messenger;
    // `Buffer.slice()` would share memory, which the caller may change.
    const event = new BroadcastEvent(self, sequence, 0, self.id, new Uint8Array(payload), 0, payload.length);
    settings.network.endOfTurn(() => parts.deliver(APPLICATION_LANE, event));
  }
}
