import { AsyncLocalStorage } from 'node:async_hooks';
import type { GwyhNode } from '../../runtime/index.js';
import type { ChangeSet } from './change-set.js';
import type { Dependencies } from './dependencies.js';
import type { Transaction } from './transaction.js';

/** What the code that calls the cache is part of. It can outlive each of these, which then have ended. */
export interface Scope {
  /** Of the `@GwyhInvalidates()` methods. */
  readonly writes: readonly ChangeSet[];
  /** The innermost one. */
  readonly transaction: Transaction | undefined;
  /** Of the innermost loader. */
  readonly dependencies: Dependencies | undefined;
}

export const NO_SCOPE: Scope = { writes: [], transaction: undefined, dependencies: undefined };

/**
 * By node id: the caches of a node share their keys, and the applications of a test cluster share nothing. There is one
 * storage, because up to Node.js 22 each slows every promise of the process, from its first `run()` on.
 */
const storage = new AsyncLocalStorage<ReadonlyMap<string, Scope>>();

export function currentScope(node: GwyhNode): Scope {
  return storage.getStore()?.get(node.id) ?? NO_SCOPE;
}

export function runInScope<Result>(node: GwyhNode, scope: Scope, work: () => Result): Result {
  return storage.run(new Map(storage.getStore()).set(node.id, scope), work);
}

/** Whether the scope changes this key or one of these tags, so that the cached value is not the one that it must see. */
export function isChanging({ writes, transaction }: Scope, id: string, tags: readonly string[]): boolean {
  return writes.some(write => write.covers(id, tags)) || transaction?.covers(id, tags) === true;
}
