/** One load that a value was built from. The value holds all that was invalidated of these tags before the load began. */
export interface Basis {
  /** The tag that stands for the load's key, and then its own tags. */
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

/** Stands for two loads of one key, or for one that was reached by two paths. */
export function mergeBases(a: Basis, b: Basis): Basis {
  const tags = a.tags === b.tags ? a.tags : [...new Set([...a.tags, ...b.tags])];
  return { ...inheritedBy(a, b), tags, startedAt: Math.min(a.startedAt, b.startedAt) };
}
