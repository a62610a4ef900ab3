import { maxLoads } from '../base/cache-options.js';
import { type Moment, momentOf } from '../base/moment.js';
import { isAbortError } from './abort-error.js';
import { keyTag } from '../entries/dependencies.js';
import type { EntryStore } from '../entries/entry-store.js';
import { Load, type LoadParts } from './load.js';
import type { LoadOutcome } from '../entries/outcome.js';
import type { Read } from '../entries/read.js';
import type { Reader } from './reader.js';
import { isChanging } from '../writing/scope.js';
import type { Transaction } from '../writing/transaction.js';

interface Running {
  readonly load: Load;
  /** The load's own start. Its `since` is the transaction's. */
  readonly start: Moment;
}

/**
 * The loads in transactions. Only readers of the same transaction share one: it may see rows that are not committed, and
 * a load from outside may be waiting for this transaction's connection.
 */
export class TransactionLoads {
  private readonly byAttempt = new WeakMap<object, Map<string, Running>>();

  constructor(
    private readonly parts: LoadParts,
    private readonly entries: EntryStore,
  ) {}

  load(reader: Reader, transaction: Transaction): Promise<LoadOutcome> {
    const running = this.findRunning(reader.read, transaction);
    return running === undefined ? this.start(reader, transaction) : this.join(running, reader, transaction);
  }

  private findRunning({ id }: Read, transaction: Transaction): Running | undefined {
    const running = this.loadsOf(transaction)?.get(id);
    if (running?.load.outcome === undefined || running.load.hasTimedOut) return undefined;
    return this.isOvertaken(running, running.load.read.tags) ? undefined : running;
  }

  private async join(running: Running, reader: Reader, transaction: Transaction): Promise<LoadOutcome> {
    const { read, scope } = reader;
    const { client, recent } = this.parts;
    await client.whenInputHandled();
    const followsInvalidation = recent.hasAnySince(running.start);
    const outcome = await running.load.outcome!;
    if (reader.timeout !== undefined) return reader.timeout;
    const needsOwnValue =
      outcome.kind === 'single-use' || outcome.isPrivate || isChanging(scope, read.id, outcome.tags);
    const isAborted = outcome.kind === 'error' && isAbortError(outcome.value);
    // Only the end of a load shows all its tags.
    const wasInvalid = followsInvalidation && this.isOvertaken(running, outcome.tags);
    return needsOwnValue || isAborted || wasInvalid ? this.start(reader, transaction) : outcome;
  }

  private isOvertaken({ load, start }: Running, tags: readonly string[]): boolean {
    const { client, recent } = this.parts;
    return client.freshness.hides(start) || recent.hasTagSince(start.sequence, [keyTag(load.read.id), ...tags]);
  }

  /** Runs the reader's own loader. */
  start({ read, scope }: Reader, transaction: Transaction): Promise<LoadOutcome> {
    const loads = this.loadsOf(transaction);
    const running = { load: new Load(this.parts, read, scope), start: momentOf(this.parts.node.clock) };
    if (loads !== undefined && loads.size < maxLoads(this.entries.settings)) loads.set(read.id, running);
    return running.load.start({
      onValue: outcome => this.storeAtCommit(transaction, read, outcome),
      onEnd: () => {
        if (loads?.get(read.id) === running) loads.delete(read.id);
      },
    });
  }

  private loadsOf({ attempt }: Transaction): Map<string, Running> | undefined {
    if (attempt === undefined) return undefined;
    if (!this.byAttempt.has(attempt)) this.byAttempt.set(attempt, new Map());
    return this.byAttempt.get(attempt);
  }

  private storeAtCommit(transaction: Transaction, read: Read, outcome: LoadOutcome): void {
    const { client, node } = this.parts;
    if (outcome.value === undefined) return client.uncached.recordUnstored('undefined', read);
    const pending = transaction.pendingFor(this.entries);
    if (pending === undefined) {
      const isOld = node.clock.now() - transaction.start.at > this.entries.settings.maxLoadMs;
      return this.entries.discard(
        isOld && transaction.running === undefined ? 'ended-transaction' : 'transaction',
        read,
      );
    }
    const entry = this.entries.createEntry(read, outcome);
    if (entry !== undefined) pending.add(read.id, entry);
  }
}
