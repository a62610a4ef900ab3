import { type NodeId, put, Timer } from '../../../engine/index.js';
import { describeValue } from '../../base/errors.js';
import type { Account } from '../../messaging/memory-budget.js';
import { GwyhDeliveryError } from './delivery-error.js';
import { type GroupEmitter, SURVEY_POLL_MS } from './group-emitter.js';
import { EVENT_OVERHEAD_BYTES, type EventOwner, type Failure } from './outgoing-event.js';
import type { GroupSender } from './group-sender.js';
import type { Destination } from './known-groups.js';
import { explainLoss, type Loss, type LostEvents } from './lost-events.js';
import { type Recipients, ServiceMembers } from './service-members.js';
import type { DeliveryParts } from '../messages/delivery-parts.js';
import { DownReplicas } from './down-replicas.js';

/** Idle services are remembered until there are this many. */
const MAX_SERVICES = 256;

/** Until a joining node knows the members, emits are slowed once so many bytes wait for a service. */
const JOIN_BYTES = 1_048_576;

/** The failures that an error's message names. */
const MAX_NAMED = 4;

/** What a client for one service asks for. */
export interface ServiceTarget {
  readonly service: string;
  readonly confirm?: boolean | undefined;
  readonly timeoutMs?: number | undefined;
}

interface Service extends Account {
  readonly name: string;
  readonly members: ServiceMembers;
  /** The events that no member handles yet, with their payloads. */
  readonly waiting: Map<ServiceEvent, Uint8Array>;
  /** Whether some of them may be able to leave. */
  hasChanged: boolean;
  unfinished: number;
}

interface ServiceEvent extends EventOwner {
  readonly service: Service;
  readonly pattern: string;
  readonly zones: readonly string[] | undefined;
  readonly sequence: number;
  readonly timeoutMs: number;
  readonly timer: Timer;
  /** The recipients whose outcome is not known yet. */
  open: number;
  hasRun: boolean;
  readonly losses: Loss[];
  caller: { resolve(): void; reject(error: Error): void } | undefined;
}

/**
 * Sends each event for one service to its groups, and to its replicas with other handlers. The events are neither logged
 * nor gossiped, so no other member sees them.
 */
export class ServiceEmitter {
  private readonly services = new Map<string, Service>();
  private readonly down: DownReplicas;
  private readonly paused: (() => void)[] = [];
  private readonly reviewTimer = new Timer(now => this.review(now));

  constructor(
    private readonly parts: DeliveryParts,
    private readonly groups: GroupEmitter,
    private readonly sender: GroupSender,
    private readonly lost: LostEvents,
  ) {
    this.down = new DownReplicas(parts);
  }

  /** The number of events that wait for their service. */
  get waiting(): number {
    return [...this.services.values()].reduce((sum, { waiting }) => sum + waiting.size, 0);
  }

  /** Copies the payload. Returns a promise for the outcome of a confirmed event, or if the emitter should wait. */
  emit(
    target: ServiceTarget,
    pattern: string,
    zones: readonly string[] | undefined,
    payload: Uint8Array,
  ): Promise<void> | undefined {
    const { confirm = false, timeoutMs = this.parts.settings.requestTimeoutMs } = target;
    const now = this.parts.scheduler.now();
    const service = this.services.get(target.service) ?? this.addService(target.service);
    const event: ServiceEvent = {
      service,
      pattern,
      zones: zones?.slice(),
      confirm,
      timeoutMs,
      sequence: this.groups.takeSequence(),
      timer: new Timer(() => this.giveUp(event, 'timeout')),
      copies: new Set(),
      open: 1,
      hasRun: false,
      losses: [],
      caller: undefined,
      settle: failure => this.settle(event, failure),
    };
    service.unfinished++;
    const outcome = confirm ? new Promise<void>((resolve, reject) => (event.caller = { resolve, reject })) : undefined;
    if (confirm) this.parts.scheduler.at(event.timer, now + timeoutMs);
    else this.parts.meters.emitted(pattern).count++;
    const isJoining = this.isJoining(now);
    if (isJoining) service.hasChanged = true;
    else if (service.hasChanged) this.sendWaiting(service, now);
    const recipients = isJoining ? undefined : service.members.find(pattern, event.zones, timeoutMs, now);
    if (recipients !== undefined) return this.send(event, recipients, payload, now) ?? outcome;
    this.hold(event, new Uint8Array(payload));
    if (!isJoining) return outcome;
    this.parts.scheduler.after(this.reviewTimer, SURVEY_POLL_MS);
    return outcome ?? (service.bytes > JOIN_BYTES ? new Promise(resolve => this.paused.push(resolve)) : undefined);
  }

  /** Must be called when the state or the profile of a member, or of this node, has changed. */
  memberChanged(id: NodeId): void {
    this.down.memberChanged(id);
    for (const service of this.services.values()) if (service.members.update(id)) service.hasChanged = true;
    this.wake();
  }

  /** Must be called when events may have come back from a member. */
  wake(): void {
    if (this.services.size > 0) this.parts.scheduler.after(this.reviewTimer, 0);
  }

  /** Gives up the events that wait for their service. */
  stop(): void {
    for (const { waiting } of this.services.values()) for (const event of waiting.keys()) this.giveUp(event, 'closed');
    for (const resume of this.paused.splice(0)) resume();
  }

  private addService(name: string): Service {
    const { services } = this;
    if (services.size >= MAX_SERVICES)
      for (const [key, each] of services) if (each.unfinished === 0) services.delete(key);
    const members = new ServiceMembers(name, this.parts, this.down);
    return put(services, name, { name, members, waiting: new Map(), bytes: 0, hasChanged: false, unfinished: 0 });
  }

  /** With some profiles missing, an event could skip a group or a replica. */
  private isJoining(now: number): boolean {
    const { engine, join } = this.parts;
    return engine.members.length === 0 ? !join.knowsAllMembers(now) : this.groups.fetchMissingProfiles(now);
  }

  private review(now: number): void {
    for (const resume of this.paused.splice(0)) resume();
    this.settleStranded();
    if (this.waiting === 0) return;
    if (this.isJoining(now)) return this.parts.scheduler.after(this.reviewTimer, SURVEY_POLL_MS);
    for (const service of this.services.values()) if (service.hasChanged) this.sendWaiting(service, now);
  }

  /** A replica that has shut down needs no event. If it was the only recipient, the event waits for its successor. */
  private settleStranded(): void {
    const isStranded = ({ application, member, pattern }: Destination): boolean =>
      !this.services.get(application!)!.members.hasPlainHandler(member!, pattern);
    for (const { owner, message, route } of this.sender.takeStranded(isStranded)) {
      const event = owner as ServiceEvent;
      const { payload } = message;
      const member = route.query.member!;
      const isDown = !this.parts.messenger.isLive(member) && this.parts.engine.member(member)?.state !== 'left';
      if (event.open === 1 && !event.hasRun && event.losses.length === 0) {
        event.service.hasChanged = true;
        this.hold(event, payload);
      } else if (isDown) event.settle({ payload, reason: 'memberLost', member });
      else if (--event.open === 0) this.finish(event);
    }
  }

  private hold(event: ServiceEvent, payload: Uint8Array): void {
    const { service } = event;
    if (!this.sender.budget.admits(service, bytesOf(payload))) return event.settle({ payload, reason: 'full' });
    this.sender.budget.charge(service, bytesOf(payload));
    service.waiting.set(event, payload);
    this.parts.scheduler.after(event.timer, event.timeoutMs);
  }

  private release(event: ServiceEvent, payload: Uint8Array): void {
    this.sender.budget.charge(event.service, -bytesOf(payload));
    event.service.waiting.delete(event);
    if (!event.confirm) this.parts.scheduler.cancel(event.timer);
  }

  private sendWaiting(service: Service, now: number): void {
    service.hasChanged = false;
    for (const [event, payload] of [...service.waiting].sort(([a], [b]) => a.sequence - b.sequence)) {
      const recipients = service.members.find(event.pattern, event.zones, event.timeoutMs, now);
      if (recipients === undefined) continue;
      this.release(event, payload);
      void this.send(event, recipients, payload, now, false);
    }
  }

  private send(
    event: ServiceEvent,
    { topic, destinations, unsupported }: Recipients,
    payload: Uint8Array,
    now: number,
    isPaced = !event.confirm,
  ): Promise<void> | undefined {
    event.open = destinations.length + unsupported.length;
    for (const member of unsupported) event.settle({ payload: new Uint8Array(payload), reason: 'unsupported', member });
    const emitted = { sequence: event.sequence, payload, owner: event };
    return this.sender.send(destinations, emitted, isPaced ? topic : undefined, now);
  }

  private giveUp(event: ServiceEvent, reason: 'timeout' | 'closed'): void {
    const { waiting, members } = event.service;
    const payload = waiting.get(event);
    for (const copy of event.copies) this.sender.giveUp(copy, reason);
    if (payload === undefined) return;
    this.release(event, payload);
    const now = this.parts.scheduler.now();
    const explanation = this.isJoining(now)
      ? 'this node has not joined a cluster yet. Await ready(), and check "peers" and "keys".'
      : members.explain(event.pattern, now);
    event.settle({ payload, reason: reason === 'closed' ? reason : 'noMember', explanation });
  }

  private settle(event: ServiceEvent, failure: Failure | undefined): void {
    const { service, pattern, sequence, confirm } = event;
    if (failure === undefined) event.hasRun = true;
    else {
      const loss = { service: service.name, pattern, sequence, confirm, mayHaveRun: false, ...failure };
      event.losses.push({ ...loss, payload: undefined });
      this.lost.add(loss);
    }
    if (--event.open === 0) this.finish(event);
  }

  private finish({ service, pattern, timer, losses, hasRun, caller }: ServiceEvent): void {
    service.unfinished--;
    this.parts.scheduler.cancel(timer);
    if (caller === undefined) return;
    if (losses.length === 0) {
      // The client counts the emits that fail.
      this.parts.meters.emitted(pattern).count++;
      return caller.resolve();
    }
    const problems = losses.slice(0, MAX_NAMED).map(loss => {
      const place = [
        loss.group && `in queue group ${describeValue(loss.group)}`,
        loss.member && `at ${this.parts.labels.nameOf(loss.member)}`,
      ];
      return [...place.filter(Boolean), explainLoss(loss)].join(', ');
    });
    const failures = losses.map(({ group, member, reason, mayHaveRun }) => ({ group, member, reason, mayHaveRun }));
    const mayHaveRun = hasRun || losses.some(loss => loss.mayHaveRun);
    caller.reject(new GwyhDeliveryError(pattern, service.name, failures, mayHaveRun, problems.join(' Also, ')));
  }
}

/** More than the copy for a group takes, so that a full queue fits when the service appears. */
function bytesOf(payload: Uint8Array): number {
  return payload.length + 2 * EVENT_OVERHEAD_BYTES;
}
