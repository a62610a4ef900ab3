/** One load that a value was built from. The value holds all that was invalidated of these tags before the load began. */
export interface Basis {
  /** The load's own tags, and the one that stands for its key. */
  readonly tags: readonly string[];
  /** On the node's clock. */
  readonly startedAt: number;
  /** When the handler began that ran the loader, on `performance.now()`. It may have read a snapshot of that time. */
  readonly handlerStartedAt: number;
  readonly sourceLagMs: number;
}

/** Assumes the worst of loads whose handlers and lags are not known. */
export function worstBasis(tags: readonly string[], oldestAt: number, longestSourceLagMs: number): Basis {
  return { tags, startedAt: oldestAt, handlerStartedAt: -Infinity, sourceLagMs: longestSourceLagMs };
}

/** An inherited tag also concerns the outer loader's own queries, with their snapshot and their lag. */
export function inheritedBy(outer: Basis, inner: Basis): Basis {
  return {
    ...inner,
    handlerStartedAt: Math.min(inner.handlerStartedAt, outer.handlerStartedAt),
    sourceLagMs: Math.max(inner.sourceLagMs, outer.sourceLagMs),
  };
}
