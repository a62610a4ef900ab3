import { type NodeId, type QueuedMessage, Timer, type UnicastEvent } from '../../engine/index.js';
import type { Assignment, Balancer } from '../load-balancing/load-balancer.js';
import type { Outcome } from '../load-balancing/candidate.js';
import type { JoinProgress } from '../directory/join-progress.js';
import { MemoryBudget } from '../messaging/memory-budget.js';
import { KEEP_ALIVE_MS, Kind, NO_BYTES } from '../messaging/messages.js';
import type { Messenger } from '../messaging/messenger.js';
import type { Reachability } from '../load-balancing/reachability.js';
import type { Router, Target } from '../load-balancing/router.js';
import type { Scheduler } from '../messaging/scheduler.js';
import { encodeGroupMessage, EVENT_LANE } from '../messaging/group-messages.js';
import { GroupRoute, type OutgoingEvent } from './group-route.js';
import type { Destination } from './known-groups.js';
import type { LossReason, LostEvents } from './lost-events.js';
import { Registrations } from './registrations.js';

/** Estimated memory of an unfinished event besides its body. */
const EVENT_OVERHEAD_BYTES = 512;

/** Interval at which routes are reviewed while they have events, ms. */
const REVIEW_MS = 50;

/** While half of the memory is in use, a route that holds more than this part of it slows its emitter. */
const SLOWING_SHARE = 1 / 32;

export interface SenderParts {
  readonly messenger: Messenger;
  readonly scheduler: Scheduler;
  readonly router: Router;
  readonly reachability: Reachability;
  readonly join: JoinProgress;
}

/** An event that was handed to one member's stream. */
interface Delivery {
  readonly event: OutgoingEvent;
  readonly id: number;
  readonly member: NodeId;
  readonly sentAt: number;
  /** Undefined if the event entered the stream at once. */
  readonly queued: QueuedMessage | undefined;
  readonly balancer: Balancer | undefined;
  readonly assignment: Assignment | undefined;
}

/**
 * Sends each event to one member of a group, and follows it until its handlers have ended. An event goes to a second
 * member only if the first cannot have run it.
 */
export class GroupSender {
  readonly counters = { groupEventsSent: 0, groupEventsRerouted: 0 };
  /** Number of unfinished events. */
  size = 0;
  private readonly routes = new Map<string, GroupRoute>();
  /** The routes that have waiting events. */
  private readonly blocked = new Set<GroupRoute>();
  private readonly deliveries = new Map<number, Delivery>();
  private readonly budget: MemoryBudget;
  private readonly registrations: Registrations;
  private lastId = 0;
  private isClosing = false;
  private readonly reviewTimer = new Timer(now => this.review(now));
  private readonly flushTimer = new Timer(now => void this.flush(now));
  private readonly checkTimer = new Timer(now => this.check(now));

  /** @param timeoutMs how long events wait for a member, and an emitter for a group that finishes nothing. */
  constructor(
    private readonly parts: SenderParts,
    private readonly lost: LostEvents,
    private readonly timeoutMs: number,
  ) {
    this.budget = new MemoryBudget(parts.messenger.maxBytes);
    this.registrations = new Registrations(parts.messenger);
  }

  /** Copies the payload. Returns a promise if the emitter should wait before its next event. */
  send(destination: Destination, sequence: number, payload: Uint8Array, now: number): Promise<void> | undefined {
    const { group, pattern } = destination;
    const route = this.routeOf(destination, now);
    const body = encodeGroupMessage({ sequence, group, pattern, payload });
    const event: OutgoingEvent = { route, sequence, pattern, body, since: now };
    this.counters.groupEventsSent++;
    if (!this.budget.admits(route, bytesOf(event))) return void this.lost.add(group, pattern, 'full');
    this.budget.charge(route, bytesOf(event));
    this.size++;
    // Older events of other patterns go first.
    const isNext = route.waiting === 0 && (this.blocked.size === 0 || this.flush(now, group));
    const choice = isNext ? this.choose(event, now) : undefined;
    const target = choice === 'registering' ? undefined : choice;
    if (target === undefined) this.enqueue(event);
    else this.transmit(event, target, now);
    return this.mustSlow(route, target?.member.id, now) ? route.slow() : undefined;
  }

  receive({ from, kind, id }: UnicastEvent): void {
    if (kind === Kind.groupRegistered) {
      this.registrations.confirm(from);
      return this.wake();
    }
    const delivery = this.deliveries.get(id);
    if (delivery?.member !== from) return;
    const { event } = delivery;
    const { route } = event;
    const now = this.parts.scheduler.now();
    this.end(delivery, kind === Kind.groupDone ? 'replied' : 'failed', now, kind === Kind.groupRefused);
    if (kind === Kind.groupRefused) return this.reroute(event, now);
    if (kind !== Kind.groupDone) return this.lose(event, kind === Kind.groupDropped ? 'dropped' : 'memberLost');
    this.finish(event);
    route.progressAt = now;
    if (route.waiting > 0) this.wake();
    else if (route.isSlowing && !this.mustSlow(route, from, now)) route.release();
  }

  /** Must be called when a member may have become available. */
  wake(): void {
    if (this.blocked.size > 0) this.parts.scheduler.after(this.flushTimer, 0);
  }

  /** Moves the events that the member cannot have seen. Not for a brief silence, since moved events lose their order. */
  withdrawFrom(member: NodeId): void {
    const now = this.parts.scheduler.now();
    for (const delivery of this.deliveries.values()) if (delivery.member === member) this.withdraw(delivery, now);
  }

  /** The stream to the member was discarded. */
  abandoned(member: NodeId): void {
    this.registrations.remove(member);
    const now = this.parts.scheduler.now();
    for (const delivery of this.deliveries.values()) {
      if (delivery.member !== member) continue;
      this.end(delivery, 'unanswered', now);
      if (isWritten(delivery)) this.lose(delivery.event, 'memberLost');
      else this.reroute(delivery.event, now);
    }
  }

  /** From now on, an event counts as finished when a member has it. */
  beginHandover(): void {
    this.isClosing = true;
    for (const delivery of this.deliveries.values()) this.tell(delivery, Kind.groupRelease);
  }

  /** Gives up the unfinished events. */
  stop(): void {
    for (const { event } of this.deliveries.values()) this.lose(event, 'closed');
    this.deliveries.clear();
    for (const route of this.routes.values()) {
      while (route.waiting > 0) this.lose(this.dequeue(route), 'closed');
      route.release();
    }
  }

  private routeOf(destination: Destination, now: number): GroupRoute {
    let route = this.routes.get(destination.key);
    if (route === undefined) {
      this.routes.set(destination.key, (route = new GroupRoute(destination, now)));
      this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
    }
    return route;
  }

  private choose(
    { route, since }: Pick<OutgoingEvent, 'route' | 'since'>,
    now: number,
  ): Target | 'registering' | undefined {
    const { router, join } = this.parts;
    // For an old query the router would search all members for missing profiles. Their arrival wakes this sender anyway.
    route.query.startedAt = join.isJoining(now) ? since : now;
    const choice = router.choose(route.query, this.registrations.addOverdue(route.fullMembers, now), now);
    if (typeof choice === 'string') return undefined;
    if (this.registrations.has(choice.member.id)) return choice;
    this.registrations.request(choice, now);
    return 'registering';
  }

  private transmit(event: OutgoingEvent, target: Target, now: number): void {
    const { messenger, scheduler } = this.parts;
    const member = target.member.id;
    const id = ++this.lastId;
    const queued = messenger.sendGroupEvent(member, id, event.body, EVENT_LANE);
    const assignment = target.balancer?.assign(target.candidate, now);
    const delivery = { event, id, member, sentAt: now, queued, balancer: target.balancer, assignment };
    this.deliveries.set(id, delivery);
    event.route.sent(event, member);
    scheduler.after(this.checkTimer, KEEP_ALIVE_MS);
    if (this.isClosing) this.tell(delivery, Kind.groupRelease);
  }

  /** Sends waiting events in the order in which they were emitted. Returns false if later ones must wait behind them. */
  private flush(now: number, group?: string): boolean {
    let routes = [...this.blocked].filter(route => group === undefined || route.group === group);
    let isOpen = true;
    while (routes.length > 0) {
      const route = routes.reduce((a, b) => (b.peek()!.sequence < a.peek()!.sequence ? b : a));
      const target = this.choose(route.peek()!, now);
      if (target === 'registering') {
        routes = routes.filter(other => other.group !== route.group);
        isOpen = false;
        continue;
      }
      if (target !== undefined) this.transmit(this.dequeue(route), target, now);
      if (target === undefined || route.waiting === 0) routes.splice(routes.indexOf(route), 1);
    }
    return isOpen;
  }

  /** @param member the one that the next event would probably go to. */
  private mustSlow(route: GroupRoute, member: NodeId | undefined, now: number): boolean {
    // A stuck group must not stop the emitter's other events.
    if (now - route.progressAt >= this.timeoutMs) return false;
    const { maxBytes } = this.parts.messenger;
    const isMemoryShort = route.bytes > SLOWING_SHARE * maxBytes && !this.budget.admits(route, maxBytes / 2);
    if (member !== undefined) return !route.hasRoomAt(member, isMemoryShort);
    // Events wait without limit only for a group that has no member.
    return isMemoryShort || (route.isBacklogged && (route.open > 0 || this.registrations.isPending));
  }

  private review(now: number): void {
    for (const [key, route] of this.routes) {
      route.review();
      const hasExpired = (): boolean => now - Math.max(route.peek()!.since, route.progressAt) >= this.timeoutMs;
      while (route.open === 0 && route.waiting > 0 && hasExpired()) this.lose(this.dequeue(route), 'noMember');
      if (route.open + route.waiting > 0) continue;
      route.release();
      this.routes.delete(key);
    }
    if (this.isClosing) this.withdrawFromSilent(now);
    this.flush(now);
    for (const route of this.routes.values()) {
      if (!route.isSlowing) continue;
      const target = route.waiting > 0 ? undefined : this.choose({ route, since: now }, now);
      if (target !== 'registering' && !this.mustSlow(route, target?.member.id, now)) route.release();
    }
    if (this.routes.size > 0) this.parts.scheduler.after(this.reviewTimer, REVIEW_MS);
  }

  /** A closing node cannot wait until a member is declared down. */
  private withdrawFromSilent(now: number): void {
    for (const delivery of this.deliveries.values()) {
      const isSilent = this.parts.reachability.pathOf(delivery.member) !== 'responsive';
      if (isSilent && now - delivery.sentAt >= KEEP_ALIVE_MS) this.withdraw(delivery, now);
    }
  }

  /** Finds events whose answer was lost with the member's stream, and members that have ended unnoticed. */
  private check(now: number): void {
    const { messenger, reachability, scheduler } = this.parts;
    // The checks of one round must have left before the next, or they would pile up.
    const isIdle = new Map<NodeId, boolean>();
    for (const delivery of this.deliveries.values()) {
      const { member, sentAt } = delivery;
      if (now - sentAt < KEEP_ALIVE_MS) break;
      if (!isIdle.has(member)) {
        isIdle.set(
          member,
          reachability.pathOf(member) === 'responsive' && messenger.queuedInLane(member, EVENT_LANE) === 0,
        );
      }
      if (isIdle.get(member)) this.tell(delivery, Kind.groupCheck);
    }
    if (this.deliveries.size > 0) scheduler.after(this.checkTimer, KEEP_ALIVE_MS);
  }

  private tell({ member, id }: Delivery, kind: number): void {
    this.parts.messenger.send(member, kind, id, NO_BYTES, EVENT_LANE);
  }

  private withdraw(delivery: Delivery, now: number): void {
    const { member, queued, event } = delivery;
    if (queued === undefined || !this.parts.messenger.withdraw(member, queued)) return;
    this.end(delivery, 'unanswered', now);
    this.reroute(event, now);
  }

  private end(delivery: Delivery, outcome: Outcome, now: number, isRefused = false): void {
    const { event, id, member, balancer, assignment } = delivery;
    this.deliveries.delete(id);
    event.route.ended(event, member, isRefused);
    balancer?.record(assignment!, outcome, now);
  }

  private reroute(event: OutgoingEvent, now: number): void {
    this.counters.groupEventsRerouted++;
    event.since = now;
    this.enqueue(event);
    this.wake();
  }

  private enqueue(event: OutgoingEvent): void {
    event.route.enqueue(event);
    this.blocked.add(event.route);
  }

  private dequeue(route: GroupRoute): OutgoingEvent {
    if (route.waiting === 1) this.blocked.delete(route);
    return route.shift();
  }

  private lose(event: OutgoingEvent, reason: LossReason): void {
    this.finish(event);
    this.lost.add(event.route.group, event.pattern, reason);
  }

  private finish(event: OutgoingEvent): void {
    this.size--;
    this.budget.charge(event.route, -bytesOf(event));
  }
}

function bytesOf({ body }: OutgoingEvent): number {
  return body.length + EVENT_OVERHEAD_BYTES;
}

/** Whether the member can have received the whole event. */
function isWritten({ queued }: Delivery): boolean {
  return queued === undefined || queued.state === 'written';
}
