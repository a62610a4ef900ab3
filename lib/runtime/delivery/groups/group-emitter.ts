import { type GwyhEngine, isLive, type NodeId, Timer } from '../../../engine/index.js';
import type { NodeSettings } from '../../config/node-settings.js';
import { describeValue, GwyhMessageTooLargeError } from '../../base/errors.js';
import type { Directory } from '../../directory/directory.js';
import { PROPAGATION_MS } from '../../directory/join-progress.js';
import { type Catalog, EMPTY_PROFILE } from '../../directory/profile.js';
import type { GroupSender, SenderParts } from './group-sender.js';
import { type Gap, groupsOf, KnownGroups } from './known-groups.js';
import type { LostEvents } from './lost-events.js';
import { RecentEvents } from './recent-events.js';

/** A member that does not tell its age is assumed to have joined its groups this long before it was seen, ms. */
const CATCH_UP_MS = 2_000;

/** After one member of a new group has told its age, the others get this many ms, so that events stay in order. */
const ANSWERS_MS = 2_000;

/** A group's further members are asked for their age until it is this many ms old. Each costs a handshake. */
const OLDER_MEMBERS_MS = 600_000;

/** What is kept of the latest events, once the node has joined. */
const CATCH_UP_BYTES = 1_048_576;

/** The longest time that a node takes after it became ready to learn the groups that were there, ms. */
const JOIN_MS = 5_000;

const SURVEY_POLL_MS = 25;

/** A group that has had no member for this long is taken for removed, ms. */
const FORGET_MS = 600_000;

/** A node that emits right after its join asks up to this many members for their profiles. Each costs a handshake. */
const MAX_MEMBERS_ASKED = 32;

/** In a larger cluster it waits this long for gossip instead, ms. */
const GOSSIP_MS = 2_000;

/** A member with unknown subscriptions that was asked for its age. */
interface AskedMember {
  readonly id: NodeId;
  readonly zone: string;
  readonly catalog: Catalog;
  /** Equal for members of the same groups. */
  readonly groups: string;
  /** When it joined its groups, erring early. A guess until it has answered. */
  since: number;
  /** It had certainly joined them by this time. Infinity until it has told its age. */
  joinedBy: number;
  hasAnswered: boolean;
}

export interface EmitterParts extends SenderParts {
  readonly engine: GwyhEngine;
  readonly directory: Directory;
}

/**
 * Decides which groups get this node's events. A group is learned with a delay: after the node's join, the start of its
 * first member or a partition. It then gets the events since that member joined it. Each event is passed to a group once.
 */
export class GroupEmitter {
  private readonly known = new KnownGroups();
  private readonly recent: RecentEvents;
  private readonly asked = new Map<NodeId, AskedMember>();
  private readyAt = Infinity;
  /** From when on the node knows the groups that were there at its join. */
  private surveyedAt = Infinity;
  private readonly surveyTimer = new Timer(now => this.survey(now));
  private readonly answersTimer = new Timer(now => this.stopAwaitingAnswers(now));
  private readonly expiryTimer = new Timer(now => this.expire(now));
  private readonly forgetTimer = new Timer(now => this.forget(now));

  constructor(
    private readonly settings: NodeSettings,
    private readonly parts: EmitterParts,
    private readonly sender: GroupSender,
    private readonly lost: LostEvents,
  ) {
    this.recent = new RecentEvents(() =>
      parts.engine.now < this.readyAt + JOIN_MS || this.asked.size > 0 ? settings.repairCache.maxBytes : CATCH_UP_BYTES,
    );
  }

  /** Copies the payload. Returns a promise if the emitter should wait before its next event. */
  emit(pattern: string, payload: Uint8Array, zones: readonly string[] | undefined): Promise<unknown> | undefined {
    const { engine, scheduler } = this.parts;
    const sequence = this.recent.add(pattern, zones, payload, engine.now);
    scheduler.after(this.expiryTimer, this.settings.repairCache.maxAgeMs);
    if (sequence === 1) scheduler.after(this.surveyTimer, 0);
    const destinations = this.known.find(pattern, zones);
    if (destinations.length === 0) return undefined;
    const now = scheduler.now();
    let pressure: Promise<unknown> | undefined;
    for (const destination of destinations) {
      const next = this.sender.send(destination, sequence, payload, now);
      if (next !== undefined) pressure = pressure === undefined ? next : Promise.all([pressure, next]);
    }
    return pressure;
  }

  /** An event without room for the two bytes that mark it as routed would run on every member of a group. */
  refuseUnrouted(pattern: string, payload: Uint8Array): Error | undefined {
    if (this.known.find(pattern, undefined).length === 0) return undefined;
    return new GwyhMessageTooLargeError(payload.length + 2, this.settings.maxMessageBytes);
  }

  hasGroups(pattern: string, zones: readonly string[] | undefined): boolean {
    return this.known.find(pattern, zones).length > 0;
  }

  ready(now: number): void {
    if (this.readyAt < Infinity) return;
    [this.readyAt, this.surveyedAt] = [now, now + JOIN_MS];
    if (this.recent.hasEmitted) this.survey(now);
  }

  /** Must be called when the state or the profile of a member, or of this node, has changed. */
  memberChanged(id: NodeId): void {
    const { engine, directory, messenger, scheduler } = this.parts;
    const { registrations } = this.sender;
    const isSelf = id === messenger.self.id;
    const member = isSelf ? undefined : engine.member(id);
    const { zone } = member ?? messenger.self;
    const { catalog } = isSelf || isLive(member?.state ?? 'down') ? directory.profileOf(id) : EMPTY_PROFILE;
    const now = scheduler.now();
    if (this.asked.has(id)) return;
    if (member !== undefined && this.recent.hasEmitted && !this.isNew(now) && this.known.isNew(zone, catalog)) {
      const since = member.changedAt - CATCH_UP_MS;
      const groups = groupsOf(catalog);
      this.asked.set(id, { id, zone, catalog, groups, since, joinedBy: Infinity, hasAnswered: false });
      return registrations.requestFrom(id, now);
    }
    const hasChanged = this.known.update(id, zone, catalog, now);
    this.catchUp(id, this.isNew(now) ? -Infinity : engine.now - this.settings.repairCache.maxAgeMs, Infinity);
    // The member may be older than those that its groups have caught up from.
    const hasGap = this.known.subscriptionsOf(id).some(({ since }) => since > now - OLDER_MEMBERS_MS);
    if (hasGap && !isSelf && (hasChanged || !registrations.has(id))) registrations.requestFrom(id, now);
    this.forget(now);
  }

  /**
   * @param ageMs how long the member has been in its groups. Undefined if it did not tell, or will not answer.
   * @param askedAt when the question was sent. The member read its age between then and now.
   */
  learnAge(id: NodeId, ageMs?: number, askedAt = -Infinity): void {
    const { scheduler } = this.parts;
    const now = scheduler.now();
    const asked = this.asked.get(id);
    if (ageMs !== undefined) {
      const since = Math.min(now, Math.max(askedAt, now - PROPAGATION_MS)) - ageMs;
      // The age was rounded up to a whole millisecond.
      const joinedBy = now - ageMs + 1;
      if (asked === undefined) this.catchUp(id, this.owedSince(since), joinedBy);
      else [asked.since, asked.joinedBy] = [since, joinedBy];
    }
    if (asked === undefined) return;
    asked.hasAnswered = true;
    const members = this.askedIn(asked.groups);
    if (members.every(({ hasAnswered }) => hasAnswered)) this.addMembers(members, now);
    else scheduler.after(this.answersTimer, ANSWERS_MS);
  }

  /** Passes on the events that wait for an answer, so that they are counted. */
  stop(): void {
    for (const id of this.asked.keys()) this.learnAge(id);
  }

  /** Whether events were emitted for groups that this node may be about to learn. If so, asks for the profiles. */
  fetchMissingGroups(now: number): boolean {
    const { engine, directory, join } = this.parts;
    if (this.asked.size > 0) return true;
    if (this.recent.isEmpty || !this.isNew(now)) return false;
    if (join.isJoining(now)) return true;
    const { members } = engine;
    if (members.length > MAX_MEMBERS_ASKED) return now < this.readyAt + GOSSIP_MS;
    return members.filter(({ id }) => directory.fetchIfUnknown(id, now)).length > 0;
  }

  private askedIn(groups: string): AskedMember[] {
    return [...this.asked.values()].filter(each => each.groups === groups);
  }

  private stopAwaitingAnswers(now: number): void {
    for (const { groups, hasAnswered } of this.asked.values())
      if (hasAnswered) this.addMembers(this.askedIn(groups), now);
  }

  /** The oldest goes first, so that the events are sent in order. */
  private addMembers(members: AskedMember[], now: number): void {
    for (const { id, zone, catalog, since, joinedBy } of members.sort((a, b) => a.since - b.since)) {
      this.asked.delete(id);
      this.known.update(id, zone, catalog, now);
      this.catchUp(id, this.owedSince(since), joinedBy);
    }
    for (const { id } of members) this.memberChanged(id);
  }

  private isNew(now: number): boolean {
    return now < this.surveyedAt;
  }

  private survey(now: number): void {
    if (this.readyAt === Infinity || !this.isNew(now)) return;
    if (this.parts.join.knowsAllMembers(now) && !this.fetchMissingGroups(now)) this.surveyedAt = now;
    else this.parts.scheduler.after(this.surveyTimer, SURVEY_POLL_MS);
  }

  /** A member from the time of the survey may have replaced one that this node never saw. */
  private owedSince(joinedAt: number): number {
    return this.isNew(joinedAt) ? -Infinity : joinedAt;
  }

  /**
   * Passes a member's groups the events since a time that they have not got yet.
   * @param joinedBy a group that has the events since an earlier time gets nothing, since `since` is only an estimate.
   */
  private catchUp(id: NodeId, since: number, joinedBy: number): void {
    const { known, recent, sender } = this;
    const behind = known.subscriptionsOf(id).filter(each => each.since >= joinedBy);
    if (behind.length === 0) return;
    const now = this.parts.scheduler.now();
    const gapsOf = (pattern: string, zones?: readonly string[]): Gap[] =>
      known.findGaps(behind, pattern, zones).filter(({ until }) => until >= joinedBy);
    recent.forEach(since, ({ sequence, at, pattern, zones, payload }) => {
      for (const { destination, until } of gapsOf(pattern, zones))
        if (at < until) sender.sendLate(destination, sequence, payload, until < Infinity, now);
    });
    for (const pattern of recent.discarded.patterns) {
      for (const { destination, until } of gapsOf(pattern)) {
        const count = recent.discarded.count(pattern, since, until);
        if (count > 0) this.lost.add(destination.group, pattern, 'unknown', count);
      }
    }
    const skipped = recent.patternsBefore(since);
    for (const each of behind) each.since = skipped.some(each.matches) ? since : -Infinity;
    sender.wake();
  }

  private expire(now: number): void {
    const { maxAgeMs } = this.settings.repairCache;
    this.recent.expire(now - maxAgeMs);
    if (!this.recent.isEmpty) this.parts.scheduler.at(this.expiryTimer, this.recent.oldestPageAt + maxAgeMs + 1);
  }

  private forget(now: number): void {
    const { known } = this;
    if (known.vacantSince === Infinity) return;
    const forgotten = known.forget(now - FORGET_MS);
    if (known.vacantSince < Infinity) this.parts.scheduler.at(this.forgetTimer, known.vacantSince + FORGET_MS + 1);
    if (forgotten.length === 0) return;
    // If the group returned, it would get these events a second time.
    this.recent.clear();
    for (const group of new Set(forgotten.map(each => each.group))) {
      const patterns = new Set(forgotten.filter(each => each.group === group).map(each => describeValue(each.pattern)));
      this.settings.logger.log(
        `Queue group ${describeValue(group)} has had no member for ${[...patterns].join(', ')} in one or more zones for ` +
          `${FORGET_MS / 60_000} minutes. Events no longer wait for those members, or count as lost.`,
      );
    }
  }
}
