import type { DirectSender } from '../delivery/direct/direct-sender.js';
import type { GossipSender } from '../delivery/gossip/gossip-sender.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import { afterBoth, type Pacer } from '../delivery/pacing/pacer.js';
import type { GroupSender } from '../groups/owner/group-sender.js';
import { QUIET_MS, SMALL_BYTES } from '../messaging/pump/engine-pump.js';
import type { OwnEvent, EmitRoute } from './addresser.js';
import type { OwnBacklog } from './own-backlog.js';

/** In a burst of small events, the pacer is asked for the first, and then once in so many. */
const CHECKED_EVENTS = 16;

/** An event from the time of the node's first join, which neither a handler nor a group of this node has taken. */
export interface EarlyEvent extends Pick<EmitRoute, 'routedAs' | 'zones'> {
  readonly pattern: string;
  /** Its last sequence in gossip, and its sequence for queue groups. */
  readonly sequence: number;
  readonly groupSequence: number;
  /** Whether the caller would see a failure. */
  isObserved(): boolean;
}

/** See `FirstSends`. */
export interface JoinWait {
  readonly isOver: boolean;
  afterEmit(event?: EarlyEvent): Promise<void> | undefined;
  readonly holdJob: GroupSender['others']['holdJob'];
}

/** The last step of an emit: finds what its promise waits for. The event itself does not wait for any of that. */
export class EmitWaits {
  constructor(
    private readonly parts: Pick<DeliveryParts, 'engine' | 'pump' | 'queue'>,
    private readonly pacer: Pacer,
    private readonly direct: DirectSender,
    private readonly gossip: GossipSender,
    private readonly own: OwnBacklog,
    private readonly join: JoinWait,
  ) {}

  /** Returns a promise if one of the event's listeners is behind, this node included. */
  forListeners(event: OwnEvent): Promise<void> | undefined {
    const { route, now } = event;
    const forOthers = this.checkOthers(event);
    return route.isForSelf ? afterBoth(forOthers, this.own.check(route.topic, now)) : forOthers;
  }

  /** Returns the promise of the emit. It waits for the node's first join, for the consumers, and for the pump. */
  untilSent(event: OwnEvent, forConsumers: Promise<void> | undefined, isObserved?: () => boolean): Promise<void> {
    const { pump, queue } = this.parts;
    const { route, payload } = event;
    const isEarly = route.pattern !== undefined && !this.join.isOver;
    const wait = isEarly ? afterBoth(this.forJoin(route, isObserved), forConsumers) : forConsumers;
    return pump.whenSent(route.kind, queue.accepted(payload.length), wait);
  }

  private checkOthers({ route, payload, isGossiped, now }: OwnEvent): Promise<void> | undefined {
    const { topic, audience } = route;
    audience.unchecked++;
    const isInBurst = now - audience.checkedAt < QUIET_MS;
    if (isInBurst && audience.unchecked < CHECKED_EVENTS && payload.length <= SMALL_BYTES) return undefined;
    const listeners = isGossiped ? this.gossip.listenersOf(route) : audience.listeners;
    for (const listener of listeners) listener.countEvents(audience.unchecked, now);
    audience.unchecked = 0;
    const wait = this.pacer.check(topic, listeners, isGossiped ? 0 : this.direct.unsent, now);
    audience.checkedAt = wait === undefined ? now : -Infinity;
    return wait;
  }

  private forJoin(route: EmitRoute, isObserved: (() => boolean) | undefined): Promise<void> | undefined {
    const { groupPattern: pattern, routedAs, zones } = route;
    const mayFail = isObserved !== undefined && pattern !== undefined && !route.isForSelf && route.groups.length === 0;
    const sequences = { sequence: this.parts.engine.lastSequence, groupSequence: this.direct.log.groupSequence };
    return this.join.afterEmit(mayFail ? { pattern, routedAs, zones, isObserved, ...sequences } : undefined);
  }
}
