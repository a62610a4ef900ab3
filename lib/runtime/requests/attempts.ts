import { type NodeId, Timer } from '../../engine/index.js';
import { type Attempt, type Call, isWritten } from './call.js';
import type { Outcome } from '../load-balancing/candidate.js';
import { KEEP_ALIVE_MS, Kind } from '../messaging/messages.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Reachability } from '../load-balancing/reachability.js';
import type { Target } from '../load-balancing/router.js';
import type { Scheduler } from '../messaging/scheduler.js';

/** Interval at which a member with open idempotent requests is probed, so that its crash shows without other traffic. */
const PROBE_MS = 200;

/** The requests that this node has handed to members. Keeps them alive, and tells the balancers how they end. */
export class Attempts {
  private readonly byId = new Map<number, Attempt>();
  /** The attempts that may be repeated, by member. */
  private readonly repeatable = new Map<NodeId, Set<Attempt>>();
  private lastId = 0;
  private readonly keepAliveTimer = new Timer(now => this.keepAlive(now));
  private readonly probeTimer = new Timer(now => this.probe(now));

  /** @param onSilent called at intervals while a silent member has attempts that may be repeated. */
  constructor(
    private readonly messenger: Messenger,
    private readonly scheduler: Scheduler,
    private readonly reachability: Reachability,
    private readonly onSilent: (id: NodeId, now: number) => void,
  ) {}

  get(id: number): Attempt | undefined {
    return this.byId.get(id);
  }

  all(): Iterable<Attempt> {
    return this.byId.values();
  }

  /** Skips attempts that a listener ends in the meantime. */
  *to(id: NodeId): Iterable<Attempt> {
    for (const attempt of [...this.all()].filter(({ member }) => member.id === id)) {
      if (this.byId.has(attempt.id)) yield attempt;
    }
  }

  repeatableAt(id: NodeId): Iterable<Attempt> {
    return this.repeatable.get(id) ?? [];
  }

  /** Sends the request. It is the call's hedge if the call has an attempt already. */
  begin(call: Call, target: Target, now: number): void {
    const { messenger, scheduler } = this;
    const { member, balancer } = target;
    const id = ++this.lastId;
    const queued = messenger.sendRequest(member.id, id, call.query.body);
    const attempt = { call, id, member, queued, balancer, assignment: target.balancer?.assign(target.candidate, now) };
    this.byId.set(id, attempt);
    if (call.attempt === undefined) call.attempt = attempt;
    else call.hedge = attempt;
    scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
    if (!call.mayRepeat || member.id === messenger.self.id) return;
    this.repeatable.set(member.id, (this.repeatable.get(member.id) ?? new Set<Attempt>()).add(attempt));
    scheduler.after(this.probeTimer, PROBE_MS);
  }

  /** Records a reply. The first one makes the attempt the only one of its call. */
  recordReply(attempt: Attempt, reply: Uint8Array): void {
    const { call } = attempt;
    if (call.hasReply) return;
    call.hasReply = true;
    this.settle(attempt, call.query.isFailure?.(reply) ? 'failed' : 'replied');
    if (call.hedge !== undefined) this.revoke(call.hedge === attempt ? call.attempt! : call.hedge);
  }

  /** Ends the attempt if none of its request was transmitted. Returns whether it did. */
  withdraw(attempt: Attempt): boolean {
    const { member, queued } = attempt;
    if (queued === undefined || !this.messenger.withdraw(member.id, queued)) return false;
    this.end(attempt, 'withdrawn');
    return true;
  }

  /** Ends an attempt whose handler may be running. */
  revoke(attempt: Attempt): void {
    if (this.withdraw(attempt)) return;
    this.messenger.send(attempt.member.id, Kind.cancel, attempt.id);
    this.end(attempt, 'unanswered');
  }

  /** The call's other attempt, if any, becomes its only one. */
  end(attempt: Attempt, outcome: Outcome): void {
    const { call } = attempt;
    this.settle(attempt, outcome);
    this.byId.delete(attempt.id);
    if (call.attempt === attempt) call.attempt = call.hedge;
    call.hedge = undefined;
  }

  /** The attempt no longer awaits its first reply. */
  private settle(attempt: Attempt, outcome: Outcome): void {
    const { assignment, call, member } = attempt;
    if (call.query.isIdempotent) this.repeatable.get(member.id)?.delete(attempt);
    if (assignment === undefined) return;
    attempt.assignment = undefined;
    attempt.balancer!.record(assignment, outcome, this.scheduler.now());
  }

  private probe(now: number): void {
    for (const [id, attempts] of this.repeatable) {
      if (attempts.size === 0) this.repeatable.delete(id);
      else if (this.reachability.pathOf(id) === 'responsive') this.messenger.probe(id);
      else this.onSilent(id, now);
    }
    if (this.repeatable.size > 0) this.scheduler.after(this.probeTimer, PROBE_MS);
  }

  /** Finds requests that a member has given up, or that went to a member that has since ended. */
  private keepAlive(now: number): void {
    const { messenger, reachability, scheduler } = this;
    for (const attempt of this.all()) {
      const { member, id, call } = attempt;
      const isDue = now - call.query.startedAt >= KEEP_ALIVE_MS && isWritten(attempt);
      if (isDue && reachability.pathOf(member.id) === 'responsive') messenger.send(member.id, Kind.keepAlive, id);
    }
    if (this.byId.size > 0) scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
  }
}
