import { isPromise } from '../../runtime/base/is-promise.js';
import type { GwyhNode } from '../../runtime/index.js';
import type { InvalidateSettings } from '../base/cache-options.js';
import type { Invalidation } from '../base/invalidation.js';
import { momentOf } from '../base/moment.js';
import type { BusClient } from '../bus/bus-client.js';
import { ChangeSet } from './change-set.js';
import type { RecentInvalidations } from './recent-invalidations.js';
import { currentScope, runInScope } from './scope.js';
import { MAX_REPEATS, type Repeat, Transaction } from './transaction.js';

/** More at once could fill the send queue, which clears the other instances' caches. */
const REPEATS_AT_ONCE = 500;

/** The side of a `GwyhCache` that code uses which changes the source: invalidations, write methods and transactions. */
export class Writer {
  constructor(
    private readonly node: GwyhNode,
    private readonly client: BusClient,
    private readonly recent: RecentInvalidations,
  ) {}

  invalidate(invalidation: Invalidation, settings: InvalidateSettings): Promise<void> {
    const transaction = currentScope(this.node).transaction?.running;
    if (transaction === undefined) return this.client.invalidate(invalidation, settings);
    transaction.repeatAtEnd(invalidation, settings);
    // Until the commit, others can load the old value again, so a confirmation would only hold the connection.
    return this.client.invalidate(invalidation);
  }

  /** Runs a method that these invalidations will follow. */
  async write(invalidations: readonly Invalidation[], method: () => Promise<unknown>): Promise<unknown> {
    const scope = currentScope(this.node);
    const changes = new ChangeSet();
    for (const invalidation of invalidations) changes.add(invalidation);
    const writes = [...scope.writes.filter(write => !write.isEmpty), changes];
    scope.transaction?.noteWrite();
    try {
      return await runInScope(this.node, { ...scope, writes }, method);
    } catch (error) {
      scope.transaction?.noteFailure();
      throw error;
    } finally {
      changes.clear();
    }
  }

  /** Returns a promise only if `work` does, because the transactions of some SQLite drivers are synchronous. */
  transaction(work: () => unknown, { reportsRollback }: { reportsRollback: boolean }): unknown {
    const scope = currentScope(this.node);
    const transaction = new Transaction(scope.transaction?.running, momentOf(this.node.clock), reportsRollback);
    if (scope.writes.some(write => !write.isEmpty)) transaction.noteWrite();
    this.recent.sequences.rememberIds();
    let result: unknown;
    try {
      result = runInScope(this.node, { ...scope, transaction }, () => startIfLazy(work()));
    } catch (error) {
      void this.endAfterFailure(transaction);
      throw error;
    }
    if (isPromise(result)) return this.endAfter(result, transaction);
    this.end(transaction).catch(() => undefined);
    return result;
  }

  private async endAfter(work: PromiseLike<unknown>, transaction: Transaction): Promise<unknown> {
    let result: unknown;
    try {
      result = await work;
    } catch (error) {
      await this.endAfterFailure(transaction);
      throw error;
    }
    await this.end(transaction);
    return result;
  }

  /** Does not reject, because the caller needs the transaction's own error. */
  private async endAfterFailure(transaction: Transaction): Promise<void> {
    transaction.noteFailure();
    await this.end(transaction).catch(() => undefined);
  }

  /** Runs in the scope around the transaction, so an outer transaction will repeat the invalidations once more. */
  private async end(transaction: Transaction): Promise<void> {
    if (transaction.hasOverflowed) {
      this.client.warn(
        'transaction',
        `A transaction has invalidated over ${MAX_REPEATS} keys or tags, so the caches of all instances are cleared ` +
          'instead. Give those entries a tag, and invalidate that.',
      );
    }
    const repeats = transaction.end();
    const errors: unknown[] = [];
    const repeat = async ([invalidation, settings]: Repeat): Promise<void> => {
      try {
        // After one failed confirmation, further ones would each wait for the same member.
        await this.invalidate(invalidation, errors.length === 0 ? settings : {});
      } catch (error) {
        // Any other failure has been logged. As an error, it would look like a rollback.
        if (settings.confirm) errors.push(error);
      }
    };
    while (repeats.length > 0) await Promise.all(repeats.splice(0, REPEATS_AT_ONCE).map(repeat));
    if (errors.length > 0) throw errors[0];
  }
}

/** The promises of some ORMs start their work in `then()`, which must be called within the scope. */
function startIfLazy(result: unknown): unknown {
  return isPromise(result) ? Promise.resolve(result) : result;
}
