import { Fifo } from '../../../engine/index.js';
import { runInCleanContext } from '../../../runtime/base/async-context.js';
import type { GwyhNode } from '../../../runtime/gwyh-node.js';
import type { GwyhLogger } from '../../../runtime/logging/logger.js';
import type { GroupMessage } from '../../../runtime/messaging/group-messages.js';
import type { GroupPattern, IncomingGroupEvent } from '../../../runtime/directory/own-groups.js';
import { isVisitor } from '../../../runtime/members/visitor.js';
import type { EventRoute } from './event-route.js';
import { EventRouter } from './event-router.js';
import { InFlight } from '../../../runtime/lifecycle/in-flight.js';
import { type GroupEventHost, runGroupEvent } from './run-group-event.js';

/** Estimated memory of a waiting event besides its payload. */
const ENTRY_BYTES = 512;

/** Beyond the limit of the backlog, a pattern may still hold this part of it, so that a stuck one blocks no others. */
const RESERVED_SHARE = 1 / 16;

/** What the handlers need from their server. */
interface GroupHandlersHost extends GroupEventHost {
  readonly logger: GwyhLogger;
  readonly concurrency: number;
  readonly maxBacklogBytes: number;
}

interface Job {
  readonly message: GroupMessage;
  readonly event: IncomingGroupEvent;
  readonly routes: readonly EventRoute[];
}

/** The events of one pattern in one group. */
interface Backlog {
  running: number;
  bytes: number;
  waiting: Fifo<Job>;
}

/**
 * Runs the event handlers that belong to queue groups. Unlike a broadcast, an event that does not fit the backlog is not
 * dropped: its emitter keeps it, or chooses another member.
 */
export class GroupHandlers {
  readonly counters = { waiting: 0, waitingBytes: 0, dropped: 0 };
  /** Events that have begun and not ended. While one waits, another of its pattern is running. */
  readonly running = new InFlight();
  private readonly routers = new Map<string, EventRouter>();
  private readonly patterns = new Map<string, GroupPattern>();
  /** By the first route of the pattern. */
  private readonly backlogs = new Map<EventRoute, Backlog>();
  private leave: (() => void) | undefined;
  private draining: Promise<void> | undefined;
  private isHandingBack = false;
  private isDrained = false;

  constructor(
    private readonly node: GwyhNode,
    private readonly host: GroupHandlersHost,
  ) {}

  get isServing(): boolean {
    return this.leave !== undefined;
  }

  add(group: string, pattern: string, wildcards: boolean, route: EventRoute, method: object): void {
    const router = this.routers.get(group) ?? new EventRouter();
    this.routers.set(group, router);
    router.add(pattern, wildcards, route, method);
    this.patterns.set(`${group}\0${pattern}`, { group, pattern, wildcards });
  }

  clear(): void {
    this.leave?.();
    this.leave = undefined;
    this.routers.clear();
    this.patterns.clear();
  }

  /** Joins the groups. Throws a GwyhOptionsError if the node refuses a pattern. */
  serve(): void {
    const { node } = this;
    if (this.patterns.size === 0 || node.isObserver || isVisitor(node)) return;
    if (this.draining !== undefined) {
      return this.host.logger.warn('This server was closed, so its node has left its queue groups. Create a new node.');
    }
    this.leave ??= node.joinGroups([...this.patterns.values()], (message, event) => this.receive(message, event));
  }

  /** Directs emitters to other members, and waits up to `timeoutMs` for the events that this node has taken. */
  async drain(timeoutMs: number): Promise<void> {
    if (this.isServing) await (this.draining ??= this.finish(timeoutMs));
  }

  private async finish(timeoutMs: number): Promise<void> {
    const { node, running, counters } = this;
    // Events arrive until the emitters have confirmed the drain.
    let isArriving = true;
    running.begin();
    void node.drain().then(() => {
      isArriving = false;
      running.end();
    });
    // The second half is left to the handlers that have started.
    if (!(await running.settled(timeoutMs / 2))) {
      this.isHandingBack = true;
      this.removeWaiting(({ event }) => event.handBack());
      await running.settled(timeoutMs / 2);
    }
    this.isDrained = true;
    const unfinished = running.size - Number(isArriving);
    const { dropped } = counters;
    this.removeWaiting(({ event }) => {
      if (!event.handBack()) counters.dropped++;
      event.drop();
      return true;
    });
    if (unfinished === 0) return;
    this.host.logger.warn(
      `${unfinished} handlers of queue groups are still running after ${timeoutMs} ms, and ${counters.dropped - dropped} ` +
        'events that waited for them are dropped. Closing anyway; raise "gracePeriodMs" to wait longer.',
    );
  }

  private receive(message: GroupMessage, event: IncomingGroupEvent): boolean {
    const routes = this.routers.get(message.group)?.find(message.pattern);
    if (routes === undefined || this.isDrained) return false;
    const backlog = this.backlogOf(routes[0]!);
    if (backlog.running < this.host.concurrency) {
      this.start(backlog, { message, event, routes });
      return true;
    }
    if (this.isHandingBack || !this.hasRoom(backlog, bytesOf(message))) return false;
    // A copy, because the payload may be a view of a much larger buffer.
    const job = { message: { ...message, payload: new Uint8Array(message.payload) }, event, routes };
    backlog.waiting.push(job);
    this.count(backlog, job, 1);
    return true;
  }

  private backlogOf(route: EventRoute): Backlog {
    let backlog = this.backlogs.get(route);
    if (backlog === undefined) this.backlogs.set(route, (backlog = { running: 0, bytes: 0, waiting: new Fifo() }));
    return backlog;
  }

  private hasRoom(backlog: Backlog, bytes: number): boolean {
    const { maxBacklogBytes } = this.host;
    const { waitingBytes } = this.counters;
    if (waitingBytes + bytes <= maxBacklogBytes) return true;
    return backlog.bytes + bytes <= RESERVED_SHARE * maxBacklogBytes && waitingBytes <= 1.25 * maxBacklogBytes;
  }

  private start(backlog: Backlog, { message, event, routes }: Job): void {
    const { from } = event;
    const meta = {
      origin: from,
      sequence: message.sequence,
      hops: from.id === this.node.id ? 0 : 1,
      receivedFrom: from.id,
    };
    backlog.running++;
    this.running.begin();
    void runInCleanContext(() => runGroupEvent(this.host, routes, message, meta)).then(hasRun => {
      if (hasRun) event.end();
      else event.drop();
      backlog.running--;
      const next = backlog.waiting.shift();
      if (next !== undefined) {
        this.count(backlog, next, -1);
        this.start(backlog, next);
      }
      this.running.end();
    });
  }

  /** Removes the waiting events for which `remove` returns true. */
  private removeWaiting(remove: (job: Job) => boolean): void {
    for (const backlog of this.backlogs.values()) {
      const { waiting } = backlog;
      backlog.waiting = new Fifo();
      waiting.forEach(job => (remove(job) ? this.count(backlog, job, -1) : backlog.waiting.push(job)));
    }
  }

  private count(backlog: Backlog, { message, routes }: Job, sign: 1 | -1): void {
    routes[0]!.listing.meter.backlog += sign;
    backlog.bytes += sign * bytesOf(message);
    this.counters.waitingBytes += sign * bytesOf(message);
    this.counters.waiting += sign;
  }
}

function bytesOf({ payload, pattern }: GroupMessage): number {
  return payload.length + pattern.length + ENTRY_BYTES;
}
