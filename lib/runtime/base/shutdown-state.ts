/** Each track advances in order. The tracks overlap, because an application chooses when it takes each step. */
const TRACKS = [
  ['draining', 'closing', 'refusingRequests', 'leaving', 'stopped'],
  ['offeringEvents', 'refusingEvents', 'releasingEvents', 'awaitingDeadLetters', 'refusingDeadLetters'],
  ['endAnnounced', 'expectingKill', 'givingUp'],
] as const;

// See docs/internals/architecture.md#shutdown for what a node does in each phase.
export type ShutdownPhase = (typeof TRACKS)[number][number];

/** While events keep being confirmed, a wait may last this many times `closeTimeoutMs`. */
const MAX_TIMEOUTS = 5;

/** How far a node's shutdown has got, and how `closeTimeoutMs` is divided among its waits. Only `Shutdown` advances it. */
export class ShutdownState {
  /** Whether the members must take this node's end for a crash, although it hands its messages over. */
  isLeaveHidden = false;
  /** Like `hasReached('leaving')`, which each event would ask. */
  isLeaving = false;
  private readonly reachedAt = new Map<ShutdownPhase, number>();

  constructor(private readonly closeTimeoutMs: number) {}

  /** How long a draining node's waiting work may take to start or to arrive. The other half is for running it. */
  get halfTimeoutMs(): number {
    return this.closeTimeoutMs / 2;
  }

  /** Whether the node is in this phase, or in a later one of the same track. */
  hasReached(phase: ShutdownPhase): boolean {
    return this.reachedAt.has(phase);
  }

  /** When the phase was reached, in monotonic ms. Infinity until then. */
  since(phase: ShutdownPhase): number {
    return this.reachedAt.get(phase) ?? Infinity;
  }

  /** The end of a wait that begins now, or has just seen progress. A short wait passes its own length. */
  waitDeadline(now: number, maxMs = Infinity): number {
    return now + Math.min(maxMs, this.closeTimeoutMs);
  }

  /** The end of a wait that begins now, however much progress it sees. */
  progressLimit(now: number): number {
    return now + MAX_TIMEOUTS * this.closeTimeoutMs;
  }

  /** The waits that began by this time are overdue. */
  overdueCutoff(now: number): number {
    return now - this.closeTimeoutMs;
  }

  /** Until then, a running job may still fail or return to this node. The other half of the timeout is for its hand-over. */
  firstAttemptDeadline(admittedAt = -Infinity): number {
    return Math.max(this.since('offeringEvents'), admittedAt) + this.halfTimeoutMs;
  }

  enter(phase: ShutdownPhase, now: number): void {
    const track: readonly ShutdownPhase[] = TRACKS.find(phases => phases.some(each => each === phase))!;
    for (const each of track.slice(0, track.indexOf(phase) + 1)) {
      if (!this.hasReached(each)) this.reachedAt.set(each, now);
    }
    this.isLeaving = this.hasReached('leaving');
  }
}
