import { type NodeId, put, type QueuedMessage, Timer, type UnicastEvent } from '../../../engine/index.js';
import { type Attempt, Attempts, isWritten } from '../../load-balancing/attempts.js';
import type { Outcome } from '../../load-balancing/candidate.js';
import { countAttempts } from '../../directory/handling.js';
import { MemoryBudget } from '../../messaging/memory-budget.js';
import { KEEP_ALIVE_MS, Kind, NO_BYTES } from '../../messaging/messages.js';
import type { Target } from '../../load-balancing/router.js';
import { decodeGroupMessage, encodeGroupMessage, EVENT_LANE } from '../../messaging/group-messages.js';
import type { Topic } from '../log/topic.js';
import { afterBoth, type Pacer } from '../pacing/pacer.js';
import { GroupRoute, type GroupEvent, OutgoingEvent } from './group-route.js';
import type { Destination } from './known-groups.js';
import type { LostEvents } from './lost-events.js';
import type { GwyhUndeliveredReason } from './delivery-error.js';
import { Registrations } from './registrations.js';
import type { MessagingParts } from '../../load-balancing/messaging-parts.js';
import type { GroupReceiver } from './group-receiver.js';

/** Interval at which routes are reviewed while events wait for a member, ms. */
const REVIEW_MS = 50;

/** Idle routes are kept for their next event until there are this many. */
const MAX_ROUTES = 256;

/** The pause before an event's second attempt, ms. It doubles with each further one. */
const BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 30_000;

/**
 * Sends each event to one member of a group, and follows it until its handlers have ended. An event goes to a second
 * member only if the first cannot have run it, or its handlers allow further attempts.
 */
export class GroupSender extends Attempts<OutgoingEvent> {
  readonly counters = { groupEventsSent: 0, groupEventsRerouted: 0, groupEventsRetried: 0 };
  readonly registrations: Registrations;
  /** Number of unfinished events. */
  size = 0;
  readonly budget: MemoryBudget;
  /** The events that pause before their next attempt. */
  readonly backoffs = new Map<OutgoingEvent, Timer>();
  private readonly routes = new Map<string, GroupRoute>();
  /** The routes that have waiting events. */
  private readonly blocked = new Set<GroupRoute>();
  private isClosing = false;
  private readonly reviewTimer = new Timer(now => this.review(now));
  private readonly flushTimer = new Timer(now => void this.flush(now));

  constructor(
    parts: MessagingParts,
    private readonly pacer: Pacer,
    private readonly lost: LostEvents,
    private readonly receiver: GroupReceiver,
  ) {
    super(parts);
    this.budget = new MemoryBudget(parts.messenger.maxBytes);
    this.registrations = new Registrations(parts);
    parts.messenger.on([Kind.groupLeaving], ({ from }) => {
      parts.reachability.markDraining(from);
      parts.router.invalidate();
      parts.messenger.send(from, Kind.groupLeavingAck, 0, NO_BYTES, EVENT_LANE);
    });
  }

  /** Copies the payload. Returns a promise if the emitter should wait before its next event, but never without a topic. */
  send(
    to: readonly Destination[],
    emitted: GroupEvent,
    topic: Topic | undefined,
    now: number,
  ): Promise<void> | undefined {
    let wait: Promise<void> | undefined;
    for (const destination of to) {
      const event = this.admit(destination, emitted, now);
      if (event === undefined) continue;
      const { route } = event;
      // Older events of other patterns go first.
      const isNext = route.waiting === 0 && (this.blocked.size === 0 || this.flush(now, route.order));
      const choice = isNext ? this.choose(event, now) : undefined;
      const target = choice === 'soon' ? undefined : choice;
      if (target === undefined) this.enqueue(event);
      else this.begin(event, target, now);
      route.member = target?.member.id;
      wait = afterBoth(wait, topic && this.pacer.check(topic, [route], 0, now));
    }
    return wait;
  }

  /**
   * The same for an earlier event, which takes its place among the waiting ones.
   * @param isOvertaken whether the group may already have later events of the pattern.
   */
  sendLate(destination: Destination, emitted: GroupEvent, isOvertaken: boolean, now: number): void {
    const event = this.admit(destination, emitted, now);
    if (event === undefined) return;
    if (isOvertaken) this.counters.groupEventsRerouted++;
    this.enqueue(event);
  }

  receive({ from, kind, id, length }: UnicastEvent): void {
    const attempt = this.get(id);
    if (attempt?.member.id !== from) return;
    const event = attempt.call;
    const { route } = event;
    const now = this.parts.scheduler.now();
    this.end(attempt, kind === Kind.groupDone && length === 0 ? 'replied' : 'failed', kind === Kind.groupRefused);
    if (kind === Kind.groupRefused) return this.reroute(event);
    if (kind === Kind.groupDropped) return this.lose(event, 'dropped', from);
    if (kind !== Kind.groupDone) return this.fail(attempt, 'memberLost');
    if (length > 0) this.fail(attempt, 'failed');
    else {
      this.finish(event);
      event.owner?.settle();
    }
    route.progressAt = now;
    if (route.waiting > 0) this.wake();
    route.member = from;
    this.pacer.update(route, now);
  }

  /** Events need not wait for the registration at a member that is trusted with a request. */
  precede(to: NodeId): void {
    if (this.blocked.size === 0 || this.registrations.has(to)) return;
    this.registrations.confirm(to);
    this.flush(this.parts.scheduler.now());
  }

  /** Must be called when a member may have become available. */
  wake(): void {
    if (this.blocked.size > 0) this.parts.scheduler.after(this.flushTimer, 0);
  }

  /** Moves the events that the member cannot have seen. Not for a brief silence, since moved events lose their order. */
  withdrawFrom(member: NodeId): void {
    for (const attempt of this.to(member)) this.move(attempt);
  }

  /** Events with attempts left do not wait to see whether the member returns. */
  memberDown(member: NodeId): void {
    this.withdrawFrom(member);
    for (const attempt of this.to(member)) {
      if (attempt.call.runs + 1 >= this.countAttempts(attempt)) continue;
      this.revoke(attempt);
      this.fail(attempt, 'memberLost');
    }
  }

  /** Gives an event up wherever it is. */
  giveUp(event: OutgoingEvent, reason: 'timeout' | 'closed'): void {
    const { sent, route } = event;
    const backoff = this.backoffs.get(event);
    if (backoff !== undefined) {
      this.parts.scheduler.cancel(backoff);
      this.backoffs.delete(event);
    } else if (sent === undefined) {
      route.remove(event);
      if (route.waiting === 0) this.blocked.delete(route);
      if (reason === 'timeout' && this.parts.router.candidatesOf(route.query).length === 0)
        return this.lose(event, 'noMember');
    } else if (!this.withdraw(sent, 'unanswered')) {
      if (reason === 'timeout') this.revoke(sent);
      else this.end(sent, 'unanswered');
      event.runs++;
    }
    this.lose(event, reason, sent?.member.id);
  }

  /** Ends, without a report, the waiting events for single members that no longer take them. */
  *takeStranded(isStranded: (destination: Destination) => boolean): Iterable<OutgoingEvent> {
    for (const route of this.blocked) {
      if (route.query.member === undefined || !isStranded(route.destination)) continue;
      while (route.waiting > 0) {
        this.finish(route.peek()!);
        yield this.dequeue(route);
      }
    }
  }

  /** The stream to the member was discarded. */
  abandoned(member: NodeId): void {
    this.registrations.remove(member);
    for (const attempt of this.to(member)) {
      this.end(attempt, 'unanswered');
      if (isWritten(attempt)) this.fail(attempt, 'memberLost');
      else this.reroute(attempt.call);
    }
  }

  /** From now on, an event counts as finished when a member has it, unless its outcome is needed. */
  beginHandover(): void {
    if (this.isClosing) return;
    this.isClosing = true;
    for (const attempt of this.all()) this.release(attempt);
    this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
  }

  /** Gives up the unfinished events. */
  stop(): void {
    for (const { call } of this.all()) this.giveUp(call, 'closed');
    for (const event of this.backoffs.keys()) this.giveUp(event, 'closed');
    for (const route of this.blocked) while (route.waiting > 0) this.lose(this.dequeue(route), 'closed');
  }

  override begin(event: OutgoingEvent, target: Target, now: number): Attempt<OutgoingEvent> {
    const attempt = (event.sent = super.begin(event, target, now));
    event.route.sent(event, target.member.id);
    if (this.isClosing) this.release(attempt);
    return attempt;
  }

  override end(attempt: Attempt<OutgoingEvent>, outcome: Outcome, isRefused = false): void {
    super.end(attempt, outcome);
    attempt.call.sent = undefined;
    attempt.call.route.ended(attempt.call, attempt.member.id, isRefused);
  }

  protected write({ body, route }: OutgoingEvent, to: NodeId, id: number): QueuedMessage | undefined {
    return this.parts.messenger.send(to, Kind.groupEvent, id, body, EVENT_LANE, route.destination.zones !== undefined);
  }

  protected confirm(attempts: readonly Attempt<OutgoingEvent>[]): void {
    // The checks of one round must have left before the next, or they would pile up.
    const idle = attempts.filter(({ member }) => this.parts.messenger.queuedInLane(member.id, EVENT_LANE) === 0);
    for (const attempt of idle) this.tell(attempt, Kind.groupCheck);
  }

  private admit(to: Destination, emitted: GroupEvent, now: number): OutgoingEvent | undefined {
    const route = this.routeOf(to);
    const event = new OutgoingEvent(route, to.pattern, emitted, now);
    this.counters.groupEventsSent++;
    if (!this.budget.admits(route, event.bytes)) return void this.report(event, 'full');
    if (route.bytes === 0) [route.progressAt, route.allowed] = [now, 0];
    this.budget.charge(route, event.bytes);
    this.size++;
    event.owner?.copies.add(event);
    return event;
  }

  private routeOf(destination: Destination): GroupRoute {
    const { routes } = this;
    const route = routes.get(destination.routeKey);
    if (route !== undefined) return route;
    if (routes.size >= MAX_ROUTES) for (const [key, { bytes }] of routes) if (bytes === 0) routes.delete(key);
    return put(routes, destination.routeKey, new GroupRoute(destination, this.parts, this.budget, this.receiver));
  }

  /** `soon`: there is a member, but the event must wait a moment. So must the group's later events, to stay in order. */
  private choose({ route, since, ranAt }: OutgoingEvent, now: number): Target | 'soon' | undefined {
    const { router, join } = this.parts;
    const isJoining = join.isJoining(now);
    // For an old query the router would search all members for missing profiles. Their arrival wakes this sender anyway.
    route.query.startedAt = isJoining ? since : now;
    const excluded = this.registrations.addOverdue(route.fullMembers, now);
    if (excluded?.includes(route.query.member!)) return undefined;
    const other = ranAt && router.choose(route.query, [ranAt, ...(excluded ?? [])], now);
    const choice = typeof other === 'object' ? other : router.choose(route.query, excluded, now);
    if (typeof choice === 'string') return isJoining && choice === 'unknown' ? 'soon' : undefined;
    if (this.registrations.has(choice.member.id)) return choice;
    this.registrations.request(choice, now);
    return 'soon';
  }

  /** Sends waiting events in the order in which they were emitted. Returns false if later ones must wait behind them. */
  private flush(now: number, order?: string): boolean {
    let routes = [...this.blocked].filter(route => order === undefined || route.order === order);
    let isOpen = true;
    while (routes.length > 0) {
      const route = routes.reduce((a, b) => (b.peek()!.sequence < a.peek()!.sequence ? b : a));
      const target = this.choose(route.peek()!, now);
      if (target === 'soon') {
        routes = routes.filter(other => other.order !== route.order);
        isOpen = false;
        continue;
      }
      if (target !== undefined) this.begin(this.dequeue(route), target, now);
      if (target === undefined || route.waiting === 0) routes.splice(routes.indexOf(route), 1);
    }
    return isOpen;
  }

  private review(now: number): void {
    let hasLimits = false;
    for (const route of this.routes.values()) {
      route.review();
      hasLimits ||= route.hasLimits;
      const { timeoutMs = this.parts.settings.requestTimeoutMs } = route.destination;
      const hasExpired = (): boolean => now - Math.max(route.peek()!.since, route.progressAt) >= timeoutMs;
      while (route.open === 0 && route.waiting > 0 && hasExpired())
        this.lose(this.dequeue(route), route.query.member === undefined ? 'noMember' : 'memberLost');
    }
    // A closing node cannot wait until a member is declared down.
    for (const attempt of this.isClosing ? this.all() : []) {
      const isSilent = this.parts.reachability.pathOf(attempt.member.id) !== 'responsive';
      if (isSilent && now - attempt.sentAt >= KEEP_ALIVE_MS) this.move(attempt);
    }
    this.flush(now);
    if (this.blocked.size > 0 || hasLimits || this.isClosing) this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
  }

  private tell({ member, id }: Attempt<OutgoingEvent>, kind: number): void {
    this.parts.messenger.send(member.id, kind, id, NO_BYTES, EVENT_LANE);
  }

  private move(attempt: Attempt<OutgoingEvent>): void {
    if (this.withdraw(attempt, 'unanswered')) this.reroute(attempt.call);
  }

  private reroute(event: OutgoingEvent): void {
    this.counters.groupEventsRerouted++;
    event.since = this.parts.scheduler.now();
    this.enqueue(event);
    this.wake();
  }

  private enqueue(event: OutgoingEvent): void {
    event.route.enqueue(event);
    this.blocked.add(event.route);
    this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
  }

  private dequeue(route: GroupRoute): OutgoingEvent {
    if (route.waiting === 1) this.blocked.delete(route);
    return route.shift();
  }

  private countAttempts({ call, member }: Attempt<OutgoingEvent>): number {
    return countAttempts(this.parts.directory.profileOf(member.id).catalog.handling, call.route.group, call.pattern);
  }

  private release(attempt: Attempt<OutgoingEvent>): void {
    if (!attempt.call.owner?.confirm && this.countAttempts(attempt) === 1) this.tell(attempt, Kind.groupRelease);
  }

  /** The member skips the event unless its handlers have started. */
  private revoke(attempt: Attempt<OutgoingEvent>): void {
    this.end(attempt, 'unanswered');
    this.tell(attempt, Kind.groupWithdraw);
  }

  /** The attempt has ended, and may have run. Later ones have a route of their own, so that they hold up no new event. */
  private fail(attempt: Attempt<OutgoingEvent>, reason: 'failed' | 'memberLost'): void {
    const event = attempt.call;
    event.ranAt = attempt.member.id;
    if (++event.runs >= this.countAttempts(attempt)) return this.lose(event, reason);
    this.counters.groupEventsRetried++;
    this.budget.charge(event.route, -event.bytes);
    if (event.runs === 1) event.route = this.findRetryRoute(event.route.destination);
    event.body = encodeGroupMessage({ ...decodeGroupMessage(event.body)!, attempt: event.runs + 1 });
    this.budget.charge(event.route, event.bytes);
    const timer = new Timer(now => {
      this.backoffs.delete(event);
      event.since = now;
      this.enqueue(event);
      this.wake();
    });
    this.backoffs.set(event, timer);
    this.parts.scheduler.after(timer, Math.min(MAX_BACKOFF_MS, BACKOFF_MS * 2 ** (event.runs - 1)));
  }

  /** During a deployment, the handlers of some members may not be safe to repeat. */
  private findRetryRoute(to: Destination): GroupRoute {
    const accepts: Destination['accepts'] = ({ handling }) => countAttempts(handling, to.group, to.pattern) > 1;
    return this.routeOf({ ...to, routeKey: `retry ${to.routeKey}`, accepts });
  }

  private lose(event: OutgoingEvent, reason: GwyhUndeliveredReason, member?: NodeId): void {
    this.finish(event);
    this.report(event, reason, member);
  }

  private report(event: OutgoingEvent, reason: GwyhUndeliveredReason, member?: NodeId): void {
    const { route, sequence, pattern, body, runs, ranAt, owner } = event;
    member ??= ranAt ?? route.query.member;
    const { payload } = decodeGroupMessage(body)!;
    const loss = { pattern, sequence, payload, group: route.group || undefined, member, reason, mayHaveRun: runs > 0 };
    if (owner === undefined) this.lost.add(loss);
    else owner.settle(loss);
  }

  private finish(event: OutgoingEvent): void {
    event.owner?.copies.delete(event);
    this.size--;
    this.budget.charge(event.route, -event.bytes);
  }
}
