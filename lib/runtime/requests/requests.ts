import type { GwyhEngine, MemberEvent, NodeId, PathState, UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { Tags } from '../config/tags.js';
import type { EnginePump } from '../pump/engine-pump.js';
import type { EmitWaits } from '../pump/emit-waits.js';
import { GwyhClosedError } from '../base/errors.js';
import type { MemberLabels } from '../warnings/member-labels.js';
import type { MemberInfo } from '../members/member-info.js';
import type { AvoidedMember } from '../statistics/statistics-types.js';
import { AllCaller } from './call-all.js';
import { CallStatistics } from './call-statistics.js';
import type { CallMode } from './call.js';
import { Directory } from '../directory/directory.js';
import type { DirectParts } from '../direct/direct-parts.js';
import { EventRouting } from '../direct/event-routing.js';
import { QueueGroups } from '../queue-groups/queue-groups.js';
import { JoinProgress } from '../directory/join-progress.js';
import { Kind, NO_BYTES } from '../messaging/messages.js';
import { Messenger } from '../messaging/messenger.js';
import { OneWaySender } from './one-way-sender.js';
import type { Query } from './query.js';
import { Reachability } from '../load-balancing/reachability.js';
import { type ClientParts, RequestClient } from './request-client.js';
import { GwyhTimeoutError } from './request-errors.js';
import { RequestServer } from './request-server.js';
import type {
  FindMembersOptions,
  MemberIdentity,
  MemberResult,
  ReplyObserver,
  RequestAllOptions,
} from '../messaging/request-types.js';
import { Router } from '../load-balancing/router.js';
import { Scheduler } from '../messaging/scheduler.js';
import type { Services } from '../directory/services.js';
import { WaitList } from './wait-list.js';

const DRAIN_POLL_MS = 5;

/** What requests need from their node. */
interface RequestsHost {
  /** Describes a live member, or the node itself. */
  describe(id: NodeId): MemberInfo;
  readonly labels: MemberLabels;
  readonly waits: EmitWaits;
  tagsChanged(id: NodeId): void;
  /** Why the node may have found no cluster, and what to check. */
  explainIsolation(): string;
  readonly onListenerError: (error: unknown) => void;
  readonly events: Omit<DirectParts, 'engine' | 'pump' | 'messenger' | 'scheduler' | 'directory' | 'join'>;
}

/** Connects the parts that implement requests, queue groups and tags on a running node. */
export class Requests {
  readonly events: EventRouting;
  readonly groups: QueueGroups;
  readonly directory: Directory;
  private readonly scheduler: Scheduler;
  private readonly messenger: Messenger;
  private readonly reachability: Reachability;
  private readonly join: JoinProgress;
  private readonly router: Router;
  private readonly waitList: WaitList;
  private readonly allCaller: AllCaller;
  private readonly client: RequestClient;
  private readonly server: RequestServer;
  private readonly oneWay: OneWaySender;
  private draining: Promise<void> | undefined;
  private isClosed = false;

  constructor(
    self: MemberIdentity,
    private readonly settings: NodeSettings,
    private readonly engine: GwyhEngine,
    pump: EnginePump,
    services: Services,
    host: RequestsHost,
  ) {
    const scheduler = (this.scheduler = new Scheduler(settings.network));
    const messenger = (this.messenger = new Messenger(self, settings, engine, pump, this));
    this.directory = new Directory(engine, messenger, scheduler, services, (id, haveTagsChanged) => {
      this.routesChanged();
      this.events.profileChanged(id);
      this.groups.profileChanged(id);
      if (haveTagsChanged) host.tagsChanged(id);
    });
    const reachability = (this.reachability = new Reachability(settings, host.labels, engine, scheduler, id =>
      this.abandon(id, false),
    ));
    const join = (this.join = new JoinProgress(engine, scheduler.now()));
    this.router = new Router(self, engine, this.directory, reachability, join, query =>
      this.server.servesOwnCall(query.service),
    );
    this.waitList = new WaitList(scheduler, now => Number(join.isJoining(now)) + 2 * Number(join.knowsAllMembers(now)));
    const parts: ClientParts = {
      messenger,
      scheduler,
      reachability,
      router: this.router,
      waitList: this.waitList,
      statistics: new CallStatistics(services.meters, this.directory),
      describe: id => host.labels.labelOf(id),
      joinError: ({ service }) =>
        new GwyhTimeoutError(service.name, undefined, `this node has not joined a cluster. ${host.explainIsolation()}`),
      onListenerError: host.onListenerError,
    };
    this.client = new RequestClient(settings, parts);
    this.allCaller = new AllCaller(engine, this.client, parts, join, this.directory, {
      describe: id => host.describe(id),
      tagsOf: id => this.tagsOf(id),
    });
    this.server = new RequestServer(
      settings.maxMessageBytes,
      engine,
      messenger,
      scheduler,
      services,
      host.onListenerError,
    );
    this.oneWay = new OneWaySender(engine, messenger, this.directory, parts);
    this.events = new EventRouting(settings, {
      ...host.events,
      engine,
      pump,
      messenger,
      scheduler,
      join,
      directory: this.directory,
    });
    const { labels, waits } = host;
    const { directory } = this;
    this.groups = new QueueGroups(settings, { ...parts, engine, join, directory, labels, waits }, services);
  }

  get metrics(): Record<string, number> {
    const { client, server } = this;
    return { ...client.counters, ...server.counters, requestsPending: client.size, requestsRunning: server.size };
  }

  get avoided(): AvoidedMember[] {
    return this.router.avoided(this.scheduler.now());
  }

  tagsOf(id: NodeId): Tags {
    return this.directory.profileOf(id).tags;
  }

  /** Asks one member. Returns a function that cancels. Throws a GwyhClosedError or a GwyhQueueFullError. */
  call(query: Query, mode: CallMode, observer: ReplyObserver): () => void {
    this.assertOpen();
    const call = this.client.start(query, mode, observer);
    return () => this.client.cancel(call);
  }

  /** Asks every matching member, as soon as the member list is complete. */
  async callAll(query: Query, options: RequestAllOptions): Promise<MemberResult[]> {
    this.assertOpen();
    return this.allCaller.call(query, options);
  }

  async findMembers(query: Query, options: FindMembersOptions): Promise<MemberInfo[]> {
    this.assertOpen();
    return this.allCaller.find(query, options);
  }

  sendTo(member: NodeId, query: Query): void {
    this.assertOpen();
    this.oneWay.send(member, query);
  }

  receive(message: UnicastEvent): void {
    const { from, kind, body } = message;
    switch (kind) {
      case Kind.request:
      case Kind.cancel:
      case Kind.keepAlive:
      case Kind.drainingAck:
        if (this.events.receiver.holdRequest(message, this.serve)) return;
        return this.server.receive(message);
      case Kind.oneWay:
        return this.server.receive(message);
      case Kind.draining:
        this.reachability.markDraining(from);
        this.routesChanged();
        this.client.avoid(from);
        return this.messenger.send(from, Kind.drainingAck, 0, NO_BYTES, this.client.lastLaneTo(from));
      case Kind.have:
      case Kind.want:
      case Kind.profiles:
        if (!this.directory.receive(from, kind, body ?? NO_BYTES)) this.engine.context.counters.drop('malformed');
        return;
      default:
        if (!this.events.receive(message) && !this.groups.receive(message)) this.client.receive(message);
    }
  }

  beforeRequest(to: NodeId): void {
    this.events.sender.precede(to);
    this.groups.precede(to);
  }

  resumeWriters(): void {
    this.server.replies.resume();
  }

  servicesChanged(): void {
    this.routesChanged();
    this.directory.announceSoon();
  }

  ready(): void {
    this.join.ready(this.scheduler.now());
    this.events.ready(this.scheduler.now());
    this.groups.emitter.ready(this.scheduler.now());
  }

  memberChanged(event: MemberEvent): void {
    this.join.memberChanged(this.scheduler.now());
    this.routesChanged();
    this.directory.memberChanged(event.member.id);
    this.reachability.memberChanged(event);
    this.events.memberChanged(event);
    this.groups.memberChanged(event);
  }

  pathChanged(id: NodeId, state: PathState): void {
    this.reachability.pathChanged(id, state);
    this.events.pathChanged(id, state);
    this.groups.pathChanged(id, state);
    if (state === 'responsive') this.waitList.wake();
    else if (state === 'silent') this.client.avoid(id);
    else this.client.cut(id);
  }

  /** Discards the stream to a member, together with all requests that depend on it. */
  abandon(id: NodeId, isUnsupported: boolean): void {
    this.messenger.abandon(id);
    this.reachability.abandoned(id, isUnsupported);
    this.routesChanged();
    this.directory.abandoned(id, isUnsupported);
    this.events.pathChanged(id, undefined);
    this.groups.abandoned(id);
    this.oneWay.abandoned(id);
    // Before any listener runs: it could complete a reply stream that now has a hole.
    const served = this.server.detach(id);
    this.client.abandoned(id, isUnsupported);
    for (const request of served) request.cancel();
  }

  /** Waits for running handlers, after `Services.drain()`. */
  drain(): Promise<void> {
    return (this.draining ??= this.awaitHandlers());
  }

  /** Lets open requests finish within `closeTimeoutMs`, then fails the rest. */
  async close(): Promise<void> {
    const deadline = this.scheduler.now() + this.settings.closeTimeoutMs;
    await this.drain();
    await this.waitWhile(
      () => this.client.isAwaitingReply || this.server.hasUnackedReplies || this.oneWay.hasUnacked,
      deadline,
    );
    this.isClosed = true;
    this.allCaller.close();
    this.client.close();
    this.server.close();
    this.groups.beginHandover();
  }

  stop(): void {
    this.groups.stop();
    this.scheduler.stop();
  }

  private async awaitHandlers(): Promise<void> {
    const { server, scheduler } = this;
    server.notifyCallers();
    this.groups.beginDrain();
    server.refuseWaiting();
    await this.waitWhile(
      () => server.size > 0 || server.isAwaitingCallers || this.groups.isDraining,
      scheduler.now() + this.settings.closeTimeoutMs,
    );
  }

  private readonly serve = (message: UnicastEvent): void => this.server.receive(message);

  private routesChanged(): void {
    this.router.invalidate();
    this.waitList.wake();
  }

  private assertOpen(): void {
    if (this.isClosed) throw new GwyhClosedError('The node was closed.');
  }

  private async waitWhile(condition: () => boolean, deadline: number): Promise<void> {
    while (condition() && this.scheduler.now() < deadline) await this.pause(DRAIN_POLL_MS);
  }

  private pause(ms: number): Promise<void> {
    const { network } = this.settings;
    return new Promise(resolve => void network.schedule(network.now() + ms, () => resolve()));
  }
}
