import type { Member } from '../base/member.js';
import { isObserverId, type NodeId } from '../base/node-id.js';
import { put } from '../base/put.js';
import { SortedList } from '../base/sorted.js';
import type { EngineOptions } from '../context/engine-options.js';
import type { LiveWatcher, MemberTable } from '../membership/member-table.js';
import { isBetter } from './candidate.js';
import { rendezvousScore } from './rendezvous.js';

/** Near feeds are chosen among the members that were measured last. A node that talks to all has measured all. */
const MAX_MEASURED = 256;

/** Keeps the live members in the orders that the choice of feeds needs, so that a choice costs the same at any size. */
export class Candidates implements LiveWatcher {
  /** Each zone's members in order of id, without observers. */
  readonly zones = new Map<string, SortedList<Member>>();
  /** The members of this node's zone, and the others, in rendezvous order. */
  private readonly local = new SortedList<Member>(isBetter);
  private readonly remote = new SortedList<Member>(isBetter);
  /** The latest last. */
  private readonly measured = new Map<NodeId, Member>();

  constructor(
    private readonly self: Pick<EngineOptions, 'id' | 'zone' | 'subscriptions'>,
    private readonly table: MemberTable,
  ) {
    table.watch(this);
  }

  added(member: Member): void {
    const { id, zone } = member;
    member.score = rendezvousScore(this.self.id, id);
    this.sideOf(member).add(member);
    if (member.roundTripMs !== undefined) this.wasMeasured(member);
    if (isObserverId(id)) return;
    const ring = this.zones.getOrInsertComputed(zone, () => new SortedList<Member>((a, b) => a.id < b.id));
    ring.add(member);
  }

  removed(member: Member): void {
    this.sideOf(member).delete(member);
    this.measured.delete(member.id);
    const ring = this.zones.get(member.zone);
    ring?.delete(member);
    if (ring?.items.length === 0) this.zones.delete(member.zone);
  }

  wasMeasured(member: Member): void {
    this.measured.delete(member.id);
    if (this.table.isLive(member.id)) put(this.measured, member.id, member, MAX_MEASURED);
  }

  /** The members that pass, without those that no strategy would choose. `held` are the current near feeds. */
  shortlist(passes: (member: Member) => boolean = () => true, held: Iterable<NodeId> = []): Member[] {
    const { table } = this;
    const near = [...held].filter(id => table.isLive(id)).map(id => table.get(id)!);
    const listed = new Set([...this.measured.values(), ...near].filter(passes));
    for (const side of [this.local, this.remote]) {
      const wanted = listed.size + this.self.subscriptions;
      for (const member of side.items) if (passes(member) && listed.add(member).size === wanted) break;
    }
    return [...listed];
  }

  private sideOf({ zone }: Member): SortedList<Member> {
    return zone === this.self.zone ? this.local : this.remote;
  }
}
