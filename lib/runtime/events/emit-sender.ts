import type { DirectSender } from '../delivery/direct/direct-sender.js';
import type { GossipSender } from '../delivery/gossip/gossip-sender.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import type { GroupEmitter } from '../groups/group-emitter.js';
import type { OwnEvent } from './addresser.js';
import type { OwnBacklog } from './own-backlog.js';
import type { UnheardEvents } from './unheard-events.js';

/** The second step of an emit. Both methods return a promise if the emit should wait for what they have sent. */
export class EmitSender {
  constructor(
    private readonly parts: Pick<DeliveryParts, 'engine' | 'meters' | 'queue'>,
    private readonly direct: DirectSender,
    private readonly gossip: GossipSender,
    private readonly groups: GroupEmitter,
    private readonly own: OwnBacklog,
    private readonly unheard: UnheardEvents,
  ) {}

  /** Throws a GwyhQueueFullError. */
  sendToListeners(event: OwnEvent): Promise<void> | undefined {
    const wait = event.isGossiped ? this.sendByGossip(event) : void this.sendDirectly(event);
    if (event.pattern !== undefined) this.parts.meters.emitted(event.pattern).countBroadcast();
    if (!event.audience.isWanted && event.groups.length === 0) this.unheard.countUnwanted(event);
    return wait;
  }

  sendToGroups({ groupPattern, groups, topic, payload }: OwnEvent): Promise<void> | undefined {
    return groupPattern === undefined ? undefined : this.groups.emit(groups, topic, payload);
  }

  private sendDirectly(event: OwnEvent): void {
    const sequence = this.direct.send(event, event.payload, event.groupPattern, event.now);
    if (event.isForSelf) this.own.deliver(event.payload, sequence);
  }

  private sendByGossip(event: OwnEvent): Promise<void> | undefined {
    const { engine, queue } = this.parts;
    const { audience, payload, zones, groupPattern, now } = event;
    queue.throwIfFull(audience.lane.name, payload);
    this.gossip.prepare(audience.lane, now);
    const sequence = engine.lastSequence + audience.lane.offset + 1;
    const wait = this.gossip.send(event, payload, zones, now);
    if (!engine.hasHadLink) this.unheard.add(groupPattern, zones, this.unheard.hasOwnListener(event));
    if (groupPattern !== undefined) this.direct.keepForGroups(event, payload, groupPattern);
    if (event.isForSelf) this.own.deliver(payload, sequence);
    return wait;
  }
}
