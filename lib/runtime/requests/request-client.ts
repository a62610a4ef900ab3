import type { NodeId, UnicastEvent } from '../../engine/index.js';
import { runInCleanContext } from '../base/async-context.js';
import type { NodeSettings } from '../config/node-settings.js';
import { describeValue, GwyhClosedError, GwyhMessageTooLargeError, GwyhQueueFullError } from '../base/errors.js';
import { RequestAttempts } from './attempts.js';
import { isWritten } from '../load-balancing/attempts.js';
import type { CallStatistics } from './call-statistics.js';
import { type Attempt, Call, type CallHost, type CallMode, type Failure } from './call.js';
import { PROPAGATION_MS } from '../directory/join-progress.js';
import { MemoryBudget } from '../messaging/memory-budget.js';
import { decodeSizes, Kind, REQUEST_OVERHEAD_BYTES } from '../messaging/messages.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Query } from './query.js';
import type { Reachability } from '../load-balancing/reachability.js';
import { GwyhRemoteError, GwyhTimeoutError } from './request-errors.js';
import type { MemberIdentity, ReplyObserver } from '../messaging/request-types.js';
import type { Router } from '../load-balancing/router.js';
import type { Scheduler } from '../messaging/scheduler.js';
import type { Directory } from '../directory/directory.js';
import type { SharedPatterns } from './shared-patterns.js';
import type { WaitList } from './wait-list.js';

export interface ClientParts {
  readonly messenger: Messenger;
  readonly scheduler: Scheduler;
  readonly router: Router;
  readonly reachability: Reachability;
  readonly waitList: WaitList;
  readonly statistics: CallStatistics;
  readonly directory: Directory;
  readonly sharedPatterns: SharedPatterns;
  /** A member's id, with its service and host if they are known. */
  describe(id: NodeId): string;
  /** The error of a request that needs a cluster which this node has not joined. */
  joinError(query: Query): Error;
  onListenerError(error: unknown): void;
}

/** Sends this node's requests and matches their replies. Only an idempotent request can run twice. */
export class RequestClient implements CallHost {
  readonly counters = { requestsSent: 0, requestsFailed: 0, requestsTimedOut: 0, requestsRerouted: 0 };
  private readonly attempts: RequestAttempts;
  private readonly waiting = new Set<Call>();
  private readonly budget: MemoryBudget;
  /** Number of open calls. */
  size = 0;

  constructor(
    private readonly settings: NodeSettings,
    private readonly parts: ClientParts,
  ) {
    this.budget = new MemoryBudget(settings.maxSendQueueBytes);
    this.attempts = new RequestAttempts(parts.messenger, parts.scheduler, parts.reachability);
    this.attempts.onSilent = (id, now) => this.hedge(id, now);
  }

  /** Whether a request whose timeout is still running was sent to a live member, or is about to find one. */
  get isAwaitingReply(): boolean {
    const { reachability, router, scheduler } = this.parts;
    for (const { call, member } of this.attempts.all()) {
      if (call.timer.isSet && !reachability.isLingering(member.id)) return true;
    }
    const now = scheduler.now();
    for (const { query, excluded } of this.waiting) {
      const choice = router.choose(query, excluded, now);
      if (choice !== 'joining' && choice !== 'down') return true;
    }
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
    if (call.hedge !== undefined) this.attempts.revoke(call.hedge);
    if (call.attempt !== undefined) this.attempts.revoke(call.attempt);
    this.finish(call, error);
  }

  receive({ from, kind, id, body, length }: UnicastEvent): void {
    const attempt = this.attempts.get(id);
    if (attempt?.member.id !== from) return;
    const { call, member } = attempt;
    const { maxMessageBytes } = this.settings;
    if (body === undefined || length > maxMessageBytes) {
      return this.cancel(call, new GwyhMessageTooLargeError(length, maxMessageBytes));
    }
    switch (kind) {
      case Kind.reply:
        this.parts.statistics.replied(call);
        this.attempts.recordReply(attempt, body);
        if (call.mode === 'first') this.cancel(call);
        else if (call.mode === 'stream') this.parts.scheduler.cancel(call.timer);
        return this.notify(call, member, body, call.mode === 'first');
      case Kind.lastReply:
      case Kind.complete:
        this.parts.statistics.replied(call);
        this.attempts.recordReply(attempt, body);
        this.attempts.end(attempt, 'replied');
        this.finish(call, undefined, call.query.isFailure?.(body));
        return this.notify(call, member, kind === Kind.lastReply ? body : undefined, true);
      case Kind.failed:
        this.attempts.end(attempt, 'failed');
        return this.cancel(
          call,
          new GwyhRemoteError(
            call.query.service.name,
            from,
            describeValue(Buffer.from(body).toString()),
            this.describe(from),
          ),
        );
      case Kind.tooLarge:
        this.attempts.end(attempt, 'failed');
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
    for (const attempt of this.attempts.to(id)) {
      if (attempt.call.query.member === undefined && this.attempts.withdraw(attempt)) this.reroute(attempt.call);
    }
    if (this.parts.reachability.pathOf(id) !== 'responsive') this.hedge(id, this.parts.scheduler.now());
  }

  /** The path to a live member is cut. A call to all members must not wait for it. */
  cut(id: NodeId): void {
    for (const { call, queued } of this.attempts.to(id)) {
      if (call.mode === 'each') this.cancel(call, call.errorOf(queued?.state === 'waiting' ? 'unreachable' : 'lost'));
    }
  }

  /** The stream to a member was discarded. */
  abandoned(id: NodeId, isUnsupported: boolean): void {
    for (const attempt of this.attempts.to(id)) {
      if (isWritten(attempt)) this.lost(attempt);
      else this.refused(attempt, isUnsupported ? 'unsupported' : 'unreachable');
    }
  }

  /** A lane in which a message to the member follows the requests that are still being written. */
  lastLaneTo(id: NodeId): number {
    return [...this.attempts.to(id)].findLast(attempt => !isWritten(attempt))?.id ?? 0;
  }

  close(): void {
    for (const call of [...this.waiting, ...[...this.attempts.all()].map(attempt => attempt.call)]) {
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
          now,
        );
      case 'joining':
      case 'silent':
      case 'down':
        return this.wait(call, Infinity, now);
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
      return this.wait(call, now, now);
    this.stopWaiting(call);
    this.parts.statistics.moved(call, choice.member.id);
    if (choice.balancer !== undefined) this.parts.sharedPatterns.check(query, choice.balancer);
    this.attempts.begin(call, choice, now);
    return undefined;
  }

  describe(member: NodeId): string {
    return this.parts.describe(member);
  }

  explainAbsence(service: string): string | undefined {
    return this.parts.directory.explainAbsence(service);
  }

  timeOut(call: Call, now: number): void {
    const { query, attempt } = call;
    this.counters.requestsTimedOut++;
    if (attempt === undefined) {
      const choice = this.parts.router.choose(query, call.excluded, now);
      if (choice === 'joining') return this.finish(call, this.parts.joinError(query));
      if (choice === 'silent' || choice === 'down') return this.finish(call, call.errorOf('silent'));
      if (
        choice === 'unknown' &&
        call.mode !== 'each' &&
        this.parts.router.choose(query, call.excluded, Infinity) === 'none'
      ) {
        return this.finish(call, call.errorOf(call.refusal));
      }
    }
    const problem = `no reply within ${query.timeoutMs} ms. If the handler needs longer, raise "timeoutMs".`;
    const member = attempt?.member.id ?? query.member;
    this.cancel(call, new GwyhTimeoutError(query.service.name, member, problem, member && this.describe(member)));
  }

  private wait(call: Call, retryAt: number, now: number): number {
    if (call.waitKey !== undefined) return retryAt;
    this.waiting.add(call);
    // A call that a member has refused or lost still counts for that member's service.
    if (call.meter === undefined) this.parts.statistics.moved(call, undefined);
    this.parts.waitList.add((call.waitKey = waitKeyOf(call)), call, retryAt, now);
    return retryAt;
  }

  private stopWaiting(call: Call): void {
    if (call.waitKey === undefined) return;
    this.waiting.delete(call);
    this.parts.waitList.delete(call.waitKey, call);
    call.waitKey = undefined;
  }

  private refused(attempt: Attempt, refusal: Failure): void {
    const { call, member } = attempt;
    this.attempts.end(attempt, 'failed');
    if (call.query.member !== undefined) return this.finish(call, call.errorOf(refusal));
    (call.excluded ??= []).push(member.id);
    call.refusal = refusal;
    this.reroute(call);
  }

  private lost(attempt: Attempt): void {
    const { call, member } = attempt;
    const { mayRepeat } = call;
    this.attempts.end(attempt, 'unanswered');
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
  private hedge(id: NodeId, now: number): void {
    let hopeless: string | undefined;
    for (const { call } of this.attempts.repeatableAt(id)) {
      const { query, excluded } = call;
      if (call.hedge !== undefined || !call.mayRepeat || query.routeKey === hopeless) continue;
      const choice = this.parts.router.choose(query, excluded, now);
      if (typeof choice !== 'string') {
        this.counters.requestsRerouted++;
        this.attempts.begin(call, choice, now);
      } else if (excluded === undefined) hopeless = query.routeKey;
    }
  }

  private notify(call: Call, member: MemberIdentity, payload: Uint8Array | undefined, isLast: boolean): void {
    try {
      runInCleanContext(() => {
        if (payload !== undefined) call.observer.next(payload, member);
        if (isLast) call.observer.complete(member);
      });
    } catch (error) {
      this.parts.onListenerError(error);
    }
  }

  private finish(call: Call, error?: Error, hasFailed = error !== undefined): void {
    call.isOver = true;
    this.parts.statistics.ended(call, hasFailed);
    this.size--;
    this.stopWaiting(call);
    this.parts.scheduler.cancel(call.timer);
    if (call.mode !== 'each') this.release(call.query);
    if (error === undefined) return;
    this.counters.requestsFailed++;
    try {
      runInCleanContext(() => call.observer.error(error));
    } catch (thrown) {
      this.parts.onListenerError(thrown);
    }
  }
}

function bytesOf({ body, overheadBytes }: Query, calls: number): number {
  return body.length + overheadBytes + calls * REQUEST_OVERHEAD_BYTES;
}

function waitKeyOf({ query, excluded }: Call): string {
  return `${query.routeKey}\0${query.member ?? ''}\0${excluded?.join() ?? ''}`;
}
