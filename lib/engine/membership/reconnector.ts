import { formatEndpoint } from '../base/endpoint.js';
import type { Member } from '../base/member.js';
import type { NodeId } from '../base/node-id.js';
import { randomUint32, randomUnit } from '../base/random.js';
import { Timer } from '../base/timer-heap.js';
import type { EngineContext } from '../context/engine-context.js';
import { MAX_MEMBERS, type MemberTable, TOMBSTONE_MS } from './member-table.js';

/** How often a node dials the lost members assigned to it, ms. Bounds how long a healed partition goes unnoticed. */
export const CONSIDER_MS = 2_000;

/**
 * Max recently lost members assigned to one node. With fewer, crashes during a partition delay its healing; more sends
 * more Hellos to dead nodes.
 */
export const ASSIGNED_LOST_MEMBERS = 2;

/** Each lost member is also dialled by a random node about this often, ms, whatever the cluster size (serf: 30 s). */
export const REDIAL_MS = 15_000;

/** Max probability of such a random dial per round: bounds the traffic of a node with many tombstones. */
const MAX_REDIAL_PROBABILITY = 0.5;

/** A member lost for longer than this, ms, is assigned to no node, and random dials are rarer by this factor. */
export const LONG_LOST_MS = 3_600_000;
export const LONG_LOST_FACTOR = 2;

/**
 * Reconnects to lost members while their tombstones are kept, so that partitions heal. The most recently lost are
 * divided among the live nodes by ring position and dialled continuously, however many older tombstones exist. Random
 * dials cover the rest, and members that their assigned node cannot reach.
 */
export class Reconnector {
  /** Members dropped during isolation. Kept because they have no tombstones, and the seeds may be gone. */
  private forgotten: readonly Member[] = [];
  private readonly timer = new Timer(now => this.consider(now));

  constructor(
    private readonly context: EngineContext,
    private readonly table: MemberTable,
    private readonly dial: (member: Member, now: number) => void,
  ) {}

  lost(now: number): void {
    this.context.timers.setEarlier(this.timer, now + this.context.jittered(CONSIDER_MS));
  }

  /** All members were lost at once, and are not in the table any more. */
  allLost(members: readonly Member[], now: number): void {
    this.forgotten = [...this.forgotten, ...members].slice(-MAX_MEMBERS);
    this.lost(now);
  }

  hasForgotten(id: NodeId): boolean {
    return this.forgotten.some(member => member.id === id);
  }

  private get members(): Member[] {
    return [...this.table.lost(), ...this.forgotten];
  }

  private consider(now: number): void {
    const { table } = this;
    table.forgetOld(now);
    this.forgotten = this.forgotten.filter(
      ({ id, changedAt }) => table.get(id) === undefined && now - changedAt < TOMBSTONE_MS,
    );
    const lost = table.lostCount + this.forgotten.length;
    if (lost === 0) return;
    this.context.timers.set(this.timer, now + this.context.jittered(CONSIDER_MS));
    const { id, random } = this.context.options;
    const alive = table.live.length + 1;
    const position = table.positionAfter(id);
    const isRandomDue =
      randomUnit(random) < Math.min(MAX_REDIAL_PROBABILITY, (lost / alive) * (CONSIDER_MS / REDIAL_MS));
    if (position >= lost && !isRandomDue) return;
    const recent = this.recentlyLost(now, ASSIGNED_LOST_MEMBERS * alive);
    for (let rank = position; rank < recent.length; rank += alive) this.dial(recent[rank]!, now);
    if (!isRandomDue) return;
    const member = this.members[randomUint32(random) % lost]!;
    if (now - member.changedAt <= LONG_LOST_MS || randomUnit(random) * LONG_LOST_FACTOR < 1) this.dial(member, now);
  }

  /** Up to `max` members, latest loss first, one per vacant address: a crash loop must not take every place. */
  recentlyLost(now: number, max = Infinity): Member[] {
    const candidates = this.members.filter(({ changedAt }) => now - changedAt <= LONG_LOST_MS);
    const taken = new Set<string>();
    const recent: Member[] = [];
    for (const member of candidates.sort((a, b) => b.changedAt - a.changedAt)) {
      const { endpoint } = member;
      const address = formatEndpoint(endpoint);
      const isVacant = !taken.has(address) && this.table.liveAt(endpoint.address, endpoint.port).length === 0;
      if (isVacant && recent.push(member) === max) break;
      taken.add(address);
    }
    return recent;
  }
}
