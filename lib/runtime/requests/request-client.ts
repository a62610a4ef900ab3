import { type NodeId, Timer, type UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import { describeValue, GwyhClosedError, GwyhMessageTooLargeError, GwyhQueueFullError } from '../errors.js';
import { type Attempt, Call, type CallHost, type CallMode, type Failure } from './call.js';
import type { Outcome } from './candidate.js';
import { PROPAGATION_MS } from './join-progress.js';
import { MemoryBudget } from './memory-budget.js';
import { decodeSizes, KEEP_ALIVE_MS, Kind, REQUEST_OVERHEAD_BYTES } from './messages.js';
import type { Messenger } from './messenger.js';
import type { Query } from './query.js';
import type { Reachability } from './reachability.js';
import { GwyhRemoteError, GwyhTimeoutError } from './request-errors.js';
import type { MemberIdentity, ReplyObserver } from './request-types.js';
import type { Router, Target } from './router.js';
import type { Scheduler } from './scheduler.js';
import type { WaitList } from './wait-list.js';

/** Interval at which a member with open idempotent requests is probed, so that its crash shows without other traffic. */
const PROBE_MS = 200;

export interface ClientParts {
  readonly messenger: Messenger;
  readonly scheduler: Scheduler;
  readonly router: Router;
  readonly reachability: Reachability;
  readonly waitList: WaitList;
  /** The error of a request that needs a cluster which this node has not joined. */
  joinError(query: Query): Error;
  onListenerError(error: unknown): void;
}

/** Sends this node's requests and matches their replies. Only an idempotent request can run twice. */
export class RequestClient implements CallHost {
  readonly counters = { requestsSent: 0, requestsFailed: 0, requestsTimedOut: 0, requestsRerouted: 0 };
  private readonly inFlight = new Map<number, Attempt>();
  private readonly waiting = new Set<Call>();
  /** The attempts that may be repeated, by member. */
  private readonly repeatable = new Map<NodeId, Set<Attempt>>();
  private readonly budget: MemoryBudget;
  private lastId = 0;
  /** Number of open calls. */
  size = 0;
  private readonly keepAliveTimer = new Timer(now => this.keepAlive(now));
  private readonly probeTimer = new Timer(now => this.probe(now));

  constructor(
    private readonly settings: NodeSettings,
    private readonly parts: ClientParts,
  ) {
    this.budget = new MemoryBudget(settings.maxSendQueueBytes);
  }

  /** Whether a request was sent, or waits for a member that is known, and its timeout is still running. */
  get isAwaitingReply(): boolean {
    for (const { call } of this.inFlight.values()) if (call.timer.isSet) return true;
    const now = this.parts.scheduler.now();
    for (const call of this.waiting)
      if (this.parts.router.choose(call.query, call.excluded, now) !== 'joining') return true;
    return false;
  }

  /** Counts a query against the memory limit until `release`. Throws a GwyhQueueFullError. One query always fits. */
  reserve(query: Query, calls = 1): void {
    if (!this.budget.admits(query.account, bytesOf(query, calls))) {
      this.counters.requestsFailed++;
      throw new GwyhQueueFullError('request');
    }
    this.budget.charge(query.account, bytesOf(query, calls));
  }

  release(query: Query, calls = 1): void {
    this.budget.charge(query.account, -bytesOf(query, calls));
  }

  /** Throws a GwyhQueueFullError. Calls of mode `each` share a body, which their owner reserves. */
  start(query: Query, mode: CallMode, observer: ReplyObserver, now = query.startedAt): Call {
    if (mode !== 'each') this.reserve(query);
    const call = new Call(this, query, mode, observer);
    this.size++;
    this.counters.requestsSent++;
    this.parts.scheduler.at(call.timer, query.startedAt + query.timeoutMs);
    this.route(call, now);
    return call;
  }

  /** Ends the call and its handler. The observer is notified only if there is an error. */
  cancel(call: Call, error?: Error): void {
    if (call.isOver) return;
    if (call.hedge !== undefined) this.revoke(call.hedge);
    if (call.attempt !== undefined) this.revoke(call.attempt);
    this.finish(call, error);
  }

  receive({ from, kind, id, body, length }: UnicastEvent): void {
    const attempt = this.inFlight.get(id);
    if (attempt?.member.id !== from) return;
    const { call, member } = attempt;
    const { maxMessageBytes } = this.settings;
    if (body === undefined || length > maxMessageBytes) {
      return this.cancel(call, new GwyhMessageTooLargeError(length, maxMessageBytes));
    }
    switch (kind) {
      case Kind.reply:
        this.answered(attempt, body);
        if (call.mode === 'first') this.cancel(call);
        else if (call.mode === 'stream') this.parts.scheduler.cancel(call.timer);
        return this.notify(call, member, body, call.mode === 'first');
      case Kind.lastReply:
      case Kind.complete:
        this.answered(attempt, body);
        this.end(attempt, 'replied');
        this.finish(call);
        return this.notify(call, member, kind === Kind.lastReply ? body : undefined, true);
      case Kind.failed:
        this.end(attempt, 'failed');
        return this.cancel(
          call,
          new GwyhRemoteError(call.query.service.name, from, describeValue(Buffer.from(body).toString())),
        );
      case Kind.tooLarge:
        this.end(attempt, 'failed');
        return this.cancel(call, new GwyhMessageTooLargeError(...decodeSizes(body)));
      case Kind.noHandler:
        return this.refused(attempt, 'none');
      case Kind.busy:
        return this.refused(attempt, 'busy');
      case Kind.unknownRequest:
        return this.lost(attempt);
    }
  }

  /** The member is silent or drains. Moves the requests that it cannot have seen, and repeats the idempotent ones. */
  avoid(id: NodeId): void {
    const { messenger, scheduler } = this.parts;
    const now = scheduler.now();
    for (const attempt of this.attemptsTo(id)) {
      const { call, queued } = attempt;
      if (call.query.member !== undefined || queued === undefined || !messenger.withdraw(id, queued)) continue;
      this.end(attempt, 'unanswered', attempt.assignment?.sentAt);
      this.reroute(call);
    }
    this.repeat(id, now);
  }

  /** The path to a live member is cut. A call to all members must not wait for it. */
  cut(id: NodeId): void {
    for (const { call, queued } of this.attemptsTo(id)) {
      if (call.mode === 'each') this.cancel(call, call.errorOf(queued?.state === 'waiting' ? 'unreachable' : 'lost'));
    }
  }

  /** The stream to a member was discarded. */
  abandoned(id: NodeId, isUnsupported: boolean): void {
    for (const attempt of this.attemptsTo(id)) {
      if (isWritten(attempt)) this.lost(attempt);
      else this.refused(attempt, isUnsupported ? 'unsupported' : 'unreachable');
    }
  }

  /** A lane in which a message to the member follows the requests that are still being written. */
  lastLaneTo(id: NodeId): number {
    return [...this.attemptsTo(id)].findLast(attempt => !isWritten(attempt))?.id ?? 0;
  }

  close(): void {
    for (const call of [...this.waiting, ...[...this.inFlight.values()].map(attempt => attempt.call)]) {
      this.cancel(call, new GwyhClosedError('The node was closed before the request completed.'));
    }
  }

  /** Sends the call, fails it, or puts it on the wait list. Returns when to try again in the last case. */
  route(call: Call, now: number): number | undefined {
    const { router, waitList } = this.parts;
    const { query } = call;
    const choice = router.choose(query, call.excluded, now);
    switch (choice) {
      case 'unknown':
        return this.wait(
          call,
          now < query.startedAt + PROPAGATION_MS ? query.startedAt + PROPAGATION_MS : now + PROPAGATION_MS,
        );
      case 'joining':
      case 'silent':
        return this.wait(call, Infinity);
      case 'unjoined':
        return void this.finish(call, this.parts.joinError(query));
      case 'none':
        return void this.finish(call, call.errorOf(call.refusal));
      case 'absent':
      case 'unreachable':
        return void this.finish(call, call.errorOf(choice));
    }
    // Older calls go first.
    if (call.waitKey === undefined && this.waiting.size > 0 && waitList.has(waitKeyOf(call)))
      return this.wait(call, now);
    this.stopWaiting(call);
    call.attempt = this.transmit(call, choice, now);
    return undefined;
  }

  timeOut(call: Call, now: number): void {
    const { query, attempt } = call;
    this.counters.requestsTimedOut++;
    if (attempt === undefined) {
      const choice = this.parts.router.choose(query, call.excluded, now);
      if (choice === 'joining') return this.finish(call, this.parts.joinError(query));
      if (choice === 'silent') return this.finish(call, call.errorOf('silent'));
      if (
        choice === 'unknown' &&
        call.mode !== 'each' &&
        this.parts.router.choose(query, call.excluded, Infinity) === 'none'
      ) {
        return this.finish(call, call.errorOf(call.refusal));
      }
    }
    const problem = `no reply within ${query.timeoutMs} ms. If the handler needs longer, raise "timeoutMs".`;
    this.cancel(call, new GwyhTimeoutError(query.service.name, attempt?.member.id ?? query.member, problem));
  }

  private wait(call: Call, retryAt: number): number {
    if (call.waitKey !== undefined) return retryAt;
    this.waiting.add(call);
    this.parts.waitList.add((call.waitKey = waitKeyOf(call)), call, retryAt);
    return retryAt;
  }

  private stopWaiting(call: Call): void {
    if (call.waitKey === undefined) return;
    this.waiting.delete(call);
    this.parts.waitList.delete(call.waitKey, call);
    call.waitKey = undefined;
  }

  private transmit(call: Call, target: Target, now: number): Attempt {
    const { messenger, scheduler } = this.parts;
    const { member, balancer } = target;
    const id = ++this.lastId;
    const queued = messenger.sendRequest(member.id, id, call.query.body);
    const attempt = { call, id, member, queued, balancer, assignment: target.balancer?.assign(target.candidate, now) };
    this.inFlight.set(id, attempt);
    scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
    if (call.mayRepeat && member.id !== messenger.self.id) {
      this.repeatable.set(member.id, (this.repeatable.get(member.id) ?? new Set<Attempt>()).add(attempt));
      scheduler.after(this.probeTimer, PROBE_MS);
    }
    return attempt;
  }

  /** Makes the attempt the only one of its call. */
  private answered(attempt: Attempt, reply: Uint8Array): void {
    const { call } = attempt;
    if (call.hasReply) return;
    call.hasReply = true;
    this.settle(attempt, call.query.isFailure?.(reply) ? 'failed' : 'replied');
    if (call.hedge !== undefined) this.revoke(call.hedge === attempt ? call.attempt! : call.hedge);
  }

  private refused(attempt: Attempt, refusal: Failure): void {
    const { call, member } = attempt;
    this.end(attempt, 'failed');
    if (call.query.member !== undefined) return this.finish(call, call.errorOf(refusal));
    (call.excluded ??= []).push(member.id);
    call.refusal = refusal;
    this.reroute(call);
  }

  private lost(attempt: Attempt): void {
    const { call, member } = attempt;
    const { mayRepeat } = call;
    this.end(attempt, 'unanswered');
    call.lostAttempts++;
    (call.excluded ??= []).push(member.id);
    if (mayRepeat) this.reroute(call);
    else if (call.attempt === undefined) this.finish(call, call.errorOf('lost', member.id));
  }

  private reroute(call: Call): void {
    if (call.attempt !== undefined) return;
    this.counters.requestsRerouted++;
    this.route(call, this.parts.scheduler.now());
  }

  /** Sends the idempotent requests of a silent member to a second one. */
  private repeat(id: NodeId, now: number): void {
    const { router, reachability } = this.parts;
    if (reachability.pathOf(id) === 'responsive') return;
    for (const { call } of this.repeatable.get(id) ?? []) {
      if (call.hedge !== undefined || !call.mayRepeat) continue;
      const choice = router.choose(call.query, call.excluded, now);
      if (typeof choice === 'string') continue;
      this.counters.requestsRerouted++;
      call.hedge = this.transmit(call, choice, now);
    }
  }

  private probe(now: number): void {
    for (const [id, attempts] of this.repeatable) {
      if (attempts.size === 0) this.repeatable.delete(id);
      else this.parts.messenger.probe(id);
      this.repeat(id, now);
    }
    if (this.repeatable.size > 0) this.parts.scheduler.after(this.probeTimer, PROBE_MS);
  }

  /** Finds requests that a member has given up, or that went to a member that has since ended. */
  private keepAlive(now: number): void {
    const { messenger, reachability, scheduler } = this.parts;
    for (const attempt of this.inFlight.values()) {
      const { member, id, call } = attempt;
      const isDue = now - call.query.startedAt >= KEEP_ALIVE_MS && isWritten(attempt);
      if (isDue && reachability.pathOf(member.id) === 'responsive') messenger.send(member.id, Kind.keepAlive, id);
    }
    if (this.inFlight.size > 0) scheduler.after(this.keepAliveTimer, KEEP_ALIVE_MS);
  }

  /** Skips attempts that a listener ends in the meantime. */
  private *attemptsTo(id: NodeId): Iterable<Attempt> {
    for (const attempt of [...this.inFlight.values()].filter(({ member }) => member.id === id)) {
      if (this.inFlight.has(attempt.id)) yield attempt;
    }
  }

  /** Ends an attempt whose handler may be running. */
  private revoke(attempt: Attempt): void {
    const { messenger } = this.parts;
    const { member, id, queued } = attempt;
    if (queued === undefined || !messenger.withdraw(member.id, queued)) messenger.send(member.id, Kind.cancel, id);
    this.end(attempt, 'unanswered');
  }

  private end(attempt: Attempt, outcome: Outcome, now?: number): void {
    const { call } = attempt;
    this.settle(attempt, outcome, now);
    this.inFlight.delete(attempt.id);
    if (call.attempt === attempt) call.attempt = call.hedge;
    call.hedge = undefined;
  }

  /** The attempt no longer awaits its first reply. */
  private settle(attempt: Attempt, outcome: Outcome, now?: number): void {
    const { assignment, call, member } = attempt;
    if (call.query.isIdempotent) this.repeatable.get(member.id)?.delete(attempt);
    if (assignment === undefined) return;
    attempt.assignment = undefined;
    attempt.balancer!.record(assignment, outcome, now ?? this.parts.scheduler.now());
  }

  private notify(call: Call, member: MemberIdentity, payload: Uint8Array | undefined, isLast: boolean): void {
    try {
      if (payload !== undefined) call.observer.next(payload, member);
      if (isLast) call.observer.complete(member);
    } catch (error) {
      this.parts.onListenerError(error);
    }
  }

  private finish(call: Call, error?: Error): void {
    call.isOver = true;
    this.size--;
    this.stopWaiting(call);
    this.parts.scheduler.cancel(call.timer);
    if (call.mode !== 'each') this.release(call.query);
    if (error === undefined) return;
    this.counters.requestsFailed++;
    try {
      call.observer.error(error);
    } catch (thrown) {
      this.parts.onListenerError(thrown);
    }
  }
}

function bytesOf({ body, overheadBytes }: Query, calls: number): number {
  return body.length + overheadBytes + calls * REQUEST_OVERHEAD_BYTES;
}

/** Whether the member can have received the whole request. */
function isWritten({ queued }: Attempt): boolean {
  return queued === undefined || queued.state === 'written';
}

function waitKeyOf({ query, excluded }: Call): string {
  return `${query.routeKey}\0${query.member ?? excluded?.join() ?? ''}`;
}
