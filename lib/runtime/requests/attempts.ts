import { type NodeId, type QueuedMessage, Timer } from '../../engine/index.js';
import type { Attempt, Call, RequestParts } from './call.js';
import { Attempts, type AttemptsParts } from '../routing/attempts.js';
import type { AttemptOutcome } from '../routing/load-balancing/candidate.js';
import { Kind } from '../messaging/messages.js';
import type { Target } from '../routing/load-balancing/router.js';

/** Interval at which a member with open idempotent requests is probed, so that its crash shows without other traffic. */
const PROBE_MS = 200;

/** The attempts of requests. An attempt's id is also its lane, and an idempotent request can have two attempts. */
export class RequestAttempts extends Attempts<Call, Pick<RequestParts, 'engine' | 'messenger'> & AttemptsParts> {
  private readonly probeTimer = new Timer(now => this.probe(now));

  /** @param onSilent called at intervals while a silent or swamped member has attempts that may be repeated. */
  constructor(
    parts: RequestAttempts['parts'],
    private readonly onSilent: (id: NodeId, now: number) => void,
  ) {
    super(parts);
  }

  /** Sends the request. It is the call's hedge if the call has an attempt already. */
  override begin(call: Call, target: Target, now: number): Attempt {
    const attempt = super.begin(call, target, now);
    if (call.attempt === undefined) call.attempt = attempt;
    else call.hedge = attempt;
    if (call.mayRepeat) this.parts.scheduler.after(this.probeTimer, PROBE_MS);
    return attempt;
  }

  /** Records a reply. The first one makes the attempt the only one of its call. */
  recordReply(attempt: Attempt, reply: Uint8Array): void {
    const { call } = attempt;
    if (call.hasReply) return;
    call.hasReply = true;
    call.meter?.countRequest(call.query.startedAt);
    this.settle(attempt, call.query.isFailure?.(reply) ? 'failed' : 'replied');
    if (call.hedge !== undefined) this.revoke(call.hedge === attempt ? call.attempt! : call.hedge);
  }

  /** Ends an attempt whose handler may be running. */
  revoke(attempt: Attempt): void {
    if (this.withdraw(attempt)) return;
    this.parts.messenger.send(attempt.member.id, Kind.cancel, attempt.id);
    this.end(attempt, 'unanswered');
  }

  /** The call's other attempt, if any, becomes its only one. */
  override end(attempt: Attempt, outcome: AttemptOutcome): void {
    const { call } = attempt;
    super.end(attempt, outcome);
    if (call.attempt === attempt) call.attempt = call.hedge;
    call.hedge = undefined;
  }

  protected write({ query }: Call, to: NodeId, id: number): QueuedMessage | undefined {
    return this.parts.messenger.send(to, Kind.request, id, query.body, id, query.zones !== undefined);
  }

  protected confirm(attempts: readonly Attempt[]): void {
    for (const { member, id } of attempts) this.parts.messenger.send(member.id, Kind.keepAlive, id);
  }

  private probe(now: number): void {
    const { engine, messenger, reachability } = this.parts;
    const members = new Set<NodeId>();
    for (const { call, member } of this.all()) if (call.mayRepeat) members.add(member.id);
    members.delete(messenger.self.id);
    for (const id of members) {
      if (reachability.pathOf(id) === 'responsive' && !engine.pressure.isSwamped(id, now)) messenger.probe(id);
      else this.onSilent(id, now);
    }
    if (members.size > 0) this.parts.scheduler.after(this.probeTimer, PROBE_MS);
  }
}
