import { LookupCache, PROBE_CHANNEL } from '../../shared/index.js';
import type { Addressing, Audiences } from '../delivery/direct/audiences.js';
import { CopyAllowance, MANY_LISTENERS } from '../delivery/direct/copy-allowance.js';
import { MAX_PATTERN_LENGTH, Topic } from '../delivery/log/topic.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import type { Destination } from '../groups/base/known-groups.js';
import type { GroupEmitter } from '../groups/group-emitter.js';
import type { EventRoom } from '../groups/owner/event-room.js';
import { channelIdOf, channelOf } from '../messaging/channels/channel.js';
import type { MessageKind } from '../messaging/pump/send-barrier.js';
import { APPLICATION_LANE } from '../routing/directory/interest.js';
import { requestOnlyError, RequestPatterns } from '../routing/directory/request-patterns.js';

/** Probes show how gossip spreads, so they are always gossiped. */
const PROBE_LANE = channelIdOf(PROBE_CHANNEL);

/** Undefined for all zones. */
export type Zones = readonly string[] | undefined;

/** The events of one pattern in some zones, or a lane's broadcasts. See the arguments of `Emitter.emit()`. */
interface Address {
  readonly zones: Zones;
  readonly pattern: string | undefined;
  readonly routedAs: string | undefined;
}

/** Who gets the events with one address. */
export interface EmitRoute extends Address, Addressing {
  readonly kind: MessageKind;
  readonly groups: readonly Destination[];
  /** Also holds for the node's first event, after which it fetches the profiles that may name further groups. */
  readonly concernsGroups: boolean;
  readonly isForSelf: boolean;
  /** When it must be found again even if nothing has changed, monotonic ms. */
  readonly expiresAt: number;
}

/** An event of this node. */
export interface OwnEvent {
  readonly route: EmitRoute;
  readonly payload: Uint8Array;
  readonly isGossiped: boolean;
  /** When it was emitted, monotonic ms. */
  readonly now: number;
}

type AddresserParts = Pick<
  DeliveryParts,
  'directory' | 'engine' | 'interest' | 'join' | 'joinState' | 'messenger' | 'scheduler' | 'settings'
>;

/** The first step of an emit: finds the event's route, and whether it is gossiped. */
export class Addresser {
  readonly requestPatterns: RequestPatterns;
  private readonly copies: CopyAllowance;
  private readonly byPattern = new LookupCache<string | undefined, EmitRoute>();
  /** The routes of channels, and those with zones or a changed pattern. */
  private readonly others = new LookupCache<string | undefined, EmitRoute>();

  constructor(
    private readonly parts: AddresserParts,
    private readonly audiences: Audiences,
    private readonly groups: GroupEmitter,
    private readonly room: EventRoom,
  ) {
    this.requestPatterns = new RequestPatterns(parts);
    this.copies = new CopyAllowance(parts.engine);
  }

  /** Throws if the event's groups cannot take it, or if only a request handler has its pattern. */
  address(payload: Uint8Array, zones: Zones, pattern: string | undefined, routedAs: string | undefined): OwnEvent {
    const now = this.parts.scheduler.now();
    const route = this.findRoute(zones, pattern, routedAs, now);
    const { audience } = route;
    const mayBeRefused = route.concernsGroups || pattern !== routedAs || !this.isHeard(route);
    if (mayBeRefused) this.throwIfRefused(route, payload);
    const isGossiped =
      payload.length >= audience.gossipFromBytes ||
      (audience.size > MANY_LISTENERS && !this.copies.admits(audience, payload.length, now));
    return { route, payload, isGossiped, now };
  }

  /** Must be called when an audience, the known groups or this node's own interest have changed. */
  dropRoutes(): void {
    this.byPattern.clear();
    this.others.clear();
  }

  /** Set if only a `@MessagePattern()` has the pattern. An event handler in any zone counts, and so does an own one. */
  findRequestOnlyError(pattern: string, routedAs = pattern): Error | undefined {
    const { engine, interest, joinState, scheduler } = this.parts;
    if (interest.of(APPLICATION_LANE)?.matches(routedAs) || !this.requestPatterns.has(pattern)) return undefined;
    if (this.groups.hasGroups(pattern, undefined)) return undefined;
    const { isWanted } = this.findRoute(undefined, pattern, routedAs, scheduler.now()).audience;
    return !isWanted || joinState.isOnlyInstance(engine) ? requestOnlyError(pattern) : undefined;
  }

  private isHeard({ audience }: EmitRoute): boolean {
    return audience.isWanted && this.parts.engine.hasHadLink;
  }

  private throwIfRefused(route: EmitRoute, payload: Uint8Array): void {
    const { pattern, routedAs, groups, isForSelf, audience } = route;
    if (pattern === undefined) return;
    if (routedAs === undefined) return this.groups.throwIfUnrouted(pattern, payload);
    if (groups.length > 0) return this.room.throwIfFull(groups, payload, isForSelf || audience.isWanted);
    const error = this.isHeard(route) ? undefined : this.findRequestOnlyError(pattern, routedAs);
    if (error !== undefined) throw error;
  }

  private findRoute(zones: Zones, pattern: string | undefined, routedAs: string | undefined, now: number): EmitRoute {
    let routes = this.byPattern;
    let key = pattern;
    if (zones !== undefined || routedAs !== pattern) {
      routes = this.others;
      key = channelOf(zones) ?? JSON.stringify([pattern, routedAs, zones]);
    }
    const known = routes.get(key);
    if (known !== undefined && now < known.expiresAt) return known;
    const route = this.createRoute({ zones: zones?.slice(), pattern, routedAs }, now, known?.topic);
    routes.delete(key);
    return (key?.length ?? 0) <= MAX_PATTERN_LENGTH ? routes.offer(key, route) : route;
  }

  /** @param topic that of an expired route, which its last batch may still have. */
  private createRoute(address: Address, now: number, topic?: Topic): EmitRoute {
    const { zones, pattern, routedAs } = address;
    const { audiences } = this;
    const channel = channelOf(zones);
    topic ??= channel === undefined ? new Topic(APPLICATION_LANE, routedAs, zones) : new Topic(channel);
    // Until the member list is complete, only gossip is sure to reach every listener.
    const isKnown = this.parts.join.wasListConfirmed(now) && channel !== PROBE_LANE;
    const audience = isKnown ? audiences.find(topic, now) : audiences.everyone(topic);
    const groupPattern = routedAs === undefined ? undefined : pattern;
    const groups = groupPattern === undefined ? [] : this.groups.known.find(groupPattern, zones);
    const isFirst = groupPattern !== undefined && !this.groups.hasEmitted;
    return {
      topic,
      audience,
      zones,
      pattern,
      routedAs,
      kind: channel === undefined ? 'event' : 'channel',
      groupPattern,
      groups,
      concernsGroups: groups.length > 0 || isFirst,
      isForSelf: this.reachesSelf(address),
      expiresAt: isKnown && !isFirst ? audiences.expireAt : now,
    };
  }

  private reachesSelf({ zones, pattern, routedAs }: Address): boolean {
    const { settings, interest } = this.parts;
    if (!(settings.deliverToSelf ?? pattern !== undefined) || zones?.includes(settings.zone) === false) return false;
    return interest.of(APPLICATION_LANE)?.matches(routedAs) === true;
  }
}
