import { type GwyhEngine, type NodeId, Timer } from '../../engine/index.js';
import type { Tags } from '../config/tags.js';
import { GwyhClosedError } from '../errors.js';
import type { MemberInfo } from '../member-info.js';
import { isVisitor } from '../status/visitor.js';
import type { Call } from './call.js';
import type { JoinProgress } from './join-progress.js';
import { NO_BYTES } from './messages.js';
import type { Query } from './query.js';
import type { ClientParts, RequestClient } from './request-client.js';
import { GwyhBusyError, GwyhNoHandlerError } from './request-errors.js';
import type { MemberResult, ReplyObserver, RequestAllOptions } from './request-types.js';

/** The wait list's key for calls that need the member list. Those of single calls contain NUL. */
const ALL_MEMBERS = 'all';

export interface MemberDescriber {
  /** Describes a live member, or the node itself. */
  describe(id: NodeId): MemberInfo;
  tagsOf(id: NodeId): Tags;
}

/** Asks every matching member, as soon as the member list is complete. */
export class AllCaller {
  private readonly waiting = new Set<(error: unknown) => void>();

  constructor(
    private readonly engine: GwyhEngine,
    private readonly client: RequestClient,
    private readonly parts: ClientParts,
    private readonly join: JoinProgress,
    private readonly members: MemberDescriber,
  ) {}

  async call(query: Query, options: RequestAllOptions): Promise<MemberResult[]> {
    options.signal?.throwIfAborted();
    const calls = this.engine.members.length + 1;
    this.client.reserve(query, calls);
    try {
      const now = this.parts.scheduler.now();
      return await (this.join.knowsAllMembers(now)
        ? this.gather(query, options, now)
        : this.gatherLater(query, options));
    } finally {
      this.client.release(query, calls);
    }
  }

  close(): void {
    for (const fail of this.waiting) fail(new GwyhClosedError('The node was closed.'));
  }

  private gatherLater(query: Query, options: RequestAllOptions): Promise<MemberResult[]> {
    const { scheduler, waitList } = this.parts;
    const { signal } = options;
    return new Promise((resolve, reject) => {
      const stopWaiting = (): void => {
        this.waiting.delete(fail);
        waitList.delete(ALL_MEMBERS, waiter);
        scheduler.cancel(timer);
        signal?.removeEventListener('abort', abort);
      };
      const fail = (error: unknown): void => {
        stopWaiting();
        reject(error as Error);
      };
      const abort = (): void => fail(signal!.reason);
      const timer = new Timer(() => fail(this.parts.joinError(query)));
      const waiter = {
        retry: (now: number): number | undefined => {
          if (!this.join.knowsAllMembers(now)) return Infinity;
          stopWaiting();
          return void resolve(this.gather(query, options, now));
        },
      };
      this.waiting.add(fail);
      waitList.add(ALL_MEMBERS, waiter, Infinity);
      scheduler.at(timer, query.startedAt + query.timeoutMs);
      signal?.addEventListener('abort', abort);
    });
  }

  private gather(query: Query, options: RequestAllOptions, now: number): Promise<MemberResult[]> {
    const { signal, onResult, includeSelf = true } = options;
    const members = [...(includeSelf ? [this.parts.messenger.self] : []), ...this.engine.members]
      .filter(({ id }) => (query.member ?? id) === id && this.parts.router.check(query, id, now) !== 'none')
      .map(({ id }) => this.members.describe(id))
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
        results.push({ ...result, member: { ...result.member, tags: this.members.tagsOf(result.member.id) } });
        onResult?.(results.at(-1)!);
      };
      signal?.addEventListener('abort', abort, { once: true });
      for (const member of members) {
        // A result that is known at once may have made `onResult` abort.
        if (signal?.aborted) break;
        let payload = NO_BYTES;
        const observer: ReplyObserver = {
          next: reply => void (payload = reply),
          complete: () => settle({ member, payload }),
          error: error => settle({ member, error }),
        };
        calls.push(this.client.start({ ...query, member: member.id }, 'each', observer, now));
      }
    });
  }

  /** Whether the member turned out not to match the query, so that its refusal is not a result. */
  private isMismatch(query: Query, { member, error }: MemberResult): boolean {
    if (error instanceof GwyhNoHandlerError && query.mustAdvertise) return true;
    const isRefusal = error instanceof GwyhNoHandlerError || error instanceof GwyhBusyError;
    return isRefusal && this.parts.router.check(query, member.id, this.parts.scheduler.now()) === 'none';
  }
}
