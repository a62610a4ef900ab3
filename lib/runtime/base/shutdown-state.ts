/** Each track advances in order. The tracks overlap, because an application chooses when it takes each step. */
const TRACKS = [
  ['draining', 'closing', 'refusingRequests', 'leaving', 'stopped'],
  ['offeringEvents', 'refusingEvents', 'releasingEvents', 'awaitingDeadLetters', 'refusingDeadLetters'],
  ['endAnnounced', 'expectingKill', 'givingUp'],
] as const;

// See docs/internals/architecture.md#shutdown for what a node does in each phase.
export type ShutdownPhase = (typeof TRACKS)[number][number];

/** How far a node's shutdown has got. Only `Shutdown` advances it. */
export class ShutdownState {
  /** Whether the members must take this node's end for a crash, although it hands its messages over. */
  isLeaveHidden = false;
  private readonly reachedAt = new Map<ShutdownPhase, number>();

  constructor(private readonly closeTimeoutMs: number) {}

  /** Whether the node is in this phase, or in a later one of the same track. */
  hasReached(phase: ShutdownPhase): boolean {
    return this.reachedAt.has(phase);
  }

  /** When the phase was reached, in monotonic ms. Infinity until then. */
  since(phase: ShutdownPhase): number {
    return this.reachedAt.get(phase) ?? Infinity;
  }

  /** Until then, a running job may still fail or return to this node. The other half of the timeout is for its hand-over. */
  firstAttemptDeadline(admittedAt = -Infinity): number {
    return Math.max(this.since('offeringEvents'), admittedAt) + this.closeTimeoutMs / 2;
  }

  enter(phase: ShutdownPhase, now: number): void {
    const track: readonly ShutdownPhase[] = TRACKS.find(phases => phases.some(each => each === phase))!;
    for (const each of track.slice(0, track.indexOf(phase) + 1)) {
      if (!this.hasReached(each)) this.reachedAt.set(each, now);
    }
  }
}
