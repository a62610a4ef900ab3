import { announcesInterest, isObserverId, type MemberEvent, type NodeId, usesBridges } from '../../../engine/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import type { Directory } from '../../directory/directory.js';
import type { Interest } from '../../directory/interest.js';
import { markOf } from '../messages/direct-messages.js';
import type { Lane } from '../log/event-log.js';
import { ListenerSender, type ListenerHost, type Recipient } from './listener-sender.js';
import { Topic } from '../log/topic.js';

/** An audience up to the first size is reached directly, and up to the second if it is at most half of the cluster. */
const SMALL_AUDIENCE = 16;
const MAX_AUDIENCE = 64;

/** If everyone listens, and more members than this, gossip spares the emitter most uploads of a large event. */
const FEW_LISTENERS = 4;
const LARGE_BYTES = 65_536;

/** A member that is down may only be cut off. Its events are kept and announced to it for this long, ms. */
const REMEMBER_MS = 600_000;

const MAX_CACHED = 1_024;

/** Keeps a farewell within what every member accepts. */
const MAX_SETTLED = 4_096;

/** Who gets the events of a topic. */
export interface Audience {
  readonly topic: Topic;
  readonly lane: Lane;
  /** Empty if every event is gossiped. */
  readonly listeners: readonly ListenerSender[];
  /** Events of this size or more are gossiped. */
  readonly gossipFromBytes: number;
}

interface Member extends Recipient {
  /** Undefined until its profile has arrived, and for a member of an earlier release. */
  interest: Interest | undefined;
  downSince: number;
  /** By lane. Created with the first event that concerns it. */
  readonly listeners: Map<string, ListenerSender>;
}

interface AudiencesHost extends ListenerHost {
  laneOf(name: string): Lane;
  /** The listener has something to deliver or to ask. */
  activate(listener: ListenerSender): void;
  remove(listener: ListenerSender): void;
}

/** Matches topics against what the members have announced, and chooses between direct delivery and gossip. */
export class Audiences {
  private readonly members = new Map<NodeId, Member>();
  private readonly down = new Set<Member>();
  /** The members that only gossip is sure to reach: those of earlier releases, and those whose interest a new emitter awaits. */
  private readonly unknown = new Set<Member>();
  /** Whether the interest of all members was known once. Members that come up later are newcomers. */
  private hasMatched = false;
  private readonly cached = new Map<string, Audience>();

  constructor(
    private readonly settings: NodeSettings,
    private readonly directory: Directory,
    private readonly host: AudiencesHost,
  ) {}

  find(lane: string, pattern: string | undefined, zones: readonly string[] | undefined, now: number): Audience {
    if (this.down.size > 0) this.forgetDown(now);
    // A plain pattern or a lane is its own key, unless it could be mistaken for another.
    const name = pattern ?? lane;
    const isPlain = zones === undefined && (pattern === undefined || name.charCodeAt(0) > 32);
    const key = isPlain ? name : ` ${JSON.stringify([pattern, zones])}`;
    let audience = this.cached.get(key);
    if (audience === undefined) {
      audience = this.match(new Topic(lane, pattern, zones?.slice()));
      if (this.cached.size >= MAX_CACHED) this.cached.clear();
      if (audience.topic.pattern === pattern) this.cached.set(key, audience);
    }
    return audience;
  }

  /** Undefined unless the member is known to listen in the lane. */
  listenerOf(id: NodeId, lane: string): ListenerSender | undefined {
    const member = this.members.get(id);
    const interest = member?.interest?.lanes.get(lane);
    if (member === undefined || interest === undefined) return undefined;
    if (!member.listeners.has(lane))
      member.listeners.set(lane, new ListenerSender(member, this.host.laneOf(lane), interest, this.host));
    return member.listeners.get(lane);
  }

  /** The members that listen in the lane, and have confirmed all that was meant for them. */
  settledIn(lane: string): string[] {
    return [...this.members.values()].slice(0, MAX_SETTLED).flatMap(({ id, interest, listeners }) => {
      const epoch = interest?.lanes.get(lane)?.epoch;
      return epoch === undefined || listeners.get(lane)?.isSettled === false ? [] : markOf(id, epoch);
    });
  }

  memberChanged({ type, member: { id, zone } }: MemberEvent, lanes: Iterable<Lane>, now: number): void {
    if (isObserverId(id) || (type === 'down' && !this.members.has(id))) return;
    this.cached.clear();
    if (type === 'left') return this.forget(id);
    const member = this.members.get(id) ?? this.add(id, zone);
    const wasDown = member.isDown;
    member.isDown = type === 'down';
    if (member.isDown && !wasDown) {
      member.downSince = now;
      member.silentSince = Math.min(member.silentSince, now);
      this.down.add(member);
      // It has failed before it was ready, and will be greeted if it returns.
      if (member.interest === undefined && announcesInterest(id)) return this.forget(id);
    } else if (wasDown && !member.isDown) {
      member.silentSince = Infinity;
      this.down.delete(member);
      for (const listener of member.listeners.values()) {
        listener.resume(true, now);
        this.host.activate(listener);
      }
    }
    this.profileChanged(id, lanes, now);
  }

  profileChanged(id: NodeId, lanes: Iterable<Lane>, now: number): void {
    const member = this.members.get(id);
    const { interest } = this.directory.profileOf(id).catalog;
    if (member === undefined || member.isDown || interest === member.interest) return;
    this.cached.clear();
    this.updateInterest(member, interest, lanes, now);
  }

  has(id: NodeId): boolean {
    return this.members.has(id);
  }

  /** @param isSilent undefined if the stream to the member was discarded. */
  pathChanged(id: NodeId, isSilent: boolean | undefined, now: number): void {
    const member = this.members.get(id);
    if (member === undefined || member.isDown) return;
    member.silentSince = isSilent === false ? Infinity : Math.min(member.silentSince, now);
    for (const listener of member.listeners.values())
      if (isSilent === undefined || (!isSilent && listener.isDetoured)) listener.resume(isSilent === undefined, now);
  }

  private add(id: NodeId, zone: string): Member {
    const state = { maxBytes: 0, isDown: false, silentSince: Infinity, downSince: 0, interest: undefined };
    const member: Member = { id, zone, ...state, listeners: new Map() };
    this.members.set(id, member);
    // A newcomer catches up once it is ready. Until then, however long that takes, it costs the others nothing.
    if (!this.hasMatched || !announcesInterest(id)) this.unknown.add(member);
    return member;
  }

  private updateInterest(member: Member, interest: Interest | undefined, lanes: Iterable<Lane>, now: number): void {
    const before = member.interest;
    member.interest = interest;
    member.maxBytes = interest?.maxBytes ?? 0;
    if (interest === undefined) this.unknown.add(member);
    else this.unknown.delete(member);
    for (const lane of lanes) {
      const wanted = interest?.lanes.get(lane.name);
      const existing = member.listeners.get(lane.name);
      if (wanted === undefined) {
        if (member.listeners.delete(lane.name)) this.host.remove(existing!);
        continue;
      }
      if (existing !== undefined) existing.interest = wanted;
      const knownEpoch = before?.lanes.get(lane.name)?.epoch ?? -1;
      if (wanted.epoch === knownEpoch || (!existing && lane.positions.for(wanted, member.zone).length === 0)) continue;
      const listener = this.listenerOf(member.id, lane.name)!;
      listener.greet(knownEpoch, now);
      this.host.activate(listener);
    }
  }

  private forget(id: NodeId): void {
    const member = this.members.get(id);
    if (member === undefined) return;
    this.members.delete(id);
    this.down.delete(member);
    this.unknown.delete(member);
    this.cached.clear();
    for (const listener of member.listeners.values()) this.host.remove(listener);
  }

  /** Call now and then, since nothing else bounds the members that are down. */
  forgetDown(now: number): void {
    for (const { id, downSince } of this.down) {
      if (now - downSince < REMEMBER_MS) return;
      this.forget(id);
    }
  }

  private match(topic: Topic): Audience {
    const lane = this.host.laneOf(topic.lane);
    const gossip = { topic, lane, listeners: [], gossipFromBytes: 0 };
    if (this.unknown.size > 0) return gossip;
    this.hasMatched = true;
    const all = [...this.members.values()];
    const wanting = all.filter(({ interest, zone }) => topic.isFor(interest?.lanes.get(topic.lane), zone));
    const live = wanting.filter(({ isDown }) => !isDown);
    const size = all.length - this.down.size;
    if (wanting.length > MAX_AUDIENCE || live.length > Math.max(SMALL_AUDIENCE, size / 2)) return gossip;
    if (usesBridges(this.settings.strategy)) {
      // Bridges carry one copy into each zone.
      const zones = new Set(topic.zones ?? all.map(({ zone }) => zone));
      zones.delete(this.settings.zone);
      if (live.filter(({ zone }) => zones.has(zone)).length > zones.size) return gossip;
    }
    const listeners = wanting.map(({ id }) => this.listenerOf(id, topic.lane)!);
    const isEveryone = live.length === size && size > FEW_LISTENERS;
    return { topic, lane, listeners, gossipFromBytes: isEveryone ? LARGE_BYTES : Infinity };
  }
}
