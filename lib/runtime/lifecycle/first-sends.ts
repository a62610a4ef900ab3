import { type GwyhEngine, type NodeId, put, Timer } from '../../engine/index.js';
import { GwyhClosedError, GwyhNotReadyError } from '../../shared/index.js';
import { hasFakeTimers, isTestWorker } from '../config/test-worker.js';
import { MAX_WAIT_MS } from '../delivery/pacing/wait.js';
import type { EarlyEvent, JoinWait } from '../events/emit-waits.js';
import { FORGET_MS } from '../groups/base/known-groups.js';
import type { OutgoingEvent, OutgoingRoute } from '../groups/owner/outgoing-event.js';
import type { EnginePump } from '../messaging/pump/engine-pump.js';
import { SILENCE_MS } from '../monitoring/warnings/connection-warnings.js';
import { udpNetwork } from '../network/udp-network.js';
import { JOIN_MS } from '../routing/directory/join-progress.js';
import type { Connectivity } from './connectivity.js';
import type { Messaging } from './messaging.js';
import type { NodeParts } from './node-parts.js';
import { awaitsSession } from './unsent-events.js';

const POLL_MS = 5;

/** Each of these takes a promise and an Observable. Further events share one wait, which never fails. */
const MAX_EARLY_EVENTS = 16_384;

/** See `RunningNode`. */
interface FirstSendsHost {
  readonly engine: GwyhEngine;
  readonly pump: EnginePump;
  readonly messaging: Messaging;
  readonly connectivity: Connectivity;
  explainPendingJoin(): string | undefined;
}

/** The emits that wait for the join together. */
interface Arrival extends PromiseWithResolvers<void> {
  /** The events that may fail, and the errors of those that have. */
  readonly events: Map<EarlyEvent, Error | undefined>;
  /** Set by the join: the last broadcast that a member must confirm, and how long that may take. */
  handOver?: { readonly sequence: number; readonly deadline: number };
}

/**
 * Holds the promises of a node's first events and invalidations until they have left it, because a script may exit as
 * soon as its call completes. A server keeps running, so `releaseServer()` lets its calls go. The messages themselves
 * are never delayed. Times are monotonic ms.
 */
export class FirstSends implements JoinWait {
  /** Whether no later emit waits: the node has joined and knows its members' groups, or has turned out to be alone. */
  isOver: boolean;
  private readonly startedAt: number;
  private arrival: Arrival | undefined;
  /** Before this, a server waits too. */
  private serverWaitsUntil = -Infinity;
  /** The first job of each route that waits for a registration. Later ones leave right behind it. */
  private readonly jobs = new Map<OutgoingRoute, { event: OutgoingEvent } & PromiseWithResolvers<void>>();
  private readonly timer = new Timer(now => this.poll(now));
  private readonly keepTimer = new Timer(() => this.keepForJoin());

  constructor(
    private readonly parts: NodeParts,
    private readonly node: FirstSendsHost,
  ) {
    const { network, isPeersDefault, isBindFlexible } = parts.settings;
    this.startedAt = network.now();
    // A test that asks for a free port would wait for a default seed that nobody binds.
    const isLoneTest = isPeersDefault && !isBindFlexible && isTestWorker(process.env);
    // A test may await an emit while its virtual network stands still.
    this.isOver = network !== udpNetwork || isLoneTest;
  }

  /** Call after an emit. Only an event that nothing on this node has taken may fail. */
  afterEmit(event?: EarlyEvent): Promise<void> | undefined {
    if (this.isOver || hasFakeTimers(process.env)) return undefined;
    const { now } = this;
    if (this.isStranded(now) && event === undefined) return undefined;
    if (this.arrival === undefined && !this.isJoining(now)) {
      this.isOver = true;
      return undefined;
    }
    if (this.releaseServer(now)) return undefined;
    this.arrival ??= { ...Promise.withResolvers(), events: new Map() };
    this.node.messaging.scheduler.after(this.timer, POLL_MS);
    const { events, promise } = this.arrival;
    if (event === undefined || events.size >= MAX_EARLY_EVENTS) return promise;
    events.set(event, undefined);
    return promise.then(() => {
      const error = events.get(event);
      if (error !== undefined) throw error;
    });
  }

  /** Call after an invalidation, which needs no groups. */
  afterInvalidation(): Promise<void> | undefined {
    // The user's next request may read on another instance, so a route waits as long as a healthy join can take.
    this.serverWaitsUntil = this.startedAt + MAX_WAIT_MS;
    return this.parts.joinState.hasJoined ? undefined : this.afterEmit();
  }

  stop(): void {
    this.isOver = true;
    for (const { resolve } of this.jobs.values()) resolve();
    this.failUnsent(GwyhClosedError, 'this instance has closed before it joined its cluster');
    this.release();
  }

  private get now(): number {
    return this.parts.settings.network.now();
  }

  private isOverdue(now: number): boolean {
    return now - this.startedAt >= SILENCE_MS;
  }

  /** The emits of such a node fail at once, also in a server. Nothing suggests that they would ever leave. */
  private isStranded(now: number): boolean {
    return !this.parts.joinState.hasJoined && this.isOverdue(now);
  }

  /** Ends the wait if the application is a server. Returns whether it is over. */
  private releaseServer(now: number): boolean {
    if (!this.parts.isServer() || now < this.serverWaitsUntil || this.isStranded(now)) return false;
    if (!this.parts.joinState.hasJoined) this.node.messaging.scheduler.at(this.keepTimer, this.startedAt + SILENCE_MS);
    this.release();
    return true;
  }

  /** A script would fail now. A server has reported success, so its messages wait as long as jobs do for a worker. */
  private keepForJoin(): void {
    const { engine, connectivity, messaging } = this.node;
    if (!connectivity.isOutsider()) return;
    const { groups, sender } = messaging.events;
    const until = this.startedAt + FORGET_MS;
    engine.keepEarlyMessages(until);
    sender.log.isKept = now => now < until && groups.profilesAtJoin.areAwaitedAt(now);
  }

  /** A node that is among its seeds may be the cluster's first, and gives up sooner. */
  private isJoining(now: number): boolean {
    const { connectivity, messaging } = this.node;
    if (this.parts.joinState.hasJoined) return messaging.events.groups.profilesAtJoin.areAwaitedAt(now);
    return connectivity.isOutsider() || (connectivity.mayHaveInstances() && messaging.join.phase(now) === 'joining');
  }

  holdJob(event: OutgoingEvent, now: number): Promise<void> | undefined {
    const isRealTime = this.parts.settings.network === udpNetwork && !hasFakeTimers(process.env);
    if (!isRealTime || !this.awaitsRegistration(event, now)) return undefined;
    this.node.messaging.scheduler.after(this.timer, POLL_MS);
    return (this.jobs.get(event.route) ?? put(this.jobs, event.route, { event, ...Promise.withResolvers() })).promise;
  }

  private awaitsRegistration({ state, route, attempt }: OutgoingEvent, now: number): boolean {
    if (this.parts.isServer()) return false;
    return this.node.messaging.events.groupSender.registrations.isAwaited(now, id =>
      state === 'queued' ? route.hasCandidate(id) : id === attempt?.member.id,
    );
  }

  private poll(now: number): void {
    const { pump, messaging } = this.node;
    // An answer that has just come may have released jobs.
    messaging.events.groupSender.events.dispatcher.sendDue(now);
    for (const [route, { event, resolve }] of this.jobs) {
      if (this.awaitsRegistration(event, now)) continue;
      this.jobs.delete(route);
      resolve();
    }
    this.releaseServer(now);
    if (this.arrival !== undefined) {
      if (this.parts.joinState.hasJoined) this.reviewHandOver(this.arrival, now);
      else this.reviewJoin(now);
    }
    pump.drain();
    if (this.arrival !== undefined || this.jobs.size > 0) messaging.scheduler.after(this.timer, POLL_MS);
  }

  private reviewJoin(now: number): void {
    if (this.isJoining(now) && !this.isOverdue(now)) return;
    this.failUnsent(GwyhNotReadyError, 'this instance has not joined its cluster');
    this.release();
  }

  private reviewHandOver(arrival: Arrival, now: number): void {
    const { engine, messaging } = this.node;
    const { groups, groupSender, services, emitter } = messaging.events;
    arrival.handOver ??= { sequence: engine.lastSequence, deadline: now + JOIN_MS };
    const isUnconfirmed = engine.ownMessages.unconfirmed > 0 && engine.ownMessages.settled < arrival.handOver.sequence;
    if (isUnconfirmed) engine.requestConfirmations(now);
    const lacksReceivers = groups.fetchMissingGroups(now) || services.hasEventsToReview;
    const { reachability } = messaging;
    // A process that has ended without a leave, as the previous script may have, stays a member for seconds.
    const hasEnded = (id: NodeId): boolean => reachability.hasClosedPort(id) || reachability.pathOf(id) === 'lost';
    const lacksAnswers = groupSender.registrations.isAwaited(now) || awaitsSession(engine, hasEnded);
    if ((isUnconfirmed || lacksReceivers || lacksAnswers) && now < arrival.handOver.deadline) return;
    const { events } = arrival;
    for (const event of events.keys())
      events.set(event, emitter.addresser.findRequestOnlyError(event.pattern, event.routedAs));
    this.withholdFromGroups([...events.keys()].filter(event => events.get(event) !== undefined));
    this.isOver = groups.hasEmitted || !groups.profilesAtJoin.areAwaitedAt(now);
    this.release();
  }

  /** Withdraws the events whose callers will see the error. The others stay queued. */
  private failUnsent(ErrorClass: new (message: string) => Error, reason: string): void {
    const { engine, connectivity, messaging } = this.node;
    const { groups } = messaging.events;
    if (this.arrival === undefined || engine.hasHadLink || !connectivity.isOutsider()) return;
    const { events } = this.arrival;
    // An event of a lifecycle hook precedes the node's own groups.
    const failed = [...events.keys()].filter(each => each.isObserved() && !groups.hasGroups(each.pattern, each.zones));
    if (failed.length === 0) return;
    engine.withdraw(new Set(failed.map(each => each.sequence)));
    this.withholdFromGroups(failed);
    const error = new ErrorClass(`The event was not sent, because ${reason}. ${this.node.explainPendingJoin()}`);
    for (const event of failed) events.set(event, error);
  }

  /** A group that starts later would get a failed event, and its retry too. */
  private withholdFromGroups(failed: readonly EarlyEvent[]): void {
    if (failed.length === 0) return;
    const { sender } = this.node.messaging.events;
    sender.flush().withdraw(new Set(failed.map(each => each.groupSequence)));
  }

  private release(): void {
    this.arrival?.resolve();
    this.arrival = undefined;
  }
}
