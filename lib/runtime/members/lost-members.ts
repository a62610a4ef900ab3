import { type Endpoint, type Member, type MemberEvent, type NodeId, put, sameEndpoint } from '../../engine/index.js';

/** Within this time of a reconnection, each event has arrived or `missed` was raised, ms. See docs/reference/delivery.md. */
export const CATCH_UP_MS = 15_000;

/** A member that is down for this long is taken for dead, ms. */
const LOST_MS = 3_600_000;

/** Replicas are counted once none has come or gone for this long, ms. Deploys and scripts add some for a while. */
const STEADY_MS = 60_000;

/** A member may have failed this long before it was suspected, ms. Its replacement can join in between. */
const UNNOTICED_MS = 3_000;

/** Members that appear within this time have started together, so neither replaces the other, ms. */
const TOGETHER_MS = 5_000;

/** Of each table. The oldest entries go first. */
const MAX_ENTRIES = 1_024;

/** The members of one service in one zone. */
interface Replicas {
  readonly zone: string;
  readonly service: string | undefined;
  /** How many there were before the losses. */
  expected: number;
  countAt: number;
  areComplete: boolean;
}

interface Loss {
  readonly id: NodeId;
  readonly endpoint: Endpoint;
  readonly at: number;
  readonly replicas: Replicas;
  /** Infinity until the member has returned, or is known to have ended. */
  caughtUpAt: number;
}

type Replica = Pick<Member, 'id' | 'zone'>;

export interface LostMembersHost {
  readonly self: Replica & { readonly startedAt: number };
  isOwnAddress(endpoint: Endpoint): boolean;
  /** By the member's own clock, ms. */
  uptimeOf(member: Member): number;
  /** The live members, without tools. */
  instances(): readonly Member[];
  serviceOf(id: NodeId): string | undefined;
  hasLeft(id: NodeId): boolean;
}

/**
 * The members that are down without a leave, and may still run beyond a partition. Times are monotonic ms.
 *
 * A new member at the same address proves that the old one has ended. A service that is back at its size only suggests
 * it, so that loss is kept, and counts again if the service shrinks.
 */
export class LostMembers {
  private readonly losses = new Map<NodeId, Loss>();
  private readonly joinedAt = new Map<NodeId, number>();
  private readonly suspectedAt = new Map<NodeId, number>();
  /** The members that have left while another was suspect. */
  private readonly leaves = new Map<Member, number>();

  constructor(private readonly host: LostMembersHost) {
    this.joinedAt.set(host.self.id, host.self.startedAt);
  }

  get isEmpty(): boolean {
    return this.losses.size === 0;
  }

  /** Whether this node may lack the events of a lost member. */
  get mayLackEvents(): boolean {
    return this.all.some(({ caughtUpAt, replicas }) => caughtUpAt < Infinity || !replicas.areComplete);
  }

  /** Where the members were that have neither returned nor been replaced, the latest first. */
  get missing(): Endpoint[] {
    const losses = this.all.filter(({ caughtUpAt, replicas }) => caughtUpAt === Infinity && !replicas.areComplete);
    return losses.map(({ endpoint }) => endpoint).toReversed();
  }

  /** The members that went down since that time, and have neither returned nor restarted. */
  since(time: number): NodeId[] {
    return this.all.filter(({ at, caughtUpAt }) => at >= time && caughtUpAt === Infinity).map(({ id }) => id);
  }

  memberChanged({ type, member }: MemberEvent, now: number): void {
    const { id } = member;
    const loss = this.losses.get(id);
    if (loss !== undefined) loss.caughtUpAt = type === 'suspect' ? Infinity : now + CATCH_UP_MS;
    if (type === 'suspect') return void put(this.suspectedAt, id, now, MAX_ENTRIES);
    if (type === 'down') this.lose(member, now);
    const wasSuspect = this.suspectedAt.delete(id);
    if (type !== 'up') this.joinedAt.delete(id);
    else if (!wasSuspect && loss === undefined) this.join(member, now);
    if (this.suspectedAt.size === 0) this.leaves.clear();
    else if (type === 'left') put(this.leaves, member, now, MAX_ENTRIES);
    if (type !== 'up' || !wasSuspect) this.scheduleCount(member, now);
  }

  /** Call regularly unless it is empty. */
  review(now: number): void {
    for (const loss of this.losses.values()) {
      const { id, replicas } = loss;
      // A leave that follows `down` raises no event.
      if (this.host.hasLeft(id)) endSoon(loss, now);
      const endsAt = loss.caughtUpAt < Infinity ? loss.caughtUpAt : loss.at + LOST_MS;
      if (now >= endsAt) this.losses.delete(id);
      if (now >= replicas.countAt) this.count(replicas, now);
    }
  }

  private get all(): Loss[] {
    return [...this.losses.values()];
  }

  private join(member: Member, now: number): void {
    const { id, endpoint } = member;
    // A node that has just started meets old members too.
    const isStarting = now - this.host.self.startedAt < TOGETHER_MS;
    put(this.joinedAt, id, isStarting ? now - this.host.uptimeOf(member) : now, MAX_ENTRIES);
    for (const loss of this.losses.values()) if (sameEndpoint(loss.endpoint, endpoint)) endSoon(loss, now);
  }

  private lose(member: Member, now: number): void {
    const { id, endpoint } = member;
    const others = this.host.instances().filter(each => each.id !== id);
    const replicas = this.replicasOf(member);
    const loss = put(this.losses, id, { id, endpoint, at: now, replicas, caughtUpAt: Infinity }, MAX_ENTRIES);
    replicas.expected = Math.max(replicas.expected, this.countBefore(loss, others));
    replicas.areComplete = false;
    if (this.host.isOwnAddress(endpoint) || others.some(each => sameEndpoint(each.endpoint, endpoint)))
      endSoon(loss, now);
  }

  /** How many replicas there were when the member failed, itself included. */
  private countBefore({ id, at, replicas }: Loss, others: readonly Member[]): number {
    const failedAt = (this.suspectedAt.get(id) ?? at) - UNNOTICED_MS;
    const newFrom = Math.max(failedAt, (this.joinedAt.get(id) ?? -Infinity) + TOGETHER_MS);
    const stayed = [this.host.self, ...others].filter(each => (this.joinedAt.get(each.id) ?? -Infinity) < newFrom);
    const left = [...this.leaves].filter(([, leftAt]) => leftAt >= failedAt).map(([member]) => member);
    const lost = this.all.filter(
      each => each.replicas === replicas && each.at >= failedAt && each.caughtUpAt === Infinity,
    );
    return [...stayed, ...left].filter(each => this.isOf(replicas, each)).length + lost.length;
  }

  private replicasOf(member: Member): Replicas {
    const known = this.all.find(({ replicas }) => this.isOf(replicas, member))?.replicas;
    const service = this.host.serviceOf(member.id);
    return known ?? { zone: member.zone, service, expected: 0, countAt: Infinity, areComplete: false };
  }

  private scheduleCount(member: Member, now: number): void {
    for (const { replicas } of this.losses.values()) {
      // The service of a newcomer is not known yet, so any change is worth a count.
      if (replicas.countAt === Infinity || this.isOf(replicas, member)) replicas.countAt = now + STEADY_MS;
    }
  }

  private count(replicas: Replicas, now: number): void {
    const members = [this.host.self, ...this.host.instances()].filter(each => this.isOf(replicas, each));
    const steadyAt = Math.max(...members.map(({ id }) => this.joinedAt.get(id) ?? -Infinity)) + STEADY_MS;
    replicas.countAt = now < steadyAt ? steadyAt : Infinity;
    if (now >= steadyAt) replicas.areComplete = members.length >= replicas.expected;
  }

  private isOf({ zone, service }: Replicas, member: Replica): boolean {
    return member.zone === zone && this.host.serviceOf(member.id) === service;
  }
}

function endSoon(loss: Loss, now: number): void {
  loss.caughtUpAt = Math.min(loss.caughtUpAt, now + CATCH_UP_MS);
}
