import { type BroadcastEvent, NODE_ID_BYTES, NOTICE_ZONE, type UnicastEvent } from '../../engine/index.js';
import type { DirectSender } from '../delivery/direct/direct-sender.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import { decodeProgress, EventsDecoder, Flag } from '../delivery/messages/direct-messages.js';
import type { Notices } from '../delivery/messages/notices.js';
import { decodePositions } from '../delivery/messages/positions-messages.js';
import type { DirectReceiver } from '../delivery/receiving/direct-receiver.js';
import type { FailedEmitters } from '../delivery/receiving/failed-emitters.js';
import type { FarewellFetcher } from '../delivery/receiving/farewell-fetcher.js';
import type { Arrival } from '../delivery/receiving/inbox.js';
import type { ServiceOrder } from '../groups/services/service-order.js';
import { Kind } from '../messaging/messages.js';
import { decodePreamble } from '../preambles/preamble-codec.js';

const KINDS = [Kind.events, Kind.eventProgress, Kind.eventPositions, Kind.eventsRepair, Kind.preamble];

type Message = Pick<UnicastEvent, 'from' | 'kind' | 'id' | 'body'>;

/** Decodes the events of other nodes and the messages about events, whether unicast or gossip has brought them. */
export class IncomingMessages {
  private readonly decoder = new EventsDecoder();

  constructor(
    private readonly parts: Pick<DeliveryParts, 'engine' | 'messenger' | 'preambles' | 'scheduler'>,
    private readonly notices: Notices,
    private readonly sender: DirectSender,
    private readonly receiver: DirectReceiver,
    private readonly failedEmitters: FailedEmitters,
    private readonly farewells: FarewellFetcher,
    private readonly order: ServiceOrder,
  ) {
    parts.messenger.on(KINDS, message => this.receive(message, arrivalOf(message), false));
  }

  receiveGossiped(lane: string, event: BroadcastEvent): void {
    if (lane === NOTICE_ZONE) this.notices.receive(event);
    else this.receiver.receiveGossiped(lane, event);
  }

  /** @param isByNotice whether gossip has carried the message. */
  receive({ from, kind, id, body }: Message, arrival: Arrival, isByNotice: boolean): void {
    const { engine, scheduler } = this.parts;
    const { sender, receiver, failedEmitters, farewells, order } = this;
    if (body === undefined) return engine.counters.drop('message_refused');
    const now = scheduler.now();
    switch (kind) {
      case Kind.events: {
        const message = this.decoder.decode(id, body);
        if (message === undefined) return this.dropMalformed();
        if (message.flags & (Flag.farewell | Flag.late)) return receiver.receiveAside(from, message, arrival, now);
        failedEmitters.heard(from, message.count > 0, now);
        return receiver.receiveEvents(from, message, arrival, isByNotice, now);
      }
      case Kind.eventProgress: {
        const progress = decodeProgress(body);
        if (progress === undefined) return this.dropMalformed();
        sender.receive(from, progress, now);
        return order.listenerReported();
      }
      case Kind.eventPositions: {
        const message = decodePositions(from, body, now);
        if (message === undefined) return this.dropMalformed();
        if (message.type === 'repairRequest') return failedEmitters.sendRepair(from, message, now);
        if (message.type === 'joinQuery' || message.type === 'joinAnswer')
          return failedEmitters.joinTimes.receive(from, message, now);
        if (message.type === 'summary' && isByNotice) failedEmitters.heardSummary(from, message);
        if (message.type === 'referral') return farewells.receiveReferral(message, now);
        return receiver.receivePositions(from, message, isByNotice, now);
      }
      case Kind.preamble: {
        const preamble = decodePreamble(body);
        if (preamble === undefined) return this.dropMalformed();
        const origin = this.parts.messenger.identify(preamble.origin ?? from);
        const { hops, receivedFrom } = arrival;
        return this.parts.preambles.receive(preamble, { origin, hops, receivedFrom });
      }
      case Kind.eventsRepair: {
        const message = this.decoder.decode(id, body.subarray(NODE_ID_BYTES));
        if (message === undefined) return this.dropMalformed();
        const origin = Buffer.from(body.subarray(0, NODE_ID_BYTES)).toString('hex');
        return receiver.receiveRepair(origin, message, from, now);
      }
    }
  }

  private dropMalformed(): void {
    this.parts.engine.counters.drop('malformed');
  }
}

function arrivalOf({ from, via }: UnicastEvent): Arrival {
  return via === undefined ? { hops: 1, receivedFrom: from } : { hops: 2, receivedFrom: via };
}
