import { type GwyhEngine, isLive, type NodeId, Timer } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import { describeValue } from '../base/errors.js';
import type { Directory } from '../directory/directory.js';
import { EMPTY_PROFILE } from '../directory/profile.js';
import type { GroupSender, SenderParts } from './group-sender.js';
import { KnownGroups, type Subscription } from './known-groups.js';
import type { LostEvents } from './lost-events.js';
import { RecentEvents } from './recent-events.js';

/** A new group also gets the events from this long before its first member was seen, ms. The member was ready earlier. */
const CATCH_UP_MS = 2_000;

/** What is kept for that, once the node has joined. */
const CATCH_UP_BYTES = 1_048_576;

/** Members that appear this soon after the node became ready may have been there all along, ms. */
const JOIN_MS = 5_000;

/** A group that has had no member for this long is taken for removed, ms. */
const FORGET_MS = 600_000;

/** A node that closes right after its join asks up to this many members for their profiles. Each costs a handshake. */
const MAX_MEMBERS_ASKED = 32;

/** In a larger cluster it waits this long for gossip instead, ms. */
const GOSSIP_MS = 2_000;

const MAX_DISCARDED_PATTERNS = 1_024;

export interface EmitterParts extends SenderParts {
  readonly engine: GwyhEngine;
  readonly directory: Directory;
}

/**
 * Decides which groups get this node's events. A group is learned with a delay, after the node's join or after the start
 * of its first member, and then gets the events of that time. Each event is passed to a group once.
 */
export class GroupEmitter {
  private readonly known = new KnownGroups();
  private readonly recent: RecentEvents;
  /** How many events of each pattern were discarded before the join. */
  private readonly discarded = new Map<string, number>();
  private readyAt = Infinity;
  private readonly expiryTimer = new Timer(now => this.expire(now));
  private readonly forgetTimer = new Timer(now => this.forget(now));

  constructor(
    private readonly settings: NodeSettings,
    private readonly parts: EmitterParts,
    private readonly sender: GroupSender,
    private readonly lost: LostEvents,
  ) {
    this.recent = new RecentEvents({
      maxBytes: () => (this.isNew(parts.engine.now) ? settings.repairCache.maxBytes : CATCH_UP_BYTES),
      discarded: (patterns, count) => this.recordDiscarded(patterns, count),
    });
  }

  /** Copies the payload. Returns a promise if the emitter should wait before its next event. */
  emit(pattern: string, payload: Uint8Array, zones: readonly string[] | undefined): Promise<unknown> | undefined {
    const { engine, scheduler } = this.parts;
    const sequence = this.recent.add(pattern, zones, payload, engine.now);
    scheduler.after(this.expiryTimer, this.settings.repairCache.maxAgeMs);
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

  ready(now: number): void {
    this.readyAt = Math.min(this.readyAt, now);
  }

  /** Must be called when the state or the profile of a member, or of this node, has changed. */
  memberChanged(id: NodeId): void {
    const { engine, directory, messenger, scheduler } = this.parts;
    const isSelf = id === messenger.self.id;
    const member = isSelf ? undefined : engine.member(id);
    const { catalog } = isSelf || isLive(member?.state ?? 'down') ? directory.profileOf(id) : EMPTY_PROFILE;
    const now = scheduler.now();
    const added = this.known.update(id, (member ?? messenger.self).zone, catalog, now);
    const seenAt = member?.changedAt ?? -Infinity;
    if (added.length > 0) this.catchUp(added, seenAt < this.readyAt + JOIN_MS ? -Infinity : seenAt - CATCH_UP_MS, now);
    this.forget(now);
  }

  /** Whether events were emitted for groups that this node may be about to learn. If so, asks for the profiles. */
  fetchMissingGroups(now: number): boolean {
    const { engine, directory, join } = this.parts;
    if (this.recent.isEmpty || !this.isNew(now)) return false;
    if (join.isJoining(now)) return true;
    const { members } = engine;
    if (members.length > MAX_MEMBERS_ASKED) return now < this.readyAt + GOSSIP_MS;
    return members.filter(({ id }) => directory.fetchIfUnknown(id, now)).length > 0;
  }

  private isNew(now: number): boolean {
    return now < this.readyAt + JOIN_MS;
  }

  private catchUp(added: readonly Subscription[], since: number, now: number): void {
    const { known, sender } = this;
    this.recent.forEach(since, ({ sequence, pattern, zones, payload }) => {
      for (const each of known.findAdded(pattern, zones, added)) void sender.send(each, sequence, payload, now);
    });
    if (since > -Infinity) return;
    for (const [pattern, count] of this.discarded) {
      for (const { group } of known.findAdded(pattern, undefined, added))
        this.lost.add(group, pattern, 'notJoined', count);
    }
  }

  private recordDiscarded(patterns: readonly string[], count: number): void {
    const { discarded, parts } = this;
    const now = parts.scheduler.now();
    if (!this.isNew(now) || !parts.join.isJoining(now)) return;
    for (const pattern of patterns.slice(0, count)) {
      const before = discarded.get(pattern) ?? 0;
      if (before > 0 || discarded.size < MAX_DISCARDED_PATTERNS) discarded.set(pattern, before + 1);
    }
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
    this.discarded.clear();
    for (const group of new Set(forgotten.map(each => each.group))) {
      const patterns = new Set(forgotten.filter(each => each.group === group).map(each => describeValue(each.pattern)));
      this.settings.logger.log(
        `Queue group ${describeValue(group)} has had no member for ${[...patterns].join(', ')} in one or more zones for ` +
          `${FORGET_MS / 60_000} minutes. Events no longer wait for those members, or count as lost.`,
      );
    }
  }
}
