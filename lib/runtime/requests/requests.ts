import type { GwyhEngine, MemberEvent, NodeId, UnicastEvent } from '../../engine/index.js';
import type { NodeSettings } from '../config/node-settings.js';
import type { Tags } from '../config/tags.js';
import type { EnginePump } from '../engine-pump.js';
import { GwyhClosedError } from '../errors.js';
import type { MemberInfo } from '../member-info.js';
import { isVisitor } from '../status/visitor.js';
import { Directory } from './directory.js';
import { Kind, NO_BYTES } from './messages.js';
import { Messenger } from './messenger.js';
import type { Query } from './query.js';
import { type Call, type CallMode, joinTimeout, RequestClient, ROUTE_RETRY_MS } from './request-client.js';
import { GwyhBusyError, GwyhNoHandlerError } from './request-errors.js';
import { RequestServer } from './request-server.js';
import type { MemberIdentity, MemberResult, ReplyObserver, RequestAllOptions } from './request-types.js';
import { Router } from './router.js';
import { Scheduler } from './scheduler.js';
import type { Services } from './services.js';

const DRAIN_POLL_MS = 5;

/** What requests need from their node. */
export interface RequestsHost {
  /** Describes a live member, or the node itself. */
  describe(id: NodeId): MemberInfo;
  tagsChanged(id: NodeId): void;
  readonly onListenerError: (error: unknown) => void;
}

/** Connects the parts that implement requests and tags on a running node. */
export class Requests {
  private readonly scheduler: Scheduler;
  private readonly messenger: Messenger;
  private readonly directory: Directory;
  private readonly router: Router;
  private readonly client: RequestClient;
  private readonly server: RequestServer;
  private draining: Promise<void> | undefined;
  private isClosed = false;

  constructor(
    private readonly self: MemberIdentity,
    private readonly settings: NodeSettings,
    private readonly engine: GwyhEngine,
    pump: EnginePump,
    services: Services,
    private readonly host: RequestsHost,
  ) {
    const scheduler = (this.scheduler = new Scheduler(settings.network));
    const messenger = (this.messenger = new Messenger(self, settings, engine, pump, this));
    this.directory = new Directory(engine, messenger, scheduler, services, (id, haveTagsChanged) => {
      this.router.invalidate();
      if (haveTagsChanged) host.tagsChanged(id);
    });
    this.router = new Router(self, engine, this.directory, scheduler.now());
    this.client = new RequestClient(settings, messenger, scheduler, this.router, host.onListenerError);
    this.server = new RequestServer(
      settings.maxMessageBytes,
      engine,
      messenger,
      scheduler,
      services,
      host.onListenerError,
    );
  }

  get metrics(): Record<string, number> {
    const { client, server } = this;
    return { ...client.counters, ...server.counters, requestsPending: client.size, requestsRunning: server.size };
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
    const calls = this.engine.members.length + 1;
    this.client.reserve(query, calls);
    try {
      for (;;) {
        this.assertOpen();
        options.signal?.throwIfAborted();
        const now = this.scheduler.now();
        if (this.router.knowsAllMembers(now)) return await this.gather(query, options, now);
        if (now - query.startedAt >= query.timeoutMs) throw joinTimeout(query);
        await this.pause(ROUTE_RETRY_MS);
      }
    } finally {
      this.client.release(query, calls);
    }
  }

  receive(message: UnicastEvent): void {
    const { from, kind, body } = message;
    switch (kind) {
      case Kind.request:
      case Kind.cancel:
      case Kind.keepAlive:
      case Kind.drainingAck:
        return this.server.receive(message);
      case Kind.draining:
        this.router.markDraining(from);
        return void this.messenger.send(from, Kind.drainingAck, 0);
      case Kind.have:
      case Kind.want:
      case Kind.profiles:
        if (!this.directory.receive(from, kind, body ?? NO_BYTES)) this.engine.context.counters.drop('malformed');
        return;
      default:
        return this.client.receive(message);
    }
  }

  resumeWriters(): void {
    this.server.resumeWriters();
  }

  servicesChanged(): void {
    this.router.invalidate();
    this.directory.announceSoon();
  }

  ready(): void {
    this.router.ready(this.scheduler.now());
  }

  memberChanged({ type, member: { id } }: MemberEvent): void {
    this.router.memberChanged(id, this.scheduler.now());
    this.directory.memberChanged(id);
    if (type === 'down' || type === 'left') this.abandon(id, false);
  }

  /** Discards the stream to a member, together with all requests that depend on it. */
  abandon(id: NodeId, isUnsupported: boolean): void {
    const sent = this.engine.unicast.progressOf(id)?.sent ?? Infinity;
    this.engine.unicast.abandon(id);
    this.directory.abandoned(id, isUnsupported);
    // Before any listener runs: it could complete a reply stream that now has a hole.
    const served = this.server.detach(id);
    this.client.abandoned(id, sent, isUnsupported);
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
    await this.waitWhile(() => this.client.isAwaitingReply || this.server.hasUnackedReplies, deadline);
    this.isClosed = true;
    this.client.close();
    this.server.close();
  }

  stop(): void {
    this.scheduler.stop();
  }

  private async awaitHandlers(): Promise<void> {
    const { server, scheduler } = this;
    server.notifyCallers();
    await this.waitWhile(
      () => server.size > 0 || server.isAwaitingCallers,
      scheduler.now() + this.settings.closeTimeoutMs,
    );
  }

  private gather(query: Query, options: RequestAllOptions, now: number): Promise<MemberResult[]> {
    const { signal, onResult, includeSelf = true } = options;
    const members = [...(includeSelf ? [this.self] : []), ...this.engine.members]
      .filter(({ id }) => (query.member ?? id) === id && this.router.check(query, id, now) !== 'none')
      .map(({ id }) => this.host.describe(id))
      // A tool may leave or stall at any time, which must not delay or fail the application's calls.
      .filter(member => query.member !== undefined || !isVisitor(member));
    if (members.length === 0) return Promise.resolve([]);
    const calls: Call[] = [];
    const results: MemberResult[] = [];
    let remaining = members.length;
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        for (const call of calls) this.client.cancel(call);
        reject(signal!.reason as Error);
      };
      const settle = (result: MemberResult): void => {
        if (--remaining === 0) {
          signal?.removeEventListener('abort', abort);
          resolve(results);
        }
        if (this.isMismatch(query, result)) return;
        // The tags of a new member may have arrived in the meantime.
        results.push({ ...result, member: { ...result.member, tags: this.tagsOf(result.member.id) } });
        onResult?.(results.at(-1)!);
      };
      signal?.addEventListener('abort', abort, { once: true });
      for (const member of members) {
        let payload = NO_BYTES;
        const observer: ReplyObserver = {
          next: reply => void (payload = reply),
          complete: () => settle({ member, payload }),
          error: error => settle({ member, error }),
        };
        calls.push(this.client.start({ ...query, member: member.id }, 'each', observer));
      }
    });
  }

  /** Whether the member turned out not to match the query, so that its refusal is not a result. */
  private isMismatch(query: Query, { member, error }: MemberResult): boolean {
    if (error instanceof GwyhNoHandlerError && query.mustAdvertise) return true;
    const isRefusal = error instanceof GwyhNoHandlerError || error instanceof GwyhBusyError;
    return isRefusal && this.router.check(query, member.id, this.scheduler.now()) === 'none';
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
