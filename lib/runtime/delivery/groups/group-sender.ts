import { type NodeId, type QueuedMessage, Timer, type UnicastEvent } from '../../../engine/index.js';
import { type Backoff, backoffOf, countAttempts, type Handling } from '../../directory/handling.js';
import { type Attempt, Attempts, isWritten } from '../../load-balancing/attempts.js';
import type { Outcome } from '../../load-balancing/candidate.js';
import type { MessagingParts } from '../../load-balancing/messaging-parts.js';
import type { Target } from '../../load-balancing/router.js';
import {
  decodeFailure,
  decodeNumber,
  encodeGroupMessage,
  EVENT_LANE,
  type GroupMessage,
  type HandlerFailure,
} from '../../messaging/group-messages.js';
import { MemoryBudget } from '../../messaging/memory-budget.js';
import { KEEP_ALIVE_MS, Kind, NO_BYTES } from '../../messaging/messages.js';
import type { Topic } from '../log/topic.js';
import { afterBoth, type Pacer } from '../pacing/pacer.js';
import type { GwyhUndeliveredReason } from './delivery-error.js';
import { Dispatcher, type DispatcherHost, REVIEW_MS } from './dispatcher.js';
import type { Adopter, GroupReceiver } from './group-receiver.js';
import { type HandOver, type HandOverHost, HandOvers } from './hand-over.js';
import { KeyOrder } from './key-order.js';
import type { Destination } from './known-groups.js';
import type { LostEvents } from './lost-events.js';
import { EVENT_OVERHEAD_BYTES, type GroupEvent, OutgoingEvent, type Route } from './outgoing-event.js';
import { Pauses } from './pauses.js';
import { Rebalancer } from './rebalancer.js';
import { Registrations } from './registrations.js';
import { RouteTable } from './route-table.js';

/** An event may have ended a process before its start was reported, so it is sent again at no cost only this often. */
const MAX_FREE_RETURNS = 5;

/** An event with a key can go to only one member, and pauses like this while that one is full. */
const FULL_BACKOFF: Backoff = { initialMs: 100, maxMs: 2_000 };

/** What a member says of an attempt or a hand-over. */
export const ANSWER_KINDS = [
  Kind.groupDone,
  Kind.groupRefused,
  Kind.groupDropped,
  Kind.groupUnknown,
  Kind.groupWaiting,
  Kind.groupStarted,
  Kind.groupAdopted,
  Kind.groupDeclined,
];

/** The events of one route that this node answers for, and that are not running. */
export interface GroupBacklog {
  readonly group: string;
  readonly pattern: string;
  readonly service: string | undefined;
  /** Those that wait for their first attempt or their next, except in a pause. */
  waiting: number;
  /** Since this node got the oldest of them. */
  oldestMs: number;
  /** Those that pause before another attempt. */
  retrying: number;
}

/**
 * Owns events: sends each to one member of its group, and follows it until it has run, is given up, or has a new owner.
 * An event goes to a second member only if the first cannot have run it, or its handlers allow further attempts.
 * `EventState` lists the steps.
 */
export class GroupSender extends Attempts<OutgoingEvent> implements Adopter, DispatcherHost, HandOverHost {
  readonly counters = { groupEventsSent: 0, groupEventsRerouted: 0, groupEventsRetried: 0 };
  readonly registrations: Registrations;
  readonly budget: MemoryBudget;
  readonly pauses: Pauses;
  /** Number of unfinished events. */
  size = 0;
  isClosing = false;
  private readonly routes: RouteTable;
  private readonly keys = new KeyOrder();
  private readonly dispatcher: Dispatcher;
  private readonly rebalancer: Rebalancer;
  private readonly handOvers: HandOvers;
  /** The attempts that were written off with their member. A success of one of them still ends its event. */
  private readonly writtenOff = new Map<number, Attempt<OutgoingEvent>>();
  private readonly writtenOffIds = new Map<OutgoingEvent, number[]>();
  /** The attempts whose members were asked to become their owners, or have no further say. */
  private readonly released = new WeakSet<Attempt<OutgoingEvent>>();
  /** The event that is being adopted. This node has it already. */
  private adopted: OutgoingEvent | undefined;
  private readonly closingTimer = new Timer(now => this.reviewClosing(now));

  constructor(
    parts: MessagingParts,
    private readonly pacer: Pacer,
    private readonly lost: LostEvents,
    receiver: GroupReceiver,
  ) {
    super(parts);
    this.budget = new MemoryBudget(parts.messenger.maxBytes);
    this.registrations = new Registrations(parts);
    this.routes = new RouteTable(parts, this.budget, receiver);
    this.dispatcher = new Dispatcher(parts, this);
    this.rebalancer = new Rebalancer(parts, this.registrations);
    this.handOvers = new HandOvers(parts, this);
    this.pauses = new Pauses(parts, event => this.requeue(event));
    receiver.adopter = this;
    parts.messenger.on([Kind.groupLeaving], ({ from }) => {
      parts.reachability.markDraining(from);
      parts.router.invalidate();
      parts.messenger.send(from, Kind.groupLeavingAck, 0, NO_BYTES, EVENT_LANE);
      this.rebalancer.membersChanged();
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
      if (this.keys.add(event)) route.member = this.dispatcher.add(event, now);
      wait = afterBoth(wait, topic && this.pacer.check(topic, [route], 0, now));
    }
    return wait;
  }

  /**
   * The same for an earlier event, which takes its place among the queued ones.
   * @param isOvertaken whether the group may already have later events of the pattern.
   */
  sendLate(destination: Destination, emitted: GroupEvent, isOvertaken: boolean, now: number): void {
    const event = this.admit(destination, emitted, now);
    if (event === undefined) return;
    if (isOvertaken) this.counters.groupEventsRerouted++;
    if (this.keys.add(event)) this.dispatcher.requeue(event);
  }

  /** Takes the `ANSWER_KINDS`. */
  receive(message: UnicastEvent): void {
    const { from, kind, id, body, length } = message;
    const isSuccess = kind === Kind.groupDone && length === 0;
    const attempt = this.get(id);
    if (attempt?.member.id !== from) {
      const late = this.writtenOff.get(id);
      if (late === undefined) this.handOvers.receive(message);
      else if (isSuccess && late.member.id === from) this.succeedLate(late.call);
      return;
    }
    const event = attempt.call;
    const now = this.parts.scheduler.now();
    switch (kind) {
      case Kind.groupDone:
        return this.receiveDone(attempt, isSuccess, body, now);
      case Kind.groupWaiting:
        return event.state === 'sent' ? this.rebalancer.markWaiting(event, decodeNumber(body) ?? 0, now) : undefined;
      case Kind.groupStarted:
        event.preferred = undefined;
        return this.rebalancer.markSent(event);
      case Kind.groupRefused:
        return this.receiveRefused(attempt);
      case Kind.groupDropped:
        this.end(attempt, 'failed');
        return this.lose(event, 'dropped', from);
      case Kind.groupAdopted:
        // The member took this node for gone. A caller cannot learn the outcome from it.
        this.end(attempt, 'withdrawn');
        if (!event.owner?.confirm) return this.succeed(event);
        event.mayHaveRun = true;
        return this.lose(event, 'memberLost', from);
      case Kind.groupUnknown:
        this.end(attempt, 'failed');
        return this.fail(attempt, 'memberLost');
    }
  }

  /** Events need not wait for the registration at a member that is trusted with a request. */
  precede(to: NodeId): void {
    if (this.dispatcher.isEmpty || this.registrations.has(to)) return;
    this.registrations.confirm(to);
    this.dispatcher.flushAll(this.parts.scheduler.now());
  }

  /** Must be called when a member may have become available. */
  wake(): void {
    this.dispatcher.wake();
    this.rebalancer.membersChanged();
  }

  /** Moves the events that the member cannot have seen. Not for a brief silence, since moved events lose their order. */
  withdrawFrom(member: NodeId): void {
    for (const handOver of this.handOvers.all()) if (handOver.member === member) this.handOvers.withdraw(handOver);
    for (const attempt of this.to(member)) this.move(attempt);
  }

  /** Events with attempts left do not wait to see whether the member returns. */
  memberDown(member: NodeId): void {
    this.withdrawFrom(member);
    for (const handOver of this.handOvers.all()) {
      const mayRepeat = handOver.events.every(event => this.countAttempts(event, member) > 1);
      if (handOver.member === member && mayRepeat) this.takeBack(handOver);
    }
    for (const [attempt, isFree] of this.assess(member)) {
      const event = attempt.call;
      const hasNext = isFree || event.runs + 1 < this.countAttempts(event, member);
      if (!hasNext || this.handOvers.of(event) !== undefined) continue;
      this.revoke(attempt);
      this.writtenOff.set(attempt.id, attempt);
      this.writtenOffIds.set(event, [...(this.writtenOffIds.get(event) ?? []), attempt.id]);
      if (isFree) this.resend(event);
      else this.fail(attempt, 'memberLost');
    }
  }

  /** The stream to the member was discarded. */
  abandoned(member: NodeId): void {
    this.registrations.remove(member);
    for (const handOver of this.handOvers.all()) {
      if (handOver.member !== member) continue;
      if (isWritten(handOver)) this.loseHandOver(handOver, 'memberLost');
      else {
        this.handOvers.end(handOver);
        this.declined(handOver);
      }
    }
    for (const [attempt, isFree] of this.assess(member)) {
      this.end(attempt, 'unanswered');
      if (!isWritten(attempt)) this.reroute(attempt.call);
      else if (isFree) this.resend(attempt.call);
      else this.fail(attempt, 'memberLost');
    }
    this.rebalancer.abandoned(member, this.routes.all());
  }

  /** Gives an event up wherever it is. */
  giveUp(event: OutgoingEvent, reason: 'timeout' | 'closed'): void {
    const { attempt, route, state } = event;
    if (attempt === undefined) this.detach(event);
    else if (!this.withdraw(attempt, 'unanswered')) {
      if (reason === 'timeout') this.revoke(attempt);
      else this.end(attempt, 'unanswered');
      event.runs++;
      event.mayHaveRun = true;
    }
    const isVacant =
      state === 'queued' && reason === 'timeout' && this.parts.router.candidatesOf(route.query).length === 0;
    this.lose(event, isVacant ? 'noMember' : reason, attempt?.member.id);
  }

  /** Ends, without a report, the queued events for single members that no longer take them. */
  *takeStranded(isStranded: (destination: Destination) => boolean): Iterable<OutgoingEvent> {
    for (const route of this.dispatcher.routes()) {
      if (route.query.member === undefined || !isStranded(route.destination)) continue;
      for (let event = route.peek(); event !== undefined; event = route.peek()) {
        this.detach(event);
        this.finish(event);
        yield event;
      }
    }
  }

  /** Walks the unfinished events, so do not call it for each event. */
  backlogs(now: number): GroupBacklog[] {
    const backlogs = new Map<Route, GroupBacklog>();
    const queued = [...this.dispatcher.routes()].flatMap(route => route.list());
    const held = [...this.all()].map(({ call }) => call).filter(({ state }) => state !== 'sent');
    for (const { route, state, admittedAt } of [...queued, ...held, ...this.keys.blocked(), ...this.pauses.all()]) {
      const { group, pattern, application: service } = route.destination;
      const backlog = backlogs.get(route) ?? { group, pattern, service, waiting: 0, oldestMs: 0, retrying: 0 };
      backlogs.set(route, backlog);
      if (state === 'paused') backlog.retrying++;
      else {
        backlog.waiting++;
        backlog.oldestMs = Math.max(backlog.oldestMs, now - admittedAt);
      }
    }
    return [...backlogs.values()];
  }

  // Closing

  /** From now on, members are asked to become the owners of this node's events, unless a caller awaits the outcome. */
  beginHandover(): void {
    if (this.isClosing) return;
    this.isClosing = true;
    this.reviewClosing(this.parts.scheduler.now());
  }

  /** Gives up the unfinished events. */
  stop(): void {
    for (const handOver of this.handOvers.all()) {
      if (!this.handOvers.withdraw(handOver)) this.loseHandOver(handOver, 'closed');
    }
    // Each event of a key lets the next one into the queue.
    for (const { call } of this.all()) this.giveUp(call, 'closed');
    for (const event of this.pauses.all()) this.giveUp(event, 'closed');
    for (const route of this.dispatcher.routes()) while (route.queued > 0) this.giveUp(route.peek()!, 'closed');
  }

  handedOver({ events }: HandOver): void {
    // The followers go first, or each would be let into the queue.
    for (const event of events.toReversed()) {
      if (event.attempt !== undefined) this.end(event.attempt, 'withdrawn');
      this.succeed(event);
    }
  }

  declined({ events: [first] }: HandOver): void {
    if (first.state === 'offered') this.pauses.add(first, first.since);
    else if (first.attempt !== undefined) this.released.delete(first.attempt);
  }

  // Adopter

  adoptHeld(message: GroupMessage): number {
    const { router, messenger, scheduler } = this.parts;
    const now = scheduler.now();
    const event = this.createAdopted(message, now);
    const target = router.targetOf(event.route.query, messenger.self.id) ?? { member: messenger.self };
    // Only a repeated event can find another of its key here, and it cannot be held back any more.
    this.keys.addIfFirst(event);
    this.adopted = event;
    const { id } = this.begin(event, target, now);
    this.adopted = undefined;
    return id;
  }

  hasRoomFor(messages: readonly GroupMessage[]): boolean {
    const bytes = messages.reduce((sum, { payload }) => sum + payload.length + EVENT_OVERHEAD_BYTES, 0);
    return messages.length === 0 || this.budget.admits(this.routes.forAdopted(messages[0]!), bytes);
  }

  adoptOffered(message: GroupMessage): void {
    const now = this.parts.scheduler.now();
    const { pauseMs = 0, mayHaveRun = false, error, ...header } = message.header!;
    const event = this.createAdopted({ ...message, header }, now);
    event.mayHaveRun ||= mayHaveRun;
    event.error = error;
    if (event.mayHaveRun) this.moveToRetries(event);
    if (!this.keys.add(event)) return;
    if (pauseMs > 0) this.pauses.add(event, now + pauseMs);
    else this.dispatcher.requeue(event);
  }

  // DispatcherHost

  dispatch(event: OutgoingEvent, target: Target, now: number): void {
    if (!this.isClosing) return void this.begin(event, target, now);
    // If the event ran first, the hand-over of its followers would come too late.
    if (this.keys.hasFollowers(event) && this.offer(event, now, () => undefined)) return;
    this.release(this.begin(event, target, now), now);
  }

  expire(event: OutgoingEvent): void {
    this.lose(event, event.route.query.member === undefined ? 'noMember' : 'memberLost');
  }

  // Attempts

  override begin(event: OutgoingEvent, target: Target, now: number): Attempt<OutgoingEvent> {
    const attempt = super.begin(event, target, now);
    event.state = 'sent';
    event.attempt = attempt;
    event.preferred = undefined;
    event.route.sent(event, target.member.id);
    return attempt;
  }

  override end(attempt: Attempt<OutgoingEvent>, outcome: Outcome, isFull = false): void {
    const event = attempt.call;
    super.end(attempt, outcome);
    this.rebalancer.markSent(event);
    event.attempt = undefined;
    event.route.ended(event, attempt.member.id, isFull);
    // A member declines to adopt an event that it has ended.
    const handOver = this.handOvers.of(event);
    if (handOver !== undefined) this.handOvers.end(handOver);
  }

  protected write(event: OutgoingEvent, to: NodeId, id: number): QueuedMessage | undefined {
    if (event === this.adopted) return undefined;
    const hasHeader = event.header !== undefined && this.handlingOf(to).adopts === true;
    const kind = hasHeader ? Kind.groupEventWithHeader : Kind.groupEvent;
    const isRestricted = event.route.destination.zones !== undefined;
    return this.parts.messenger.send(to, kind, id, hasHeader ? event.body : event.plainBody, EVENT_LANE, isRestricted);
  }

  protected confirm(attempts: readonly Attempt<OutgoingEvent>[]): void {
    // The checks of one round must have left before the next, or they would pile up.
    const idle = attempts.filter(({ member }) => this.parts.messenger.queuedInLane(member.id, EVENT_LANE) === 0);
    for (const attempt of idle) this.tell(attempt, Kind.groupCheck);
  }

  private admit(
    to: Destination,
    { sequence, payload, owner, key }: GroupEvent,
    now: number,
  ): OutgoingEvent | undefined {
    const { group, pattern, zones, application: service } = to;
    const route = this.routes.of(to);
    const header = (zones ?? service ?? key) === undefined ? undefined : { zones, service, key };
    const event = new OutgoingEvent(route, { sequence, group, attempt: 1, pattern, payload, header }, owner, now);
    this.counters.groupEventsSent++;
    if (!this.budget.admits(route, event.bytes)) return void this.report(event, 'full');
    this.charge(event, now);
    owner?.copies.add(event);
    return event;
  }

  private createAdopted(message: GroupMessage, now: number): OutgoingEvent {
    const event = new OutgoingEvent(this.routes.forAdopted(message), message, undefined, now);
    this.charge(event, now);
    return event;
  }

  private charge({ route, bytes }: OutgoingEvent, now: number): void {
    if (route.bytes === 0) {
      route.progressAt = now;
      route.allowed = 0;
    }
    this.budget.charge(route, bytes);
    this.size++;
  }

  private receiveDone(
    attempt: Attempt<OutgoingEvent>,
    isSuccess: boolean,
    body: Uint8Array | undefined,
    now: number,
  ): void {
    const { route } = attempt.call;
    this.end(attempt, isSuccess ? 'replied' : 'failed');
    if (isSuccess) this.succeed(attempt.call);
    else this.fail(attempt, 'failed', decodeFailure(body));
    route.progressAt = now;
    route.member = attempt.member.id;
    if (route.queued > 0) this.dispatcher.wake(route);
    this.pacer.update(route, now);
  }

  /** The member has not run the event: it is full or drains, or it returns a recalled one. */
  private receiveRefused(attempt: Attempt<OutgoingEvent>): void {
    const event = attempt.call;
    if (event.state === 'recalled') {
      this.end(attempt, 'withdrawn');
      return this.reroute(event);
    }
    this.end(attempt, 'failed', true);
    this.dispatcher.limit(event.route);
    if (event.key === undefined || this.parts.reachability.isDraining(attempt.member.id)) return this.reroute(event);
    event.refusals++;
    this.pauses.backOff(event, FULL_BACKOFF, event.refusals);
  }

  /**
   * The attempts at a lost member, and whether each can be repeated at no cost. A member starts the events of a route in
   * order, and reports each start. So of those that it held, only the oldest can have ended its process unreported.
   */
  private assess(member: NodeId): [attempt: Attempt<OutgoingEvent>, isFree: boolean][] {
    const withBacklog = new Set<Route>();
    return [...this.to(member)].map(attempt => {
      const event = attempt.call;
      const isBehind = withBacklog.has(event.route);
      if (event.state !== 'sent') withBacklog.add(event.route);
      // A member that is only cut off runs its backlog, so the handlers must be safe to repeat all the same.
      return [attempt, isBehind && event.returns < MAX_FREE_RETURNS && this.countAttempts(event, member) > 1];
    });
  }

  private reviewClosing(now: number): void {
    const { reachability, scheduler } = this.parts;
    // A closing node cannot wait until a member is declared down.
    const isStuck = (member: NodeId, sentAt: number): boolean =>
      reachability.pathOf(member) !== 'responsive' && now - sentAt >= KEEP_ALIVE_MS;
    for (const each of this.handOvers.all()) if (isStuck(each.member, each.sentAt)) this.handOvers.withdraw(each);
    for (const attempt of this.all()) {
      if (!isStuck(attempt.member.id, attempt.sentAt) || !this.move(attempt)) this.release(attempt, now);
    }
    for (const event of this.pauses.all()) this.offer(event, now, () => this.pauses.remove(event));
    for (const route of this.dispatcher.routes()) {
      // The members are full, but can keep more events as their owners.
      const events = route.hasLimits ? route.list().sort((a, b) => a.sequence - b.sequence) : [];
      for (const event of events) this.offer(event, now, () => this.dispatcher.remove(event));
    }
    scheduler.after(this.closingTimer, REVIEW_MS);
  }

  /** Leaves an event to the member that has it, if that is possible. */
  private release(attempt: Attempt<OutgoingEvent>, now: number): void {
    const { call: event, member } = attempt;
    if (this.released.has(attempt) || event.owner?.confirm) return;
    const isOwn = member.id === this.parts.messenger.self.id;
    const isPinned = event.route.query.member !== undefined;
    if (isOwn && !isPinned && event.state !== 'sent') {
      if (event.state === 'waiting') this.rebalancer.recall(event, undefined, now);
    } else if (!isOwn && !isPinned && this.handlingOf(member.id).adopts) {
      if (this.offer(event, now, () => undefined)) this.released.add(attempt);
    } else if (this.countAttempts(event, member.id) === 1 && !this.keys.hasFollowers(event)) {
      // Such a member runs the event, but would make no further attempt.
      this.released.add(attempt);
      this.tell(attempt, Kind.groupRelease);
    }
  }

  /** Begins the hand-over of an event and its followers, if a member can adopt them. Returns whether it did. */
  private offer(event: OutgoingEvent, now: number, detach: () => void): boolean {
    const member = event.route.query.member === undefined ? this.handOvers.findAdopter(event, now) : undefined;
    if (member === undefined) return false;
    const events = [event, ...this.keys.followersOf(event)] as const;
    if (events.some(({ owner }) => owner?.confirm)) return false;
    detach();
    if (event.attempt === undefined) event.state = 'offered';
    this.handOvers.begin(events, member, now);
    return true;
  }

  /** The member may have adopted the events, which are safe to repeat. */
  private takeBack(handOver: HandOver): void {
    this.handOvers.end(handOver);
    for (const event of handOver.events) event.mayHaveRun = true;
    this.declined(handOver);
  }

  private loseHandOver(handOver: HandOver, reason: 'memberLost' | 'closed'): void {
    this.handOvers.end(handOver);
    for (const event of handOver.events) event.mayHaveRun = true;
    for (const event of handOver.events) {
      if (event.attempt !== undefined) this.end(event.attempt, 'unanswered');
      else this.detach(event);
      this.lose(event, reason, handOver.member);
    }
  }

  private tell({ member, id }: Attempt<OutgoingEvent>, kind: number): void {
    this.parts.messenger.send(member.id, kind, id, NO_BYTES, EVENT_LANE);
  }

  /** Returns whether the member cannot have seen the event. */
  private move(attempt: Attempt<OutgoingEvent>): boolean {
    const isWithdrawn = this.withdraw(attempt, 'unanswered');
    if (isWithdrawn) this.reroute(attempt.call);
    return isWithdrawn;
  }

  /** The member skips the event unless its handlers have started. */
  private revoke(attempt: Attempt<OutgoingEvent>): void {
    this.end(attempt, 'unanswered');
    this.tell(attempt, Kind.groupWithdraw);
  }

  /** Takes an event that no member has from where it waits. */
  private detach(event: OutgoingEvent): void {
    if (event.state === 'queued') this.dispatcher.remove(event);
    else if (event.state === 'paused') this.pauses.remove(event);
  }

  private reroute(event: OutgoingEvent): void {
    this.counters.groupEventsRerouted++;
    this.requeue(event);
  }

  private requeue(event: OutgoingEvent): void {
    event.since = this.parts.scheduler.now();
    this.dispatcher.requeue(event);
  }

  /** The event had not started when its member was last heard. */
  private resend(event: OutgoingEvent): void {
    event.returns++;
    event.mayHaveRun = true;
    this.moveToRetries(event);
    this.reroute(event);
  }

  private handlingOf(member: NodeId): Handling {
    return this.parts.directory.profileOf(member).catalog.handling;
  }

  private countAttempts({ route, pattern }: OutgoingEvent, member: NodeId): number {
    return countAttempts(this.handlingOf(member), route.group, pattern);
  }

  /** The attempt has ended, and may have run. */
  private fail(
    { call: event, member }: Attempt<OutgoingEvent>,
    reason: 'failed' | 'memberLost',
    failure?: HandlerFailure,
  ): void {
    event.ranAt = member.id;
    event.mayHaveRun = true;
    event.runs++;
    if (failure !== undefined) event.error = { name: failure.name, message: failure.message };
    if (failure?.isFinal || event.runs >= this.countAttempts(event, member.id)) return this.lose(event, reason);
    this.counters.groupEventsRetried++;
    this.moveToRetries(event);
    this.pauses.backOff(event, backoffOf(this.handlingOf(member.id), event.route.group, event.pattern), event.runs);
  }

  private moveToRetries(event: OutgoingEvent): void {
    this.budget.charge(event.route, -event.bytes);
    event.route = this.routes.forRetries(event.route);
    event.body = encodeGroupMessage(event.message);
    this.budget.charge(event.route, event.bytes);
  }

  /** An attempt that was written off has succeeded, so the next one is not needed. */
  private succeedLate(event: OutgoingEvent): void {
    const { attempt } = event;
    // A member may have adopted the event by now.
    if (this.handOvers.of(event) !== undefined) return;
    if (attempt === undefined) this.detach(event);
    else if (!this.withdraw(attempt)) this.revoke(attempt);
    this.succeed(event);
  }

  private succeed(event: OutgoingEvent): void {
    this.finish(event);
    event.owner?.settle();
  }

  private lose(event: OutgoingEvent, reason: GwyhUndeliveredReason, member?: NodeId): void {
    // The followers of an event that has found no member have waited for one as well.
    this.finish(event, reason === 'noMember');
    this.report(event, reason, member);
  }

  private report(event: OutgoingEvent, reason: GwyhUndeliveredReason, member?: NodeId): void {
    const { route, sequence, pattern, header, runs, ranAt, mayHaveRun, error, owner } = event;
    const loss = {
      pattern,
      sequence,
      payload: event.message.payload,
      origin: header?.origin?.id,
      service: header?.service,
      key: header?.key,
      group: route.group || undefined,
      member: member ?? ranAt ?? route.query.member,
      reason,
      mayHaveRun,
      attempts: runs,
      error,
    };
    if (owner === undefined) this.lost.add(loss);
    else owner.settle(loss);
  }

  private finish(event: OutgoingEvent, hasNoMember = false): void {
    const next = this.keys.remove(event);
    event.state = 'ended';
    event.owner?.copies.delete(event);
    this.size--;
    this.budget.charge(event.route, -event.bytes);
    if (this.writtenOff.size > 0) {
      for (const id of this.writtenOffIds.get(event) ?? []) this.writtenOff.delete(id);
      this.writtenOffIds.delete(event);
    }
    if (next === undefined) return;
    if (hasNoMember) this.dispatcher.requeue(next);
    else this.requeue(next);
  }
}
