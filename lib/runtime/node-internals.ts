import type { GwyhLogger, Log } from '../shared/index.js';
import type { GwyhNode } from './gwyh-node.js';
import {
  type CacheInternals,
  INTERNALS,
  type NodeInternals,
  type ToolInternals,
  type TransportInternals,
} from './lifecycle/internals.js';

export function internalsOf(node: GwyhNode): NodeInternals {
  return node[INTERNALS];
}

export const transportInternalsOf: (node: GwyhNode) => TransportInternals = internalsOf;
export const cacheInternalsOf: (node: GwyhNode) => CacheInternals = internalsOf;
export const toolInternalsOf: (node: GwyhNode) => ToolInternals = internalsOf;

/** The log of a node, or one for another logger that has the node's `mutedWarnings`. */
export function logOf(node: GwyhNode, target?: Pick<GwyhLogger, 'warn'>): Log {
  const { logger } = internalsOf(node);
  return target === undefined ? logger : logger.to(target);
}
