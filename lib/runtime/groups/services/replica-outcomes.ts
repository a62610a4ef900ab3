import { Fifo, type NodeId, put, Timer } from '../../../engine/index.js';
import { decodeFailure, EVENT_LANE, type HandlerError } from '../../messaging/group-messages.js';
import type { MemoryBudget } from '../../messaging/memory-budget.js';
import { KEEP_ALIVE_MS, Kind, NO_BYTES } from '../../messaging/messages.js';
import type { GwyhUndeliveredReason } from '../base/delivery-error.js';
import type { ServiceEntry } from '../../delivery/log/service-entry.js';
import type { MessagingParts } from '../../routing/messaging-parts.js';
import {
  decodeOutcome,
  decodeStatus,
  type HandlerOutcome,
  type Status,
} from '../../delivery/messages/outcome-messages.js';
import type { Consumer } from '../../delivery/pacing/consumer.js';
import type { Pacer } from '../../delivery/pacing/pacer.js';
import type { ServiceReceiver } from '../../delivery/receiving/service-receiver.js';
import type { EventRoom } from '../owner/event-room.js';
import { WindowedConsumer, type ConsumerParts } from '../base/windowed-consumer.js';

/** A closing emitter asks its replicas at this interval which events they have, ms. */
const CLOSING_CHECK_MS = 10;

/** `refused`: the replica has stopped its handlers, and needs no event. */
export type ReplicaOutcome = HandlerOutcome | GwyhUndeliveredReason;

/** An event in the log whose outcome at some replicas is awaited. */
export interface LoggedEvent {
  /** Its sequence in the log. */
  readonly id: number;
  readonly entry: ServiceEntry;
  readonly confirm: boolean;
  /** Estimated memory. */
  readonly bytes: number;
  /** The replicas whose outcome is not known yet. */
  readonly awaited: Set<NodeId>;
  readonly tracker: {
    settleAt(member: NodeId, outcome: ReplicaOutcome, mayHaveRun: boolean, error?: HandlerError): void;
  };
}

type ReplicaParts = Pick<MessagingParts, 'labels'> & ConsumerParts;

/** The unfinished events at one replica. */
class Replica extends WindowedConsumer<ReplicaParts> {
  readonly events = new Map<number, LoggedEvent>();
  /** The ids of the events that it may not have been sent yet. */
  private readonly unsent = new Fifo<number>();

  constructor(
    readonly id: NodeId,
    parts: ReplicaParts,
    budget: MemoryBudget,
    private readonly receiver: ServiceReceiver,
  ) {
    super(parts, budget);
  }

  get firstUnsent(): LoggedEvent | undefined {
    this.forgetSent();
    return this.unsent.length > 0 ? this.events.get(this.unsent.peek()!) : undefined;
  }

  add(event: LoggedEvent): void {
    this.forgetSent();
    this.events.set(event.id, event);
    this.unsent.push(event.id);
  }

  isBehind(): boolean {
    return this.fillsWindow(this.events.size, this.bytes);
  }

  setsPace(now: number): boolean {
    return !this.isStuck(now) && this.isWorthWaitingFor(this.id);
  }

  override describe(): string {
    return this.parts.labels.nameOf(this.id);
  }

  override isBlockedBy(callers: number): boolean {
    return this.receiver.running > 0 && callers >= this.receiver.running;
  }

  private forgetSent(): void {
    const { unsent, events, id } = this;
    while (unsent.length > 0 && events.get(unsent.peek()!)?.entry.members.get(id) !== 'awaited') unsent.shift();
  }
}

type ReplicaOutcomesParts = Pick<MessagingParts, 'engine' | 'scheduler' | 'shutdown'> & ReplicaParts;

/** Follows the logged events for one service until their plain handlers have ended. The log carries and repairs them. */
export class ReplicaOutcomes {
  /** The number of outcomes that have been awaited so far, and that still are. */
  total = 0;
  size = 0;
  private readonly replicas = new Map<NodeId, Replica>();
  private readonly checkTimer = new Timer(() => this.check());

  constructor(
    private readonly parts: ReplicaOutcomesParts,
    private readonly pacer: Pacer,
    private readonly budget: MemoryBudget,
    private readonly room: EventRoom,
    private readonly receiver: ServiceReceiver,
  ) {
    parts.messenger.on([Kind.eventOutcome], ({ from, id, body }) => {
      const outcome = decodeOutcome(body);
      this.receiveOutcome(from, id, outcome, outcome === 'failed' ? decodeFailure(body) : undefined);
    });
    parts.messenger.on([Kind.eventStatus], ({ from, body }) => {
      const status = decodeStatus(body);
      if (status === undefined) parts.engine.counters.drop('malformed');
      else this.receiveStatus(from, status);
    });
  }

  /** Call before the entry is sent. Returns what an emit may have to wait for, unless the member is given up at once. */
  await(event: LoggedEvent, id: NodeId, now: number): Consumer | undefined {
    const { replicas, parts, budget } = this;
    const replica = replicas.get(id) ?? put(replicas, id, new Replica(id, parts, budget, this.receiver));
    this.total++;
    if (!this.room.takeFromAbsent(replica, event.bytes)) {
      this.skip(event, id, 'full');
      return undefined;
    }
    if (replica.events.size === 0) replica.resume(now);
    budget.charge(replica, event.bytes);
    replica.add(event);
    event.awaited.add(id);
    event.entry.members.set(id, 'awaited');
    this.size++;
    this.scheduleCheck();
    return replica;
  }

  /** The first awaited event that the member has not been sent. */
  firstUnsent(id: NodeId): LoggedEvent | undefined {
    return this.replicas.get(id)?.firstUnsent;
  }

  /** Gives the event up for a member that was not sent it, and that raises `missed` instead. */
  skip(event: LoggedEvent, id: NodeId, reason: GwyhUndeliveredReason): void {
    event.entry.members.set(id, 'skipped');
    event.tracker.settleAt(id, reason, false);
  }

  /** Replicas skip an event that has timed out, unless its handlers have started. */
  giveUp(event: LoggedEvent, reason: 'timeout' | 'closed'): void {
    for (const id of event.awaited) {
      if (reason === 'timeout' && event.entry.members.get(id) === 'sent')
        this.parts.messenger.send(id, Kind.eventWithdraw, event.id, NO_BYTES, EVENT_LANE);
      this.lose(event, id, reason);
    }
  }

  /** Ends the wait for the events that the member was not sent, if it is down or no longer handles them. */
  reviewMember(id: NodeId, handles: (pattern: string) => boolean): void {
    const { messenger, engine } = this.parts;
    const isDown = !messenger.isLive(id) && engine.member(id)?.state !== 'left';
    for (const event of this.eventsAt(id)) {
      if (event.entry.members.get(id) === 'sent' || handles(event.entry.address.pattern)) continue;
      if (isDown) this.lose(event, id, 'memberLost');
      else this.receiveOutcome(id, event.id, 'refused');
    }
  }

  /** The stream to the member was discarded, and outcomes with it. One that has left needs none of its events. */
  abandoned(id: NodeId): void {
    const hasLeft = this.parts.engine.member(id)?.state === 'left';
    for (const event of this.eventsAt(id)) this.lose(event, id, hasLeft ? 'refused' : 'memberLost');
    this.replicas.delete(id);
  }

  checkNow(): void {
    this.parts.scheduler.cancel(this.checkTimer);
    this.check();
  }

  /** Whether an event counts as finished when a replica has it, unless its outcome is needed. */
  private get isReleasing(): boolean {
    return this.parts.shutdown.hasReached('releasingEvents');
  }

  private receiveOutcome(from: NodeId, id: number, outcome: HandlerOutcome, error?: HandlerError): void {
    const replica = this.replicas.get(from);
    const event = replica?.events.get(id);
    if (replica === undefined || event === undefined) return;
    replica.progressAt = this.parts.scheduler.now();
    if (outcome === 'refused' || outcome === 'dropped') event.entry.members.set(from, 'skipped');
    this.remove(event, replica);
    event.tracker.settleAt(from, outcome, outcome === 'failed', error);
  }

  /** The status follows all earlier outcomes. So an older event without one was lost on the way, or its outcome was. */
  private receiveStatus(from: NodeId, { delivered, oldestOpen = Infinity }: Status): void {
    for (const event of this.eventsAt(from)) {
      if (event.id > delivered) break;
      const wasSent = event.entry.members.get(from) === 'sent';
      if (!wasSent || event.id < oldestOpen) this.lose(event, from, wasSent ? 'memberLost' : 'dropped');
      else if (this.isReleasing && !event.confirm) this.receiveOutcome(from, event.id, 'done');
    }
  }

  private eventsAt(id: NodeId): Iterable<LoggedEvent> {
    return this.replicas.get(id)?.events.values() ?? [];
  }

  private check(): void {
    const { messenger } = this.parts;
    for (const { id, events } of this.replicas.values()) {
      // One check must have left before the next, or they would pile up.
      if (events.size === 0 || messenger.queuedInLane(id, 0) > 0) continue;
      // A replica that has stopped listening cannot tell how far the events go.
      const hasArrived = messenger.queuedInLane(id, EVENT_LANE) === 0;
      const last = hasArrived
        ? [...events.values()].findLast(({ entry }) => entry.members.get(id) === 'sent')
        : undefined;
      messenger.send(id, Kind.eventCheck, last?.id ?? 0, NO_BYTES, 0);
    }
    if (this.size > 0) this.scheduleCheck();
  }

  private scheduleCheck(): void {
    this.parts.scheduler.after(this.checkTimer, this.isReleasing ? CLOSING_CHECK_MS : KEEP_ALIVE_MS);
  }

  private lose(event: LoggedEvent, id: NodeId, reason: GwyhUndeliveredReason | 'refused'): void {
    const { entry } = event;
    if (entry.members.get(id) !== 'sent') entry.members.set(id, 'skipped');
    this.remove(event, this.replicas.get(id)!);
    event.tracker.settleAt(id, reason, entry.mayHaveRun);
  }

  private remove(event: LoggedEvent, replica: Replica): void {
    replica.events.delete(event.id);
    event.awaited.delete(replica.id);
    this.size--;
    this.budget.charge(replica, -event.bytes);
    this.pacer.update(replica, this.parts.scheduler.now());
  }
}
