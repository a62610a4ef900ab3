import type { GwyhEngine, MemberEvent, NodeId, PathState, UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { DeliveryParts } from '../delivery/messages/delivery-parts.js';
import { Delivery } from '../delivery/delivery.js';
import { Directory } from '../directory/directory.js';
import { JoinProgress } from '../directory/join-progress.js';
import type { Services } from '../directory/services.js';
import { Reachability } from '../load-balancing/reachability.js';
import { Kind, NO_BYTES } from '../messaging/messages.js';
import { Messenger } from '../messaging/messenger.js';
import type { MemberIdentity } from '../messaging/request-types.js';
import { Scheduler } from '../messaging/scheduler.js';
import type { EnginePump } from '../pump/engine-pump.js';
import type { Loss } from '../delivery/groups/lost-events.js';
import type { QueueGroups } from '../delivery/groups/queue-groups.js';
import { Requests, type RequestsHost } from '../requests/requests.js';
import { MAX_TIMEOUTS } from './graceful-leave.js';

const DRAIN_POLL_MS = 5;

/** What messaging needs from its node. */
interface MessagingHost
  extends RequestsHost, Omit<DeliveryParts, 'engine' | 'pump' | 'messenger' | 'scheduler' | 'directory' | 'join'> {
  tagsChanged(id: NodeId): void;
  readonly onLoss: (loss: Loss) => void;
}

/** Connects the users of unicast on a running node: the directory, direct events, queue groups and requests. */
export class Messaging {
  readonly directory: Directory;
  readonly events: Delivery;
  readonly groups: QueueGroups;
  readonly requests: Requests;
  private readonly scheduler: Scheduler;
  private readonly messenger: Messenger;
  readonly reachability: Reachability;
  private readonly join: JoinProgress;
  private draining: Promise<void> | undefined;

  constructor(
    self: MemberIdentity,
    private readonly settings: NodeSettings,
    private readonly engine: GwyhEngine,
    pump: EnginePump,
    services: Services,
    host: MessagingHost,
  ) {
    const { labels } = host;
    const scheduler = (this.scheduler = new Scheduler(settings.network));
    const messenger = (this.messenger = new Messenger(self, settings, engine, pump, this));
    const profileChanged = (id: NodeId, haveTagsChanged: boolean): void => {
      this.requests.routesChanged();
      this.events.profileChanged(id);
      this.groups.profileChanged(id);
      if (haveTagsChanged) host.tagsChanged(id);
    };
    const directory = (this.directory = new Directory(engine, messenger, scheduler, services, profileChanged, to =>
      this.groups.emitter.sendVacancies(to),
    ));
    const reachability = new Reachability(settings, labels, engine, scheduler, id => this.abandon(id, false));
    this.reachability = reachability;
    this.join = new JoinProgress(engine, scheduler, () => pump.drainSoon());
    const shared = { engine, messenger, scheduler, directory, join: this.join };
    this.requests = new Requests(settings, { ...shared, reachability }, services, host);
    this.events = new Delivery(settings, { ...this.requests.parts, ...host, ...shared, pump }, services);
    this.groups = this.events.groups;
  }

  receive(message: UnicastEvent): void {
    const { from, kind, body } = message;
    const { requests } = this;
    switch (kind) {
      case Kind.request:
      case Kind.cancel:
      case Kind.keepAlive:
      case Kind.drainingAck:
        if (this.events.receiver.holdRequest(message, requests.serve)) return;
        return requests.serve(message);
      case Kind.oneWay:
        return requests.serve(message);
      case Kind.draining:
        this.reachability.markDraining(from);
        return requests.memberDraining(from);
      case Kind.have:
      case Kind.want:
      case Kind.profiles:
        if (!this.directory.receive(from, kind, body ?? NO_BYTES)) this.engine.context.counters.drop('malformed');
        return;
      default:
        if (!this.events.receive(message) && !this.groups.receive(message)) requests.client.receive(message);
    }
  }

  beforeRequest(to: NodeId): void {
    this.events.sender.precede(to);
    this.groups.precede(to);
  }

  resumeWriters(): void {
    this.requests.server.replies.resume();
  }

  servicesChanged(): void {
    this.requests.routesChanged();
    this.directory.announceSoon();
  }

  ready(): void {
    this.join.ready(this.scheduler.now());
    this.events.ready(this.scheduler.now());
    this.groups.emitter.ready(this.scheduler.now());
  }

  memberChanged(event: MemberEvent): void {
    this.join.memberChanged(this.scheduler.now());
    this.requests.routesChanged();
    this.directory.memberChanged(event.member.id);
    this.reachability.memberChanged(event);
    this.events.memberChanged(event);
    this.groups.memberChanged(event);
  }

  pathChanged(id: NodeId, state: PathState): void {
    this.reachability.pathChanged(id, state);
    this.events.pathChanged(id, state);
    this.groups.pathChanged(id, state);
    this.requests.pathChanged(id, state);
  }

  /** Discards the stream to a member, together with all requests that depend on it. */
  abandon(id: NodeId, isUnsupported: boolean): void {
    this.events.receiver.reportIncomplete(id);
    this.messenger.abandon(id);
    this.reachability.abandoned(id, isUnsupported);
    this.requests.routesChanged();
    this.directory.abandoned(id, isUnsupported);
    this.events.pathChanged(id, undefined);
    this.groups.abandoned(id);
    this.requests.abandoned(id, isUnsupported);
  }

  /** Waits for running handlers, after `Services.drain()`. */
  drain(): Promise<void> {
    return (this.draining ??= this.awaitHandlers());
  }

  /** Lets open requests finish within `closeTimeoutMs`, then fails the rest. */
  async close(): Promise<void> {
    const deadline = this.scheduler.now() + this.settings.closeTimeoutMs;
    await this.drain();
    await this.waitWhile(() => this.requests.hasUnfinishedCalls, deadline);
    this.requests.close();
    this.groups.beginHandover();
  }

  /** Hands the events for groups and services over ahead of `close()`, and gives up those that no member takes. */
  async settleEvents(): Promise<void> {
    const { groups, scheduler } = this;
    const { closeTimeoutMs } = this.settings;
    const limit = scheduler.now() + MAX_TIMEOUTS * closeTimeoutMs;
    groups.beginHandover();
    for (let pending = Infinity; groups.pending > 0 && groups.pending < pending;) {
      pending = groups.pending;
      await this.waitWhile(() => groups.pending >= pending, Math.min(limit, scheduler.now() + closeTimeoutMs));
    }
    groups.giveUpEvents();
  }

  stop(): void {
    this.events.stop();
    this.scheduler.stop();
  }

  private async awaitHandlers(): Promise<void> {
    const { server } = this.requests;
    server.notifyCallers();
    this.groups.beginDrain();
    server.refuseWaiting();
    await this.waitWhile(
      () => server.size > 0 || server.isAwaitingCallers || this.groups.isDraining,
      this.scheduler.now() + this.settings.closeTimeoutMs,
    );
  }

  private async waitWhile(condition: () => boolean, deadline: number): Promise<void> {
    while (condition() && this.scheduler.now() < deadline) await this.pause(DRAIN_POLL_MS);
  }

  private pause(ms: number): Promise<void> {
    const { network } = this.settings;
    return new Promise(resolve => void network.schedule(network.now() + ms, () => resolve()));
  }
}
