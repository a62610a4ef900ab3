/**
 * Stands for all patterns that did not fit a node's tables.
 *
 * @publicApi
 */
export const OTHER_PATTERNS = '(other)';

/**
 * The upper bounds of `PatternStatistics.latency.buckets`, in milliseconds. The last bucket has none.
 *
 * @publicApi
 */
export const LATENCY_BOUNDS_MS: readonly number[] = [0.25, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1e3, 2.5e3, 1e4, 3e4];

/**
 * Identifies a pattern in the statistics.
 *
 * @publicApi
 */
export interface PatternInfo {
  /** `event` for `emit()` and broadcasts, `request` for `send()` and requests. */
  readonly kind: 'event' | 'request';
  /** An object pattern is given as JSON. A name in a library's namespace is `namespace:name`, and a channel `channel:name`. */
  readonly pattern: string;
  /** The queue group of an event handler. */
  readonly queue?: string;
  /** Set for a handler whose pattern has wildcards. */
  readonly wildcards?: boolean;
}

/**
 * Totals since the node's start, and current gauges.
 *
 * @publicApi
 */
export interface PatternStatistics extends PatternInfo {
  /** Whether this node sent the messages or ran handlers for them. */
  readonly direction: 'sent' | 'handled';
  /** The service that sent requests went to. Absent for those that found no member. */
  readonly to?: string;
  /** Events, and requests that have had their first reply or have ended. */
  readonly count: number;
  /** Handlers that failed, events that were refused or lost by a queue group, and requests that failed or timed out. */
  readonly errors: number;
  /** Running handlers, or sent requests that have not ended. */
  readonly open: number;
  /** Messages that wait for a handler, or sent requests that wait for a member. */
  readonly backlog: number;
  /** Time until a request's first reply, or the end of an event handler. Absent until one has been measured. */
  readonly latency?: { readonly buckets: readonly number[]; readonly sumMs: number };
}

/**
 * A member that gets few or no requests from this node, although it serves their pattern.
 *
 * @publicApi
 */
export interface AvoidedMember {
  /** The member's node id. */
  readonly id: string;
  /** Its service name, if known. */
  readonly service?: string;
  /** Its host name, if known. */
  readonly host?: string;
  /** Why this node sends its requests to other members. */
  readonly reason: 'unreachable' | 'failing' | 'slow';
}

/**
 * The result of `GwyhNode.statistics()`.
 *
 * @publicApi
 */
export interface NodeStatistics {
  /** Every handler, also an idle one, and every pattern that was sent. */
  readonly patterns: readonly PatternStatistics[];
  /** Whether the node may handle events of any pattern, through `onBroadcast()` or a deserializer. */
  readonly takesAnyEvent: boolean;
  /** At most 32. */
  readonly avoided: readonly AvoidedMember[];
}
