import { type NodeId, Timer } from '../../engine/index.js';
import { GwyhClosedError } from '../../shared/index.js';
import type { MemberInfo } from '../members/member-info.js';
import { isVisitor } from '../members/visitor.js';
import { type CallParts, failureError, type RequestParts } from './call.js';
import { NO_BYTES } from '../messaging/messages.js';
import type { Query } from './query.js';
import type { RequestClient } from './request-client.js';
import { GwyhBusyError, GwyhNoHandlerError } from './request-errors.js';
import type { FindMembersOptions, MemberResult, ReplyObserver, RequestAllOptions } from '../messaging/request-types.js';

/** The wait list's queues for calls that need the member list, and the profiles too. Those of single calls contain NUL. */
const ALL_MEMBERS = 'all';
const ALL_PROFILES = 'profiles';

/** How long after a member has come up `find()` waits for its profile, ms. */
const PROFILE_MS = 2_000;

export interface AskOptions extends RequestAllOptions {
  /** Receives the members that are about to be asked. */
  readonly onAsk?: (members: readonly MemberInfo[]) => void;
}

type Action<T> = (now: number) => Promise<T>;

/** Lists or asks every matching member, as soon as the member list is complete. */
export class AllCaller {
  private readonly waiting = new Set<(error: unknown) => void>();

  constructor(
    private readonly parts: Pick<RequestParts, 'describe' | 'join'> & CallParts,
    private readonly client: RequestClient,
  ) {}

  call(query: Query, options: RequestAllOptions): Promise<MemberResult[]> {
    const { engine, join, scheduler } = this.parts;
    const calls = engine.members.length + 1;
    // Only a call that waits can lose a member before it has asked.
    const listed = join.knowsAllMembers(scheduler.now()) ? [] : engine.members.map(({ id }) => this.parts.describe(id));
    return this.whenKnown(ALL_MEMBERS, query, options.signal, calls, now => this.gather(query, options, listed, now));
  }

  find(query: Query, { signal, includeSelf = true }: FindMembersOptions): Promise<MemberInfo[]> {
    return this.whenKnown(ALL_PROFILES, query, signal, 1, async () =>
      this.candidates(includeSelf)
        .filter(({ id }) => this.parts.directory.profileOf(id).catalog.serves(query.handler))
        .map(({ id }) => this.parts.describe(id)),
    );
  }

  close(): void {
    for (const fail of this.waiting) fail(new GwyhClosedError('The node was closed.'));
  }

  private async whenKnown<T>(
    queueId: string,
    query: Query,
    signal: AbortSignal | undefined,
    calls: number,
    action: Action<T>,
  ): Promise<T> {
    signal?.throwIfAborted();
    this.client.reserve(query, calls);
    try {
      return await this.wait(queueId, query, signal, action);
    } finally {
      this.client.release(query, calls);
    }
  }

  /** When to look again, or undefined if nothing is missing. */
  private unknownUntil(queueId: string, now: number): number | undefined {
    if (!this.parts.join.knowsAllMembers(now)) return Infinity;
    if (queueId === ALL_MEMBERS) return undefined;
    const awaited = this.parts.engine.members.filter(
      ({ id, changedAt }) => now < changedAt + PROFILE_MS && this.parts.directory.fetchIfUnknown(id, now),
    );
    return awaited.length === 0 ? undefined : awaited[0]!.changedAt + PROFILE_MS;
  }

  private wait<T>(queueId: string, query: Query, signal: AbortSignal | undefined, action: Action<T>): Promise<T> {
    const { scheduler, join } = this.parts;
    const { waitList } = this.client;
    const checkedAt = scheduler.now();
    const retryAt = this.unknownUntil(queueId, checkedAt);
    if (retryAt === undefined) return action(checkedAt);
    return new Promise((resolve, reject) => {
      const stopWaiting = (): void => {
        this.waiting.delete(fail);
        waitList.delete(queueId, waiter);
        scheduler.cancel(timer);
        signal?.removeEventListener('abort', abort);
      };
      const fail = (error: unknown): void => {
        stopWaiting();
        reject(error as Error);
      };
      const abort = (): void => fail(signal!.reason);
      const proceed = (now: number): undefined => {
        stopWaiting();
        resolve(action(now));
      };
      const timer = new Timer(now =>
        queueId === ALL_PROFILES && join.knowsAllMembers(now)
          ? proceed(now)
          : fail(failureError(this.parts, query, 'unjoined')),
      );
      const waiter = { retry: (now: number): number | undefined => this.unknownUntil(queueId, now) ?? proceed(now) };
      this.waiting.add(fail);
      waitList.add(queueId, waiter, retryAt, checkedAt);
      scheduler.at(timer, query.startedAt + query.timeoutMs);
      signal?.addEventListener('abort', abort);
    });
  }

  private candidates(includeSelf: boolean): { readonly id: NodeId }[] {
    return [...(includeSelf ? [this.parts.messenger.self] : []), ...this.parts.engine.members];
  }

  /** The matching members that have gone down since they were listed. Unlike those that left, they may still run. */
  private findLost(query: Query, listed: readonly MemberInfo[]): MemberInfo[] {
    const { engine, router, directory } = this.parts;
    return listed
      .filter(({ id }) => (query.member ?? id) === id && (engine.member(id)?.state ?? 'down') === 'down')
      .filter(member => router.matches(query, member))
      .map(member => ({ ...member, state: 'down', tags: directory.profileOf(member.id).tags }));
  }

  private gather(
    query: Query,
    options: AskOptions,
    listed: readonly MemberInfo[],
    now: number,
  ): Promise<MemberResult[]> {
    const { signal, onResult, includeSelf = true } = options;
    const members = this.candidates(includeSelf)
      .filter(({ id }) => (query.member ?? id) === id && this.parts.router.check(query, id, now) !== 'none')
      .map(({ id }) => this.parts.describe(id))
      .concat(this.findLost(query, listed))
      // A tool or an ending member may leave or stall at any time, which must not delay or fail the application's calls.
      .filter(member => query.member !== undefined || !(isVisitor(member) || this.parts.directory.isEnding(member.id)));
    if (members.length === 0) return Promise.resolve([]);
    options.onAsk?.(members);
    const cancellers: (() => void)[] = [];
    const results: MemberResult[] = [];
    let remaining = members.length;
    return new Promise((resolve, reject) => {
      const abort = (): void => {
        for (const cancel of cancellers) cancel();
        reject(signal!.reason as Error);
      };
      const settle = (result: MemberResult): void => {
        remaining--;
        if (remaining === 0) {
          signal?.removeEventListener('abort', abort);
          resolve(results);
        }
        if (this.isMismatch(query, result)) return;
        // The tags of a new member may have arrived in the meantime.
        const { tags } = this.parts.directory.profileOf(result.member.id);
        results.push({ ...result, member: { ...result.member, tags } });
        onResult?.(results.at(-1)!);
      };
      signal?.addEventListener('abort', abort, { once: true });
      for (const member of members) {
        // A result that is known at once may have made `onResult` abort.
        if (signal?.aborted) break;
        if (member.state === 'down') {
          settle({ member, error: failureError(this.parts, query, 'absent', member.id) });
          continue;
        }
        let payload = NO_BYTES;
        const observer: ReplyObserver = {
          next: reply => {
            payload = reply;
          },
          complete: () => settle({ member, payload }),
          error: error => settle({ member, error }),
        };
        cancellers.push(this.client.start({ ...query, member: member.id }, 'each', observer, now));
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
