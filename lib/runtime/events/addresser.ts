import { PROBE_CHANNEL } from '../../shared/index.js';
import type { Addressing, Audiences } from '../delivery/direct/audiences.js';
import { CopyAllowance } from '../delivery/direct/copy-allowance.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import type { Destination } from '../groups/base/known-groups.js';
import type { GroupEmitter } from '../groups/group-emitter.js';
import { channelIdOf, channelOf } from '../messaging/channels/channel.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import { requestOnlyError, RequestPatterns } from '../routing/directory/request-patterns.js';

/** Probes show how gossip spreads, so they are always gossiped. */
const PROBE_LANE = channelIdOf(PROBE_CHANNEL);

const NO_GROUPS: readonly Destination[] = [];

/** Undefined for all zones. */
export type Zones = readonly string[] | undefined;

/** An event of this node, and who gets it. `Emitter.emit()` describes its arguments. */
export interface OwnEvent extends Addressing {
  readonly payload: Uint8Array;
  readonly zones: Zones;
  readonly pattern: string | undefined;
  readonly routedAs: string | undefined;
  /** The pattern that queue groups match. Undefined if no group can get the event. */
  readonly groupPattern: string | undefined;
  readonly groups: readonly Destination[];
  readonly isForSelf: boolean;
  readonly isGossiped: boolean;
  /** When it was emitted, monotonic ms. */
  readonly now: number;
}

type AddresserParts = Pick<
  DeliveryParts,
  'directory' | 'engine' | 'interest' | 'join' | 'joinState' | 'messenger' | 'scheduler' | 'settings'
>;

/** The first step of an emit: finds out who gets the event, and whether it is gossiped. */
export class Addresser {
  readonly requestPatterns: RequestPatterns;
  private readonly copies: CopyAllowance;

  constructor(
    private readonly parts: AddresserParts,
    private readonly audiences: Audiences,
    private readonly groups: GroupEmitter,
  ) {
    this.requestPatterns = new RequestPatterns(parts);
    this.copies = new CopyAllowance(parts.engine);
  }

  /** Throws if the event's groups have no room for it, or if only a request handler has its pattern. */
  address(payload: Uint8Array, zones: Zones, pattern: string | undefined, routedAs: string | undefined): OwnEvent {
    const now = this.parts.scheduler.now();
    const { topic, audience } = this.findListeners(zones, routedAs, now);
    const groupPattern = routedAs === undefined ? undefined : pattern;
    const isForSelf = this.reachesSelf(zones, pattern, routedAs);
    let groups = NO_GROUPS;
    if (groupPattern !== undefined) {
      groups = this.groups.admit(groupPattern, topic, payload, isForSelf || audience.isWanted);
      const mayBeUnwanted = groups.length === 0 && (!audience.isWanted || !this.parts.engine.hasHadLink);
      const error = mayBeUnwanted && this.findRequestOnlyError(groupPattern, routedAs);
      if (error) throw error;
    }
    const isGossiped = payload.length >= audience.gossipFromBytes || !this.copies.admits(audience, payload.length, now);
    return { topic, audience, payload, zones, pattern, routedAs, groupPattern, groups, isForSelf, isGossiped, now };
  }

  /** Set if only a `@MessagePattern()` has the pattern. An event handler in any zone counts, and so does an own one. */
  findRequestOnlyError(pattern: string, routedAs = pattern): Error | undefined {
    const { engine, interest, joinState, scheduler } = this.parts;
    if (interest.of(APPLICATION_LANE)?.matches(routedAs) || !this.requestPatterns.has(pattern)) return undefined;
    if (this.groups.hasGroups(pattern, undefined)) return undefined;
    const { isWanted } = this.findListeners(undefined, routedAs, scheduler.now()).audience;
    return !isWanted || joinState.isOnlyInstance(engine) ? requestOnlyError(pattern) : undefined;
  }

  private findListeners(zones: Zones, pattern: string | undefined, now: number): Addressing {
    const { audiences } = this;
    const lane = channelOf(zones) ?? APPLICATION_LANE;
    if (lane !== APPLICATION_LANE) zones = undefined;
    // Until the member list is complete, only gossip is sure to reach every listener.
    const isKnown = this.parts.join.wasListConfirmed(now) && lane !== PROBE_LANE;
    return isKnown ? audiences.find(lane, pattern, zones, now) : audiences.toEveryone(lane, pattern, zones);
  }

  private reachesSelf(zones: Zones, pattern: string | undefined, routedAs: string | undefined): boolean {
    const { settings, interest } = this.parts;
    if (!(settings.deliverToSelf ?? pattern !== undefined) || zones?.includes(settings.zone) === false) return false;
    return interest.of(APPLICATION_LANE)?.matches(routedAs) === true;
  }
}
