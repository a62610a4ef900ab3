import type { Transaction } from './transaction.js';

/** For how long after the begin a helper may still return the transaction to its caller, ms. */
const HAND_OVER_MS = 10_000;

/** For how long code counts as part of a transaction that it has used, but not begun, ms. */
const BORROW_MS = 60_000;

/** Far more than a pool has connections. Bounds the transactions whose end is never seen. */
const MAX_OPEN = 1_000;

/** Stands for all code outside handlers and HTTP requests, because nothing tells one job from another. */
const JOBS = {};

const userOf = ({ handler, request }: Caller): object => handler ?? request ?? JOBS;

/** The async context of some code. */
export interface Caller {
  readonly handler?: { readonly running: unknown };
  /** Stands for an HTTP request, whose middleware and guards run before its handler. */
  readonly request?: object;
  /** The transactions that the code has begun, inherited or been given. A helper's do not reach its caller. */
  readonly manuals?: readonly ManualTransaction[];
  /** Whether this is a method of an ORM that keeps its transactions to itself. */
  readonly isOrmCall?: boolean;
}

/** What one cache remembers of a manual transaction. */
export type Part = { readonly nodeId: string; readonly transaction: Transaction; end(): Promise<void> };

/** By their handles, which are the libraries' own objects. */
export const openManuals = new Map<unknown, ManualTransaction>();

/**
 * A transaction without a callback. Which code is in it is a guess, and in doubt the guess is yes: that only costs loads.
 * For the same reason, it adds to the rechecks and replaces none.
 */
export class ManualTransaction {
  parts: readonly Part[] = [];
  /** TypeORM's can be released without a commit or rollback. */
  private handle: { readonly isReleased?: unknown } = {};
  private handOverEndsAt = 0;
  private readonly owner: object;
  /** Whether the code that uses the cache in it is known to hold it in its context. */
  private staysInContext: boolean;
  /** Until when each handler counts as part of it. */
  private readonly borrowers = new WeakMap<object, number>();

  constructor(
    origin: Caller,
    private readonly beginParts: (isStrict: boolean) => Part[],
  ) {
    this.owner = userOf(origin);
    this.staysInContext = origin.isOrmCall === true;
  }

  /** The transactions that a caller of the cache may be in. */
  static around(caller: Caller): ManualTransaction[] {
    const held = caller.manuals?.filter(each => each.isOpen) ?? [];
    const now = performance.now();
    for (const each of held) each.staysInContext = true;
    return [...openManuals.values()].filter(each => each.isOpen && each.mayInclude(userOf(caller), held, now));
  }

  get isOpen(): boolean {
    return this.parts.length > 0 && this.handle.isReleased !== true;
  }

  /** Whether the caller is the job or the handler that has begun it. */
  belongsTo(caller: Caller): boolean {
    return userOf(caller) === this.owner && (caller.manuals?.includes(this) || caller.handler?.running !== undefined);
  }

  /** Call once the database has begun it, in the context of the code that has asked for that. */
  open(handle: object, isStrict: boolean): void {
    for (const each of openManuals.values())
      if (!each.isOpen || each.handle === handle || openManuals.size >= MAX_OPEN) void each.end({ hasFailed: true });
    this.parts = this.beginParts(isStrict);
    this.handle = handle;
    this.handOverEndsAt = performance.now() + HAND_OVER_MS;
    openManuals.set(handle, this);
  }

  /** The caller queries on it, or passes it to a decorated method. */
  noteUse(caller: Caller): void {
    const user = userOf(caller);
    if (user !== this.owner || !caller.manuals?.includes(this)) this.borrowers.set(user, performance.now() + BORROW_MS);
  }

  noteFailure(): void {
    for (const { transaction } of this.parts) transaction.noteFailure();
  }

  /** Never rejects, because the caller would take that for a failed commit. The client logs a failure. */
  async end({ hasFailed }: { hasFailed: boolean }): Promise<void> {
    if (hasFailed) this.noteFailure();
    const { parts } = this;
    this.parts = [];
    if (parts.length > 0) openManuals.delete(this.handle);
    await Promise.allSettled(parts.map(part => part.end()));
  }

  private mayInclude(user: object, held: readonly ManualTransaction[], now: number): boolean {
    if (now < (this.borrowers.get(user) ?? 0)) return true;
    // A middleware passes its context on to the handler. So does a server to all of its requests, which must not last.
    if (held.includes(this)) return user === this.owner || now < this.handOverEndsAt;
    return user === this.owner && held.length === 0 && !this.staysInContext && now < this.handOverEndsAt;
  }
}
