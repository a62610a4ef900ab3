import { countLeading, SortedList } from '../../engine/index.js';

/** Replicas are counted once none has come or gone for this long, ms. Deploys and scripts add some for a while. */
const STEADY_MS = 60_000;

/** Members that appear within this time have started together, so neither replaces the other, ms. */
export const TOGETHER_MS = 5_000;

/** When a replica was a member, in monotonic ms. */
export interface Stay {
  readonly joinedAt: number;
  /** Infinity for a live member. */
  readonly endedAt: number;
}

/** Counts the present and former replicas of one service in one zone, without a walk over them. */
export class ReplicaCounts {
  private readonly joins = new SortedList<number>((a, b) => a < b);
  private readonly ends = new SortedList<number>((a, b) => a < b);
  /** The end of a crashed replica is an estimate, which can precede its join. */
  private readonly inverted = new Set<Stay>();

  get isEmpty(): boolean {
    return this.joins.items.length === 0;
  }

  add(stay: Stay): void {
    this.joins.add(stay.joinedAt);
    if (stay.endedAt < Infinity) this.ends.add(stay.endedAt);
    if (stay.endedAt < stay.joinedAt) this.inverted.add(stay);
  }

  delete(stay: Stay): void {
    this.joins.delete(stay.joinedAt);
    this.ends.delete(stay.endedAt);
    this.inverted.delete(stay);
  }

  /** How many replicas run. Undefined while they come and go. */
  steadySize(now: number): number | undefined {
    const isChanging = this.firstChangeAfter(now - STEADY_MS) < Infinity;
    return isChanging ? undefined : this.joins.items.length - this.ends.items.length;
  }

  /** The replicas at the time of a failure, without a deploy's extra ones. `observedSince` is this node's start. */
  sizeBefore(failed: Stay, observedSince: number): number {
    const sizeAt = (time: number): number => {
      const joinedBy = Math.max(time, failed.joinedAt + TOGETHER_MS);
      const stayedUntil = Math.min(joinedBy, failed.endedAt);
      const unjoined = [...this.inverted].filter(stay => stay.joinedAt >= joinedBy && stay.endedAt < stayedUntil);
      return this.joins.countBefore(joinedBy) - (this.ends.countBefore(stayedUntil) - unjoined.length);
    };
    const steadyAt = this.lastSteadyAt(failed.endedAt);
    const isFromBeforeDeploy = failed.joinedAt < steadyAt;
    return Math.min(sizeAt(failed.endedAt), sizeAt(isFromBeforeDeploy ? steadyAt : observedSince));
  }

  /** The end of the last steady period up to that time. */
  private lastSteadyAt(until: number): number {
    let steadyAt = Infinity;
    for (let earlier = until; earlier < steadyAt; earlier = this.firstChangeAfter(steadyAt - STEADY_MS))
      steadyAt = earlier;
    return steadyAt;
  }

  /** Infinity if there is none. */
  private firstChangeAfter(time: number): number {
    const firstOf = ({ items }: SortedList<number>) => items[countLeading(items, at => at <= time)] ?? Infinity;
    return Math.min(firstOf(this.joins), firstOf(this.ends));
  }
}
