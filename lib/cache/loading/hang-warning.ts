import { BackgroundTimer } from '../../runtime/internal.js';
import { quoteKey } from '../base/invalidation.js';
import type { CacheParts } from '../distribution/fetch.js';
import type { Read } from '../entries/read.js';
import { GwyhLoadTimeoutError } from './load-timeout-error.js';
import type { Scope } from '../writing/scope.js';

const HANG_MS = 10_000;
const CHECK_MS = 1_000;

const UNFOLLOWED_READERS =
  'Callers that wait inside database transactions may have exhausted the connection pool. Wrap the transactions of a ' +
  'bare driver in cache.transaction().';

const SECOND_CONNECTION =
  'The load runs in a transaction or a write method. Its loader probably needs a second connection, while such ' +
  "callers have exhausted the pool. Query through the transaction's connection, or read before the transaction " +
  'begins.';

interface WatchedLoad {
  readonly read: Read;
  readonly scope: Scope;
  readonly startedAt: number;
}

/** Warns of a load that does not end. That needs a timer, since in a deadlock no further read may come. */
export class HangWarning {
  /** Oldest first. */
  private readonly loads = new Set<WatchedLoad>();
  private readonly timer = new BackgroundTimer(() => this.check());

  constructor(private readonly parts: CacheParts) {}

  watch(load: WatchedLoad): void {
    // A timeout has its own warning.
    if (load.read.settings.loadTimeoutMs !== Infinity) return;
    this.loads.add(load);
    this.timer.start(CHECK_MS);
  }

  unwatch(load: WatchedLoad): void {
    this.loads.delete(load);
  }

  /** Warns, and returns the error for the read's caller. */
  timeOut({ key, settings }: Read, scope: Scope): GwyhLoadTimeoutError {
    const error = new GwyhLoadTimeoutError(key, settings.loadTimeoutMs);
    this.warn(scope, error.message);
    return error;
  }

  private check(): void {
    if (this.parts.node.isClosed) this.loads.clear();
    for (const load of this.loads) {
      if (performance.now() - load.startedAt < HANG_MS) break;
      this.loads.delete(load);
      this.warnOfHang(load);
    }
    if (this.loads.size > 0) this.timer.start(CHECK_MS);
  }

  private warnOfHang({ read, scope }: WatchedLoad): void {
    const problem =
      `The load of the cache key ${quoteKey(read.key)} has run for ${HANG_MS / 1_000} s, and its callers are still ` +
      'waiting. Set "loadTimeoutMs" to limit how long they wait.';
    this.warn(scope, problem, ` ${UNFOLLOWED_READERS}`);
  }

  /** A full pool also stops all other loads, whose warning must not hide the one that names the cause. */
  private warn(scope: Scope, problem: string, otherCause = ''): void {
    const [cause, reason] = mayHoldConnection(scope) ? [` ${SECOND_CONNECTION}`, 'pool'] : [otherCause, ''];
    this.parts.client.warn('GWYH_CACHE_LOAD_STUCK', problem + cause, reason);
  }
}

function mayHoldConnection({ transaction, writes, handlerChanges }: Scope): boolean {
  return transaction?.running !== undefined || writes.some(write => write.isRunning) || handlerChanges !== undefined;
}
