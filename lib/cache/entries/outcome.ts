import type { ValueFunction } from '../base/cache-options.js';
import type { Moment } from '../base/moment.js';
import type { Basis } from './basis.js';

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
  /** With `distribute`, the value's own load and then those that it was built from, if all are known. */
  readonly bases?: readonly Basis[];
  /** The start of the load, or of its transaction. The value holds all that was invalidated before. */
  readonly since: Moment;
  /** `CrashExpiry` explains these two. They include the loads that the value was built from. */
  readonly exposedAt?: number | undefined;
  readonly loadMs?: number | undefined;
  /** The end of `sourceLagMs` on the node's clock, or Infinity. After it, the value counts as invalidated. */
  readonly trustedUntil: number;
  /** On `performance.now()`. Infinity unless the load may have come before the end of a transaction. */
  readonly recheckAt: number;
  /** On `performance.now()`. Set for a fetched value, whose TTL has begun on another replica. */
  readonly expiresAt?: number;
  /** Whether the caller of the loader is changing this key or one of its tags, or has lost a race. The value is then not stored. */
  readonly isPrivate: boolean;
  /** Whether a private value belongs to this one read. Otherwise its handler's concurrent reads share it. */
  readonly isExclusive: boolean;
  readonly copy: ValueFunction | undefined;
}

/** What a reader gets. Throws the error of a failed load. */
export function valueOf(outcome: LoadOutcome, ownCopy: ValueFunction | undefined): unknown {
  const { kind, value, isExclusive } = outcome;
  if (kind === 'error') throw value;
  const copy = ownCopy ?? outcome.copy;
  // A writer needs the original, since its ORM may track that object.
  if (copy === undefined || isExclusive || kind === 'single-use' || value === undefined) return value;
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
