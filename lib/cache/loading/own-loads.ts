import { maxLoads } from '../base/cache-options.js';
import { type Moment, momentOf } from '../base/moment.js';
import { isAbortError } from './abort-error.js';
import { keyTag } from '../entries/dependencies.js';
import type { EntryStore } from '../entries/entry-store.js';
import type { Entry } from '../entries/entry-table.js';
import { Load, loadAlone, type LoadParts } from './load.js';
import type { LoadOutcome } from '../entries/outcome.js';
import type { Read } from '../entries/read.js';
import type { Reader } from './reader.js';
import { needsOwnValue, type Scope } from '../writing/scope.js';
import type { Transaction } from '../writing/transaction.js';

interface Running {
  readonly load: Load;
  /** The load's own start. In a transaction, its `since` is the transaction's start. */
  readonly start: Moment;
}

/**
 * The loads of a transaction, and a handler's loads of what it has invalidated. Only readers of the same owner share one:
 * it may see rows that are not committed, and a load from outside may be waiting for the owner's connection.
 * A handler keeps no value after its load, because it may commit or roll back unseen.
 */
export class OwnLoads {
  private readonly byAttempt = new WeakMap<object, Map<string, Running>>();

  constructor(
    private readonly parts: LoadParts,
    private readonly entries: EntryStore,
  ) {}

  /** The value that the scope's transaction has loaded, unless it has been invalidated since. */
  find({ id, tags }: Read, scope: Scope): Entry | undefined {
    const entry = this.entries.unlessHidden(scope.transaction?.pendingFor(this.entries)?.get(id));
    return entry === undefined || needsOwnValue(scope, id, tags.concat(entry.tags)) ? undefined : entry;
  }

  /** @param tags the tags that the value is known to have. */
  load(reader: Reader, tags: readonly string[]): Promise<LoadOutcome> {
    const { read, scope } = reader;
    if (needsOwnValue(scope, read.id, tags)) return loadAlone(this.parts, read, scope, 'writer');
    const running = this.findRunning(reader);
    return running === undefined ? this.start(reader) : this.join(running, reader);
  }

  private findRunning({ read, scope }: Reader): Running | undefined {
    const running = this.loadsOf(scope)?.get(read.id);
    if (running?.load.outcome === undefined || running.load.hasTimedOut) return undefined;
    return this.isOvertaken(running, running.load.read.tags) ? undefined : running;
  }

  private async join(running: Running, reader: Reader): Promise<LoadOutcome> {
    const { read, scope } = reader;
    const { client, recent } = this.parts;
    await client.whenInputHandled();
    const followsInvalidation = recent.hasAnySince(running.start);
    const outcome = await running.load.outcome!;
    if (reader.timeout !== undefined) return reader.timeout;
    const isUnshared =
      outcome.kind === 'single-use' || outcome.isExclusive || needsOwnValue(scope, read.id, outcome.tags);
    const isAborted = outcome.kind === 'error' && isAbortError(outcome.value);
    // Only the end of a load shows all its tags.
    const wasInvalid = followsInvalidation && this.isOvertaken(running, outcome.tags);
    return isUnshared || isAborted || wasInvalid ? this.start(reader) : outcome;
  }

  private isOvertaken({ load, start }: Running, tags: readonly string[]): boolean {
    const { client, recent } = this.parts;
    return client.freshness.hides(start) || recent.hasTagSince(start.sequence, [keyTag(load.read.id), ...tags]);
  }

  /** Runs the reader's own loader. */
  start({ read, scope }: Reader): Promise<LoadOutcome> {
    const { transaction } = scope;
    const loads = this.loadsOf(scope);
    const load = new Load(this.parts, read, scope, transaction === undefined ? 'private' : undefined);
    const running = { load, start: momentOf(this.parts.node.clock) };
    if (loads !== undefined && loads.size < maxLoads(this.entries.settings)) loads.set(read.id, running);
    return load.start({
      onValue: outcome =>
        transaction === undefined
          ? this.parts.client.uncached.recordUnstored('writer', read)
          : this.storeAtCommit(transaction, read, outcome),
      onEnd: () => {
        if (loads?.get(read.id) === running) loads.delete(read.id);
      },
    });
  }

  private loadsOf({ transaction, handlerChanges }: Scope): Map<string, Running> | undefined {
    const attempt = (transaction ?? handlerChanges)?.attempt;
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
