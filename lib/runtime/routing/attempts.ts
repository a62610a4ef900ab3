import { type NodeId, type QueuedMessage, Timer } from '../../engine/index.js';
import { KEEP_ALIVE_MS } from '../messaging/messages.js';
import type { MemberIdentity } from '../messaging/request-types.js';
import type { AttemptOutcome } from './load-balancing/candidate.js';
import type { Target } from './load-balancing/router.js';
import type { MessagingParts } from './messaging-parts.js';

/** A call, which is a request or an event of a queue group, that was handed to one member's stream. */
export interface Attempt<Call> {
  readonly call: Call;
  readonly id: number;
  readonly member: MemberIdentity;
  readonly sentAt: number;
  /** Undefined if the call entered the stream at once. */
  readonly queued: QueuedMessage | undefined;
  /** The member's open calls at that time. */
  readonly depth: number;
  /** Until the balancer has been told the outcome. */
  target: Target | undefined;
}

/** Whether the member can have received the whole call. */
export function isWritten({ queued }: Pick<Attempt<unknown>, 'queued'>): boolean {
  return queued === undefined || queued.state === 'written';
}

export type AttemptsParts = Pick<MessagingParts, 'engine' | 'reachability' | 'scheduler'>;

/** The calls that this node has handed to members. Keeps them alive, and tells the balancers how they end. */
export abstract class Attempts<Call, Parts extends AttemptsParts> {
  private readonly byId = new Map<number, Attempt<Call>>();
  private lastId = 0;
  private readonly keepAliveTimer = new Timer(now => this.keepAlive(now));

  constructor(protected readonly parts: Parts) {}

  get(id: number): Attempt<Call> | undefined {
    return this.byId.get(id);
  }

  all(): Iterable<Attempt<Call>> {
    return this.byId.values();
  }

  calls(): Call[] {
    return Array.from(this.all(), ({ call }) => call);
  }

  /** Skips attempts that a listener ends in the meantime. */
  *to(id: NodeId): Iterable<Attempt<Call>> {
    for (const attempt of [...this.all()].filter(({ member }) => member.id === id)) {
      if (this.byId.has(attempt.id)) yield attempt;
    }
  }

  takeId(): number {
    this.lastId++;
    return this.lastId;
  }

  begin(call: Call, target: Target, now: number): Attempt<Call> {
    const { member } = target;
    const id = this.takeId();
    const queued = this.write(call, member.id, id);
    const depth = target.balancer === undefined ? 0 : target.candidate.begin(now);
    const attempt = { call, id, member, sentAt: now, queued, depth, target };
    this.byId.set(id, attempt);
    this.parts.scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
    return attempt;
  }

  /** Ends the attempt if none of it was transmitted. Returns whether it did. */
  withdraw(attempt: Attempt<Call>, outcome: AttemptOutcome = 'withdrawn'): boolean {
    const { member, queued } = attempt;
    if (queued === undefined || !this.parts.engine.unicast.withdraw(member.id, queued)) return false;
    this.end(attempt, outcome);
    return true;
  }

  end(attempt: Attempt<Call>, outcome: AttemptOutcome): void {
    this.settle(attempt, outcome);
    this.byId.delete(attempt.id);
  }

  protected abstract write(call: Call, to: NodeId, id: number): QueuedMessage | undefined;

  /** Asks the members whether they still run these calls. */
  protected abstract confirm(attempts: readonly Attempt<Call>[]): void;

  /** The attempt no longer awaits its first reply. */
  protected settle(attempt: Attempt<Call>, outcome: AttemptOutcome): void {
    const { target, sentAt, depth } = attempt;
    attempt.target = undefined;
    target?.balancer?.record(target.candidate, outcome, sentAt, depth, this.parts.scheduler.now());
  }

  /** Finds calls that a member has given up, or that went to a member that has since ended. */
  private keepAlive(now: number): void {
    const due = [...this.all()].filter(each => now - each.sentAt >= KEEP_ALIVE_MS && isWritten(each));
    this.confirm(due.filter(({ member }) => this.parts.reachability.pathOf(member.id) === 'responsive'));
    if (this.byId.size > 0) this.parts.scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
  }
}
