import type { GwyhNode } from '../../runtime/index.js';
import { cacheInternalsOf } from '../../runtime/internal.js';
import { CACHE_NAMESPACE, type Invalidation } from '../base/invalidation.js';
import { currentScope } from './scope.js';

/**
 * One call may send so many early invalidations, and a few more for each message. Without a limit, a method that names
 * n keys and emits once for each would send n² of them.
 */
const FIRST_ALLOWANCE = 10_000;
const ALLOWANCE_PER_MESSAGE = 16;

/**
 * Before a commit, only a write on another connection can be visible. So many messages in a row get the invalidations
 * then, and one more after each interval, ms. Otherwise an import that reports its progress would keep all caches empty.
 */
const UNCOMMITTED_BURST = 3;
const UNCOMMITTED_INTERVAL_MS = 1_000;

/** The open calls of all caches of a node. While there is none, its messages do not look up their scope. */
const openCalls = new WeakMap<object, number>();

/** Sends the invalidations of one call of a write method ahead of the messages that the call sends. */
export class EarlyInvalidations {
  /** `sent`: the running code has just sent them, so its further messages need no others. */
  private state: 'due' | 'sent' | 'closed' = 'due';
  private allowance = FIRST_ALLOWANCE;
  /** When a whole `UNCOMMITTED_BURST` is available again, on the node's clock. */
  private burstRestoredAt = -Infinity;

  /** @param send must not throw. */
  constructor(
    private readonly node: GwyhNode,
    private readonly invalidations: readonly Invalidation[],
    private readonly send: (invalidation: Invalidation) => void,
  ) {
    countOpenCalls(node, 1);
  }

  /** Call when a transaction other than a savepoint begins or ends within the call. */
  noteTransaction(): void {
    this.burstRestoredAt = -Infinity;
  }

  beforeMessage(isBeforeCommit: boolean): void {
    if (this.state !== 'due') return;
    if (isBeforeCommit && !this.admitUncommitted()) return;
    this.state = 'sent';
    // After an `await`, the method may have written again.
    void Promise.resolve().then(() => {
      if (this.state === 'sent') this.state = 'due';
    });
    this.allowance += ALLOWANCE_PER_MESSAGE;
    if (this.allowance <= 0) return;
    this.allowance -= this.invalidations.length;
    for (const invalidation of this.invalidations) this.send(invalidation);
  }

  /** Call in the same step as the final invalidations, so that no message leaves between the two. */
  close(): void {
    if (this.state === 'closed') return;
    this.state = 'closed';
    countOpenCalls(this.node, -1);
  }

  private admitUncommitted(): boolean {
    const now = this.node.clock.now();
    const restoredAt = Math.max(now, this.burstRestoredAt) + UNCOMMITTED_INTERVAL_MS;
    if (restoredAt > now + UNCOMMITTED_BURST * UNCOMMITTED_INTERVAL_MS) return false;
    this.burstRestoredAt = restoredAt;
    return true;
  }
}

function countOpenCalls(node: GwyhNode, change: 1 | -1): void {
  const internals = cacheInternalsOf(node);
  const count = (openCalls.get(internals) ?? 0) + change;
  openCalls.set(internals, count);
  internals.setBeforeMessage(count === 0 ? undefined : namespace => beforeMessage(node, namespace));
}

function beforeMessage(node: GwyhNode, namespace: string | undefined): void {
  if (namespace === CACHE_NAMESPACE || node.isClosed) return;
  const { writes, transaction, isOrmCode } = currentScope(node);
  // An ORM's own code runs the hooks that follow a commit, and the callback of `cache.transaction()` commits by itself.
  const isBeforeCommit = !isOrmCode && transaction?.running?.traits.isOrmMethod === true;
  for (const { early } of writes) early?.beforeMessage(isBeforeCommit);
}
