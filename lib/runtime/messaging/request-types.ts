import type { NodeId } from '../../engine/index.js';
import type { Tags } from '../config/tags.js';
import type { MemberInfo } from '../members/member-info.js';

/**
 * The caller of a request, or the member that answers it.
 *
 * @publicApi
 */
export interface MemberIdentity {
  /** The node's id, which is new at each start. */
  readonly id: NodeId;
  /** The node's `zone` option. */
  readonly zone: string;
}

/**
 * Options of `GwyhNode.serve()`.
 *
 * @publicApi
 */
export interface ServeOptions {
  /** Keeps a library's names apart from all others. `nest` and those that start with `gwyh` are reserved. Default: `''`. */
  readonly namespace?: string;
  /** Whether the name is a pattern with `*` and `>`. An exact name wins, then the first pattern. Default: false. */
  readonly wildcards?: boolean;
  /**
   * If false, other nodes are not told of the name, and reach it with `member` or `advertised: false`. It stays
   * available while the node drains. Default: true.
   */
  readonly advertise?: boolean;
  /** Whether `findMembers()` lists this node until it leaves, even while it drains and refuses requests. Default: false. */
  readonly listWhileDraining?: boolean;
  /** @internal Whether a closing node runs the handler until it has left. Nothing waits, so it must reply at once. */
  readonly answerWhileLeaving?: boolean;
  /** @internal How many requests the handler takes at a time, each until its promise settles. Default: no limit. */
  readonly concurrency?: number | undefined;
  /** @internal Counts the requests that wait for the handler. */
  readonly waiting?: { begin(): void; end(): void };
}

/**
 * Returned bytes are passed to `request.end()`, and a thrown error to `request.fail()`. If the handler returns nothing,
 * the request stays open until one of them is called.
 *
 * @publicApi
 */
export type RequestHandler = (request: IncomingRequest) => void | Uint8Array | Promise<void | Uint8Array>;

/**
 * A request being served. Its methods copy their payload, never throw, and do nothing once the request is over.
 *
 * @publicApi
 */
export interface IncomingRequest {
  /** The requested name, also when a pattern matched it. */
  readonly name: string;
  /** The bytes that the caller sent. */
  readonly payload: Uint8Array;
  /** The caller. */
  readonly from: MemberIdentity;
  /** True if the caller cancelled, timed out or was lost, a reply could not be sent, or this node closed. */
  readonly isCancelled: boolean;
  /** Aborts on cancellation. */
  readonly signal: AbortSignal;
  /** Like `signal`, but cheaper. Calls the listener at once if the request is already cancelled. */
  onCancel(listener: () => void): void;
  /** Sends one reply of a stream. If it returns false, await `drained()` and check `isCancelled`. */
  write(payload: Uint8Array): boolean;
  /** Resolves when more can be written, or the request is over. */
  drained(): Promise<void>;
  /** Completes the request, with an optional last reply. */
  end(payload?: Uint8Array): void;
  /** Gives the caller a GwyhRemoteError with the error's message. */
  fail(error: unknown): void;
}

/**
 * Options of `GwyhNode.request()` and `GwyhNode.requestStream()`.
 *
 * @publicApi
 */
export interface RequestOptions {
  /** The namespace in which the name is served. Default: `''`. */
  readonly namespace?: string;
  /** Milliseconds until the first reply; for `requestAll()`, until the last. Default: `requestTimeoutMs`. */
  readonly timeoutMs?: number;
  /** Only members in one of these zones. */
  readonly zones?: readonly string[];
  /** Only members that have all of these tags. */
  readonly tags?: Tags;
  /** Only members with this `service` option. */
  readonly service?: string;
  /** Only this member, whether or not it advertises the name. */
  readonly member?: NodeId;
  /** If false, every member is assumed to serve the name. Default: true. */
  readonly advertised?: boolean;
  /**
   * Lets a second member run the handler too if the first falls silent before it replies, so that a crash does not fail the
   * request. The first reply wins. No effect with `member`, or on `requestAll()`. Default: false.
   */
  readonly idempotent?: boolean;
  /** Cancels the request, which then fails with the signal's reason. */
  readonly signal?: AbortSignal;
}

/**
 * Options of `GwyhNode.requestAll()`.
 *
 * @publicApi
 */
export interface RequestAllOptions extends RequestOptions {
  /** Called with each result as it arrives. */
  readonly onResult?: (result: MemberResult) => void;
  /** Whether this node is asked too. Default: true. */
  readonly includeSelf?: boolean;
}

/**
 * Options of `GwyhNode.findMembers()`.
 *
 * @publicApi
 */
export type FindMembersOptions = Pick<RequestAllOptions, 'namespace' | 'timeoutMs' | 'signal' | 'includeSelf'>;

/**
 * The result of `GwyhNode.request()`.
 *
 * @publicApi
 */
export interface Reply {
  /** The member that replied. */
  readonly member: MemberIdentity;
  /** Empty if the handler ended without a reply. */
  readonly payload: Uint8Array;
}

/**
 * Receives replies in order, then either `complete()` or `error()`.
 *
 * @publicApi
 */
export interface ReplyObserver {
  /** Called for each reply, in order. */
  next(payload: Uint8Array, member: MemberIdentity): void;
  /** Called if the request fails. Nothing follows it. */
  error(error: Error): void;
  /** Called after the last reply. */
  complete(member: MemberIdentity): void;
}

/**
 * A member's last reply (empty if it sent none), or its error.
 *
 * @publicApi
 */
export type MemberResult =
  | { readonly member: MemberInfo; readonly payload: Uint8Array; readonly error?: undefined }
  | { readonly member: MemberInfo; readonly error: Error; readonly payload?: undefined };
