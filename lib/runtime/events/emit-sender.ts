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
    const { route } = event;
    const wait = event.isGossiped ? this.sendByGossip(event) : void this.sendDirectly(event);
    if (route.pattern !== undefined) this.parts.meters.emitted(route.pattern).countBroadcast();
    if (!route.audience.isWanted && route.groups.length === 0) this.unheard.countUnwanted(route);
    return wait;
  }

  sendToGroups({ route, payload }: OwnEvent): Promise<void> | undefined {
    return route.concernsGroups ? this.groups.emit(route.groups, route.topic, payload) : undefined;
  }

  private sendDirectly({ route, payload, now }: OwnEvent): void {
    const sequence = this.direct.send(route, payload, now);
    if (route.isForSelf) this.own.deliver(payload, sequence);
  }

  private sendByGossip({ route, payload, now }: OwnEvent): Promise<void> | undefined {
    const { engine, queue } = this.parts;
    const { audience, zones, groupPattern } = route;
    queue.throwIfFull(audience.lane.name, payload);
    this.gossip.prepare(audience.lane, now);
    const sequence = engine.lastSequence + audience.lane.offset + 1;
    const wait = this.gossip.send(route, payload, zones, now);
    if (!engine.hasHadLink) this.unheard.add(groupPattern, zones, this.unheard.hasOwnListener(route));
    if (groupPattern !== undefined) this.direct.keepForGroups(route, payload);
    if (route.isForSelf) this.own.deliver(payload, sequence);
    return wait;
  }
}
