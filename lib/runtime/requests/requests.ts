import type { GwyhEngine, NodeId, PathState, UnicastEvent } from '../../engine/index.js';
import { GwyhClosedError } from '../base/errors.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { Directory } from '../directory/directory.js';
import type { JoinProgress } from '../directory/join-progress.js';
import type { Services } from '../directory/services.js';
import { Router } from '../load-balancing/router.js';
import type { MemberInfo } from '../members/member-info.js';
import { Kind, NO_BYTES } from '../messaging/messages.js';
import type { FindMembersOptions, MemberResult, ReplyObserver, RequestAllOptions } from '../messaging/request-types.js';
import type { AvoidedMember } from '../statistics/statistics-types.js';
import type { MemberLabels } from '../warnings/member-labels.js';
import { AllCaller } from './call-all.js';
import { CallStatistics } from './call-statistics.js';
import type { CallMode } from './call.js';
import { OneWaySender } from './one-way-sender.js';
import type { Query } from './query.js';
import { type ClientParts, RequestClient } from './request-client.js';
import { GwyhTimeoutError } from './request-errors.js';
import { RequestServer } from './request-server.js';
import { SharedPatterns } from './shared-patterns.js';
import { WaitList } from './wait-list.js';

/** What requests need from their node. */
export interface RequestsHost {
  /** Describes a live member, or the node itself. */
  describe(id: NodeId): MemberInfo;
  readonly labels: MemberLabels;
  /** Why the node may have found no cluster, and what to check. */
  explainIsolation(): string;
  readonly onListenerError: (error: unknown) => void;
}

/** What they share with events. */
interface SharedParts extends Pick<ClientParts, 'messenger' | 'scheduler' | 'reachability'> {
  readonly engine: GwyhEngine;
  readonly directory: Directory;
  readonly join: JoinProgress;
}

/** Makes and serves the requests of a running node. */
export class Requests {
  readonly parts: ClientParts;
  readonly client: RequestClient;
  readonly server: RequestServer;
  private readonly allCaller: AllCaller;
  private readonly oneWay: OneWaySender;
  private isClosed = false;

  constructor(settings: NodeSettings, shared: SharedParts, services: Services, host: RequestsHost) {
    const { engine, messenger, scheduler, directory, reachability, join } = shared;
    const { onListenerError } = host;
    const parts: ClientParts = (this.parts = {
      messenger,
      scheduler,
      reachability,
      router: new Router(messenger.self, engine, directory, reachability, join, query =>
        this.server.servesOwnCall(query.service),
      ),
      waitList: new WaitList(scheduler, now => Number(join.isJoining(now)) + 2 * Number(join.knowsAllMembers(now))),
      statistics: new CallStatistics(services.meters, directory),
      directory,
      sharedPatterns: new SharedPatterns(directory, settings.logger),
      describe: id => host.labels.labelOf(id),
      joinError: ({ service }) =>
        new GwyhTimeoutError(service.name, undefined, `this node has not joined a cluster. ${host.explainIsolation()}`),
      onListenerError,
    });
    this.client = new RequestClient(settings, parts);
    this.allCaller = new AllCaller(engine, this.client, parts, join, directory, {
      describe: id => host.describe(id),
      tagsOf: id => directory.profileOf(id).tags,
    });
    this.server = new RequestServer(settings.maxMessageBytes, engine, messenger, scheduler, services, onListenerError);
    this.oneWay = new OneWaySender(engine, messenger, directory, parts);
  }

  get metrics(): Record<string, number> {
    const { client, server } = this;
    return { ...client.counters, ...server.counters, requestsPending: client.size, requestsRunning: server.size };
  }

  get avoided(): AvoidedMember[] {
    return this.parts.router.avoided(this.parts.scheduler.now());
  }

  /** Whether a reply or an acknowledgement is still to come. */
  get hasUnfinishedCalls(): boolean {
    return this.client.isAwaitingReply || this.server.hasUnackedReplies || this.oneWay.hasUnacked;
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

  readonly serve = (message: UnicastEvent): void => this.server.receive(message);

  routesChanged(): void {
    this.parts.router.invalidate();
    this.parts.sharedPatterns.invalidate();
    this.parts.waitList.wake();
  }

  memberDraining(id: NodeId): void {
    this.routesChanged();
    this.client.avoid(id);
    this.parts.messenger.send(id, Kind.drainingAck, 0, NO_BYTES, this.client.lastLaneTo(id));
  }

  pathChanged(id: NodeId, state: PathState): void {
    if (state === 'responsive') this.parts.waitList.wake();
    else if (state === 'silent') this.client.avoid(id);
    else this.client.cut(id);
  }

  /** The stream to the member was discarded. */
  abandoned(id: NodeId, isUnsupported: boolean): void {
    this.oneWay.abandoned(id);
    // Before any listener runs: it could complete a reply stream that now has a hole.
    const served = this.server.detach(id);
    this.client.abandoned(id, isUnsupported);
    for (const request of served) request.cancel();
  }

  /** Fails the open requests. */
  close(): void {
    this.isClosed = true;
    this.allCaller.close();
    this.client.close();
    this.server.close();
  }

  private assertOpen(): void {
    if (this.isClosed) throw new GwyhClosedError('The node was closed.');
  }
}
