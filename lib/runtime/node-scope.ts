import { AsyncLocalStorage } from 'node:async_hooks';
import type { GwyhNodeOptionsInput } from './config/gwyh-node-options.js';
import { GwyhNode } from './gwyh-node.js';

/** Creates the nodes of an application. A test cluster substitutes its own, to isolate an unmodified root module. */
export interface NodeScope {
  createNode(options: GwyhNodeOptionsInput): GwyhNode;
  /** Registers the handlers that the test cluster waits for. */
  watch?(handlers: HandlerActivity): void;
}

export interface HandlerActivity {
  readonly hasPendingEvents: boolean;
  metrics?(): Record<string, number>;
}

export const nodeScope = new AsyncLocalStorage<NodeScope>();

/** One scope per open test cluster, for clients that were constructed before it, at import time. */
export const fallbackScopes = new Set<NodeScope>();

export function createNode(options: GwyhNodeOptionsInput, scope = nodeScope.getStore()): GwyhNode {
  return scope?.createNode(options) ?? new GwyhNode(options);
}
