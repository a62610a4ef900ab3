import { EndpointIndex } from '../base/endpoint-index.js';
import type { Endpoint } from '../base/endpoint.js';
import { MAX_CLUSTER_SIZE } from '../base/limits.js';
import { isLive, Member, type MemberRecord, mergeStatuses, recordHash, supersedes } from '../base/member.js';
import { nextOnRing, type NodeId, positionAfter } from '../base/node-id.js';

/** Max live members. Leaves room for a deploy that starts all new instances before it stops the old ones. */
export const MAX_MEMBERS = 2 * MAX_CLUSTER_SIZE;

/** Max tombstones; the oldest are evicted first. They keep delayed updates from reviving a removed member. */
export const MAX_TOMBSTONES = 20_000;

/** Tombstone lifetime, ms: longer than any update can be delayed (serf and foca also use 24 h). */
export const TOMBSTONE_MS = 24 * 3_600_000;

/**
 * Max suspects skipped when looking for a ring neighbour. Lower values leave the middle of a run of failed members
 * unmonitored; higher ones lengthen the walk for each suspicion.
 */
const MAX_LOOKED_PAST = 4;

type MergeResult = 'new' | 'changed' | 'confirmed' | 'known' | 'stale' | 'full' | 'unreachable';

/** Keeps an index of the live members. It is called in the middle of a change, and must not change the table. */
export interface LiveWatcher {
  added?(member: Member): void;
  removed(member: Member): void;
}

/** All other members this node knows, live ones in order of id (the ring), and the tombstones of the others. */
export class MemberTable {
  private readonly byId = new Map<NodeId, Member>();
  private readonly ring: Member[] = [];
  private readonly tombstones = new Set<Member>();
  private readonly down = new Set<Member>();
  private readonly byEndpoint = new EndpointIndex<Member>();
  private readonly watchers: LiveWatcher[] = [];
  /** The most live members that there have been at once. */
  peakCount = 0;
  /** XOR of the record hashes of all live members. */
  digest = 0;

  get(id: NodeId): Member | undefined {
    return this.byId.get(id);
  }

  isLive(id: NodeId): boolean {
    const member = this.byId.get(id);
    return member !== undefined && isLive(member.state);
  }

  /** Live members, sorted by id. Do not modify or retain. */
  get live(): readonly Member[] {
    return this.ring;
  }

  get tombstoneCount(): number {
    return this.tombstones.size;
  }

  get lostCount(): number {
    return this.down.size;
  }

  /** Call before the first member is added. */
  watch(watcher: LiveWatcher): void {
    this.watchers.push(watcher);
  }

  /**
   * Merges a record; the final state is independent of arrival order. Returns `confirmed` for a new suspecter, `known`
   * for a duplicate, `stale` for a superseded record, and `unreachable` for a new member without an address.
   */
  merge(record: MemberRecord, now: number): MergeResult {
    const held = this.byId.get(record.id);
    if (held === undefined) {
      if (record.endpoint === undefined) return 'unreachable';
      if (isLive(record.state) && this.ring.length >= MAX_MEMBERS) return 'full';
      const member = new Member(record.id, record, record.endpoint, now);
      this.byId.set(member.id, member);
      this.byEndpoint.add(member);
      this.enter(member, now);
      return 'new';
    }
    if (!supersedes(record, held)) return this.confirm(held, record);
    if (isLive(record.state) && !isLive(held.state) && this.ring.length >= MAX_MEMBERS) return 'full';
    // Most changes are suspicions and refutations, which keep the ring position.
    const staysLive = isLive(held.state) && isLive(record.state) && held.zone === record.zone;
    if (staysLive) this.toggle(held);
    else this.exit(held);
    Object.assign(held, mergeStatuses(held, record));
    held.zone = record.zone;
    if (record.endpoint !== undefined) this.move(held, record.endpoint);
    held.changedAt = now;
    if (staysLive) this.toggle(held);
    else this.enter(held, now);
    return 'changed';
  }

  /** Removes the member without leaving a tombstone. */
  forget(member: Member): void {
    this.exit(member);
    this.byId.delete(member.id);
    this.byEndpoint.delete(member);
  }

  /** Like `forget()`, and marks the member as down for those who still refer to it. */
  drop(member: Member, now: number): void {
    this.forget(member);
    member.state = 'down';
    member.changedAt = now;
  }

  move(member: Member, endpoint: Endpoint): void {
    this.byEndpoint.delete(member);
    member.endpoint = endpoint;
    this.byEndpoint.add(member);
  }

  /** Removes expired and excess tombstones. */
  forgetOld(now: number): void {
    for (const oldest of this.tombstones) {
      if (this.tombstones.size <= MAX_TOMBSTONES && oldest.changedAt > now - TOMBSTONE_MS) break;
      this.forget(oldest);
    }
  }

  /** The members that are down, oldest tombstone first. */
  lost(): Member[] {
    return [...this.down];
  }

  /** The live members and tombstones at an endpoint, or on a whole host. */
  at(address: string, port?: number): readonly Member[] {
    return this.byEndpoint.at(address, port);
  }

  liveAt(address: string, port?: number): Member[] {
    return this.at(address, port).filter(({ state }) => isLive(state));
  }

  /** Whether a live member or a tombstone has this endpoint. */
  hasEndpoint({ address, port }: Endpoint): boolean {
    return this.at(address, port).length > 0;
  }

  /** Position in `live` of the first id greater than this one; `live.length` when there is none. */
  positionAfter(id: NodeId): number {
    return positionAfter(id, this.ring);
  }

  /** A live member, and those before and after it on the ring. */
  withNeighbours(member: Member): readonly Member[] {
    const { ring } = this;
    const after = this.positionAfter(member.id);
    return [member, ring.at(after - 2)!, ring[after] ?? ring[0]!];
  }

  /** Whether this node, whose `id` is not in the table, is the member's ring neighbour when suspects are skipped. */
  isBeside(id: NodeId, member: Member): boolean {
    return ([1, -1] as const).some(step => {
      let skipped = 0;
      const isLast = (each: Member) => each === member || each.state !== 'suspect' || ++skipped > MAX_LOOKED_PAST;
      return nextOnRing(id, this.ring, step, isLast) === member;
    });
  }

  private enter(member: Member, now: number): void {
    if (isLive(member.state)) {
      this.ring.splice(this.positionAfter(member.id), 0, member);
      this.toggle(member);
      this.peakCount = Math.max(this.peakCount, this.ring.length);
      for (const watcher of this.watchers) watcher.added?.(member);
      return;
    }
    this.tombstones.add(member);
    if (member.state === 'down') this.down.add(member);
    this.forgetOld(now);
  }

  /** Handles a record that does not supersede the held one but may add a suspecter. */
  private confirm(held: Member, record: MemberRecord): MergeResult {
    if (record.incarnation !== held.incarnation) return 'stale';
    // Not `stale`: the sender would convert the `down` reply into a suspicion, causing an endless loop.
    if (record.state === 'suspect' && held.state === 'down') return 'known';
    if (record.state !== held.state) return 'stale';
    if (held.state !== 'suspect' || record.suspectedBy?.every(id => held.suspectedBy.includes(id)) !== false)
      return 'known';
    const { suspectedBy } = mergeStatuses(held, record);
    if (suspectedBy.every(id => held.suspectedBy.includes(id))) return 'known';
    held.suspectedBy = suspectedBy;
    return 'confirmed';
  }

  private exit(member: Member): void {
    if (!isLive(member.state)) {
      this.tombstones.delete(member);
      this.down.delete(member);
      return;
    }
    this.ring.splice(this.positionAfter(member.id) - 1, 1);
    this.toggle(member);
    for (const watcher of this.watchers) watcher.removed(member);
  }

  /** Adds a live record to the digest, or removes it. */
  private toggle({ id, incarnation }: Member): void {
    this.digest = (this.digest ^ recordHash(id, incarnation)) >>> 0;
  }
}
