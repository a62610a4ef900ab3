import type { ValueFunction } from '../base/cache-options.js';
import type { Moment } from '../base/moment.js';

/** What a load has produced. */
export interface LoadOutcome {
  /** `single-use` is a value that can be read only once, such as a stream. */
  readonly kind: 'value' | 'single-use' | 'error';
  /** The error, if that is the kind. */
  readonly value: unknown;
  /** Includes the computed tags, and those that stand for what the loader has read. */
  readonly tags: readonly string[];
  /** How many of those, from the first on, are not inherited. */
  readonly ownTagCount: number;
  /** The start of the load, or of its transaction. The value holds all that was invalidated before. */
  readonly since: Moment;
  /** On the node's clock. Infinity unless the source may have lagged. */
  readonly recheckAt: number;
  /** On `performance.now()`. Infinity unless the load may have come before the end of a transaction. */
  readonly commitRecheckAt: number;
  /** Whether the caller of the loader is changing this key or one of its tags. Nobody else may then get the value. */
  readonly isPrivate: boolean;
  readonly copy: ValueFunction | undefined;
}

/** What a reader gets. Throws the error of a failed load. */
export function valueOf(outcome: LoadOutcome, ownCopy: ValueFunction | undefined): unknown {
  const { kind, value, isPrivate } = outcome;
  if (kind === 'error') throw value;
  const copy = ownCopy ?? outcome.copy;
  // A writer needs the original, since its ORM may track that object.
  if (copy === undefined || isPrivate || kind === 'single-use' || value === undefined) return value;
  return copy(value);
}

/** A loader runs in the application's time, so this uses its timers and not the node's. */
export function withTimeout(
  running: Promise<LoadOutcome>,
  timeoutMs: number,
  timeOut: () => LoadOutcome,
): Promise<LoadOutcome> {
  if (timeoutMs === Infinity) return running;
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => resolve(timeOut()), timeoutMs);
    void running.then(resolve, reject).then(() => clearTimeout(timer));
  });
}
