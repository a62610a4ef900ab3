import type { Member } from '../../engine/index.js';
import type { Clock } from '../../shared/index.js';

/** A first join is late if the node and another instance had both been running for longer than this, ms. */
const LATE_JOIN_MS = 5_000;

/** A visitor in an ordinary zone passes for an instance until its tag arrives, which gets this long, ms. */
const TAG_MS = 500;

export interface LateJoinHost {
  uptimeOf(member: Member): number;
  isTool(member: Member): boolean;
  /** Called at most once. @param apartMs how long the node had run beside an instance that it did not know. */
  onLate(apartMs: number): void;
}

/**
 * Finds out whether a node's first join was late, because nothing else reports the events from before it. The instance
 * that shows this may appear long after the join, if the node has first met another outsider. Times are monotonic ms.
 */
export class LateJoin {
  private readonly startedAt: number;
  private joinedAt = -Infinity;
  /** The members that may show a late join, with the time that they had run beside this node by then. */
  private readonly candidates = new Map<Member, number>();
  private hasReported = false;

  constructor(
    private readonly clock: Clock,
    private readonly host: LateJoinHost,
  ) {
    this.startedAt = clock.now();
  }

  /** Call again if the first instance has turned out to be a visitor. */
  joined(instances: readonly Member[], at: number): void {
    this.joinedAt = at;
    for (const member of instances) this.memberSeen(member);
  }

  memberSeen(member: Member): void {
    if (this.hasReported) return;
    const now = this.clock.now();
    const bothRanSince = Math.max(this.startedAt, now - this.host.uptimeOf(member));
    const apartMs = this.joinedAt - bothRanSince;
    if (apartMs <= LATE_JOIN_MS) return;
    if (this.candidates.size === 0) this.clock.schedule(now + TAG_MS, () => this.check());
    this.candidates.set(member, apartMs);
  }

  private check(): void {
    const instances = [...this.candidates].filter(([member]) => !this.host.isTool(member));
    this.candidates.clear();
    if (instances.length === 0) return;
    this.hasReported = true;
    this.host.onLate(Math.max(...instances.map(([, apartMs]) => apartMs)));
  }
}
