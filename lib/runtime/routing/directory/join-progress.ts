import { type GwyhEngine, type MemberEvent, Timer } from '../../../engine/index.js';
import type { JoinState } from '../../members/join-state.js';
import type { Scheduler } from '../../messaging/scheduler.js';
import { SILENCE_MS } from '../../monitoring/warnings/connection-warnings.js';

/** How long a request waits for a member or a name that may just have been announced. */
export const PROPAGATION_MS = 250;

/** After this time a node takes its member list for complete, even if it is empty or still growing. */
export const JOIN_MS = 5_000;

/** The first pause between two comparisons of member lists. It doubles up to `PROPAGATION_MS`. */
const COMPARE_MS = 8;

/**
 * How complete a node's member list is.
 *
 * | Phase        | Meaning                                                                                  |
 * | ------------ | ---------------------------------------------------------------------------------------- |
 * | `joining`    | Members are expected. The node is not ready, or its member list has only just grown.     |
 * | `unanswered` | The same, but it has found no member in `JOIN_MS`. It may be the cluster's first node.   |
 * | `comparing`  | The list has stopped growing, but a link has another. A lost page can take half a second. |
 * | `joined`     | It knows the members, expects none, or has lost all that it had met                      |
 */
export type JoinPhase = 'joining' | 'unanswered' | 'comparing' | 'joined';

/**
 * Tells events and requests whether to wait for more members. Times are monotonic ms.
 *
 * `phase()` says whether more members may be about to appear. `isJoining()` and `knowsAllMembers()` only read it.
 *
 * `wasListConfirmed()` is a different question: whether the node has once had all that a link knew. That usually holds
 * while the phase is still `joining`, and it stays so when a node that has lost its links joins again.
 */
export class JoinProgress {
  private isListConfirmed = false;
  private readyAt = Infinity;
  private joiningUntil = Infinity;
  private comparingUntil = -Infinity;
  private readonly startedAt: number;
  private readonly timer = new Timer(now => this.compareMembers(now));

  constructor(
    private readonly engine: GwyhEngine,
    readonly state: JoinState,
    private readonly scheduler: Scheduler,
    private readonly drain: () => void,
  ) {
    this.startedAt = scheduler.now();
  }

  ready(now: number): void {
    this.readyAt = now;
    this.comparingUntil = now + JOIN_MS;
    this.joiningUntil = now + PROPAGATION_MS;
    this.compareMembers(now);
  }

  memberChanged(_event: MemberEvent, now: number): void {
    // The member list arrives in pages, some of them after the node is ready.
    if (now >= this.readyAt && now < this.joiningUntil)
      this.joiningUntil = Math.min(now + PROPAGATION_MS, this.readyAt + JOIN_MS);
  }

  phase(now: number): JoinPhase {
    const { engine } = this;
    if (now < this.joiningUntil && !this.state.hasLostAllMembers && engine.expectsPeers(now))
      return engine.members.length === 0 && now - this.startedAt >= JOIN_MS ? 'unanswered' : 'joining';
    if (now < this.comparingUntil && engine.areMembersInSync) this.comparingUntil = -Infinity;
    return now < this.comparingUntil ? 'comparing' : 'joined';
  }

  /** Whether a message that has found no receiver should wait for one. */
  isJoining(now: number): boolean {
    const phase = this.phase(now);
    return phase === 'joining' || phase === 'unanswered';
  }

  /** Whether a message for all members may leave. A cluster's first node must not wait forever. */
  knowsAllMembers(now: number): boolean {
    const phase = this.phase(now);
    return phase === 'joined' || phase === 'unanswered';
  }

  /** Whether a joining node had been without any member for too long at that time. */
  hasFailed(at: number): boolean {
    return at - this.startedAt >= SILENCE_MS && this.engine.members.length === 0;
  }

  /** Whether a ready link has had the same member list, or `JOIN_MS` have passed since the node was ready. */
  wasListConfirmed(now: number): boolean {
    if (this.isListConfirmed || now < this.readyAt) return this.isListConfirmed;
    // The runtime knows a member only once the engine's event about it has been dispatched.
    const agrees = this.engine.agreesWithReadyLink && this.engine.waitingEvents === 0;
    this.isListConfirmed = agrees || now - this.readyAt >= JOIN_MS;
    return this.isListConfirmed;
  }

  /** Events are gossiped until the lists agree, and a link's next regular heartbeat may be seconds away. */
  private compareMembers(now: number): void {
    if (this.wasListConfirmed(now)) return;
    this.engine.compareMembers(now);
    this.drain();
    this.scheduler.after(this.timer, Math.min(PROPAGATION_MS, COMPARE_MS + now - this.readyAt));
  }
}
