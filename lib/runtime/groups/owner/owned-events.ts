import type { NodeId } from '../../../engine/index.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import { encodeGroupMessage, type GroupMessage } from '../../messaging/group-messages.js';
import { MemoryBudget } from '../../messaging/memory-budget.js';
import type { GwyhUndeliveredReason } from '../base/delivery-error.js';
import { AdoptionReports } from './adoption-reports.js';
import { DeadLetterForwarder } from './dead-letter-forwarder.js';
import { Dispatcher, type DispatcherHost, type DispatcherParts } from './dispatcher.js';
import { EventRoom, type WaitingServices } from './event-room.js';
import { KeyOrder } from './key-order.js';
import type { Destination, KnownGroups } from '../base/known-groups.js';
import type { LostEvents } from '../base/lost-events.js';
import { EVENT_OVERHEAD_BYTES, type GroupEvent, OutgoingEvent } from './outgoing-event.js';
import { Pauses } from './pauses.js';
import { RouteTable } from './route-table.js';

export type OwnedEventsParts = Pick<MessagingParts, 'directory' | 'engine' | 'handlers' | 'labels'> & DispatcherParts;

/** Accounts for this node's unfinished events from their admission to their end, and holds those that no member has. */
export class OwnedEvents {
  readonly counters = { groupEventsSent: 0, groupEventsRerouted: 0, groupEventsRetried: 0 };
  readonly budget: MemoryBudget;
  readonly room: EventRoom;
  readonly routes: RouteTable;
  /** These three hold the events that are `blocked`, `queued` and `paused`. */
  readonly keys = new KeyOrder(event => this.dispatcher.remove(event));
  readonly dispatcher: Dispatcher;
  readonly pauses: Pauses;
  size = 0;
  readonly reports: AdoptionReports;
  readonly deadLetters: DeadLetterForwarder;

  /** @param host is also told of each event that ends. */
  constructor(
    private readonly parts: OwnedEventsParts,
    private readonly lost: LostEvents,
    receiver: { countRunning(group: string): number },
    private readonly known: KnownGroups,
    private readonly host: DispatcherHost & { readonly others: WaitingServices; ended(event: OutgoingEvent): void },
  ) {
    this.budget = new MemoryBudget(parts.messenger.maxBytes);
    this.room = new EventRoom(parts, this, known, host.others);
    this.routes = new RouteTable(parts, this.budget, receiver, known);
    this.reports = new AdoptionReports(parts);
    this.deadLetters = new DeadLetterForwarder(parts, this.budget, this.reports);
    this.dispatcher = new Dispatcher(parts, host);
    this.pauses = new Pauses(parts, event => this.requeue(event));
  }

  /** The copy of an event of this node for one destination. It takes no room until it is admitted. */
  create(to: Destination, { sequence, payload, tracker }: GroupEvent, now: number): OutgoingEvent {
    const { group, pattern, zones, service } = to;
    const header = (zones ?? service) === undefined ? undefined : { zones, service };
    const message = { sequence, group, attempt: 1, pattern, payload, header };
    return new OutgoingEvent(this.routes.of(to), message, tracker, now);
  }

  /** Takes an event of this node. Returns undefined, and reports it, if there is no room. */
  admit(to: Destination, emitted: GroupEvent, now: number): OutgoingEvent | undefined {
    const event = this.create(to, emitted, now);
    this.counters.groupEventsSent++;
    if (!this.room.make(event)) return void this.report(event, 'full', undefined, this.room.explainRefusal(event));
    this.charge(event, now);
    event.tracker?.copies.add(event);
    return event;
  }

  /** Takes another node's event, whatever the budget says. */
  adopt(message: GroupMessage, now: number): OutgoingEvent {
    const event = new OutgoingEvent(this.routes.forAdopted(message), message, undefined, now);
    this.charge(event, now);
    this.reports.add(event);
    if (event.mayHaveRun) this.markRepeated(event);
    return event;
  }

  /** Returns whether another node's events fit, after giving up those of absent groups if necessary. */
  makeRoomFor(messages: readonly GroupMessage[]): boolean {
    const bytes = messages.reduce((sum, { payload }) => sum + payload.length + EVENT_OVERHEAD_BYTES, 0);
    const route = messages[0] && this.routes.forAdopted(messages[0]);
    return route === undefined || this.room.takeFromAbsent(route, bytes, this.room.isAbsent(route));
  }

  /** Whether a member other than this node could run an adopted event. */
  hasOtherMember(message: GroupMessage): boolean {
    const { candidates } = this.routes.forAdopted(message);
    return candidates.some(({ member }) => member.id !== this.parts.messenger.self.id);
  }

  /** Moves the events of provisional routes to the subscriptions that have been learned. */
  leaveProvisionalRoutes(): void {
    if (!this.routes.takeNewSubscriptions()) return;
    const now = this.parts.scheduler.now();
    for (const event of this.list().filter(({ route }) => route.destination.isProvisional)) {
      const route = this.routes.update(event.route, event.pattern);
      if (route === event.route) continue;
      const isQueued = event.state === 'queued';
      if (isQueued) {
        this.dispatcher.remove(event);
        event.moveTo('new');
      }
      if (route.bytes === 0) route.progressAt = now;
      this.recharge(event, () => {
        event.route = route;
      });
      if (isQueued) this.dispatcher.requeue(event);
    }
  }

  /** Has another member chosen for an event that has not run. */
  reroute(event: OutgoingEvent): void {
    this.counters.groupEventsRerouted++;
    this.requeue(event);
  }

  /** Takes an event that no member has from where it waits. */
  detach(event: OutgoingEvent): void {
    if (event.state === 'queued') this.dispatcher.remove(event);
    else if (event.state === 'paused') this.pauses.remove(event);
  }

  /** From now on, the event goes only to members whose handlers are safe to repeat. */
  markRepeated(event: OutgoingEvent): void {
    const { message } = event;
    event.mayHaveRun = true;
    // Its number of attempts would not tell a new owner.
    if (event.runs === 0) event.header = { ...event.header, mayHaveRun: true };
    this.recharge(event, () => {
      event.route = this.routes.forRetries(event.route);
      event.body = encodeGroupMessage({ ...message, header: event.header });
    });
  }

  /** The event has run, or has a new owner. */
  succeed(event: OutgoingEvent): void {
    this.finish(event);
    event.tracker?.settle();
  }

  /** Ends an event that its member has reported as done, and sends the next one of its key without waiting for a timer. */
  succeedAndSendNext(event: OutgoingEvent, now: number): void {
    const next = this.remove(event);
    if (next !== undefined) {
      next.waitingSince = now;
      this.dispatcher.add(next, now);
    }
    event.tracker?.settle();
  }

  lose(event: OutgoingEvent, reason: GwyhUndeliveredReason, member?: NodeId): void {
    this.finish(event, reason === 'noMember');
    this.report(event, reason, member);
  }

  /** Gives up an event that no member has, to free its memory. */
  drop(event: OutgoingEvent, explanation: string | undefined): void {
    this.detach(event);
    this.finish(event);
    this.report(event, 'full', undefined, explanation);
  }

  /** Whether the event's group may return, and no application would store its dead letter. */
  isWorthKeeping(event: OutgoingEvent): boolean {
    const { group, zones, service } = event.route.destination;
    if (this.parts.handlers.groups.takesDeadLetters() || this.deadLetters.serviceOf(event) !== undefined) return false;
    return this.known.find(event.pattern, zones, service).some(each => each.group === group);
  }

  /** Ends the event without a report. @param hasNoMember whether it has waited for a member in vain. */
  finish(event: OutgoingEvent, hasNoMember = false): void {
    const next = this.remove(event);
    if (next === undefined) return;
    // If the next event of the key lacks a member too, the time that it was blocked counts as its wait for one.
    if (hasNoMember && (next.route === event.route || !next.route.hasResponsiveMember)) this.dispatcher.requeue(next);
    else this.requeue(next);
  }

  /** The events that no member has. */
  list(): OutgoingEvent[] {
    const queued = [...this.dispatcher.routes()].flatMap(route => route.queue.list());
    return [...queued, ...this.keys.blocked(), ...this.pauses.all()];
  }

  /** Returns the next event of its key, if any. */
  private remove(event: OutgoingEvent): OutgoingEvent | undefined {
    const next = this.keys.remove(event);
    if (next !== undefined) next.route.blocked.progressAt = this.parts.scheduler.now();
    event.tracker?.copies.delete(event);
    this.size--;
    if (event.isAdopted) this.reports.remove(event);
    this.budget.charge(event.route, -event.bytes);
    this.host.ended(event);
    return next;
  }

  /** Changes the route or the size of an event that is not in its route's queue. */
  private recharge(event: OutgoingEvent, change: () => void): void {
    this.budget.charge(event.route, -event.bytes);
    this.keys.recount(event, change);
    this.budget.charge(event.route, event.bytes);
  }

  private charge({ route, bytes }: OutgoingEvent, now: number): void {
    if (route.bytes === 0) route.resume(now);
    this.budget.charge(route, bytes);
    this.size++;
  }

  private requeue(event: OutgoingEvent): void {
    event.waitingSince = this.parts.scheduler.now();
    this.dispatcher.requeue(event);
  }

  private report(event: OutgoingEvent, reason: GwyhUndeliveredReason, member?: NodeId, explanation?: string): void {
    const { route, sequence, pattern, header, runs, ranAt, mayHaveRun, error, tracker } = event;
    const loss = {
      pattern,
      sequence,
      payload: event.message.payload,
      origin: header?.origin?.id,
      service: header?.service,
      group: route.group || undefined,
      member: member ?? ranAt.at(-1) ?? route.query.member,
      reason,
      mayHaveRun,
      attempts: runs,
      error,
      explanation,
    };
    if (tracker === undefined) this.lost.add(loss);
    else tracker.settle(loss);
    this.deadLetters.add(event, loss);
  }
}
