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
  /** Handlers that failed, events that were refused or given up, and requests that failed or timed out. */
  readonly errors: number;
  /** Running handlers, or sent requests that have not ended. */
  readonly open: number;
  /** Messages that wait for a handler, sent requests that wait for a member, or sent events that wait or pause. */
  readonly backlog: number;
  /** Time until a request's first reply, or the end of an event handler. Absent until one has been measured. */
  readonly latency?: { readonly buckets: readonly number[]; readonly sumMs: number };
  /**
   * Handlers that have run for 10 s, and for ten times their mean. Request handlers count once they hold all of their
   * `concurrency` without a reply. Absent if there are none.
   */
  readonly stuck?: number;
  /** The sent events that were for every service with a handler, and not for one. */
  readonly broadcasts?: number;
  /** The `broadcasts` that no member handles. Absent if there were none. */
  readonly unhandled?: number;
  /** The latest failure. Absent if there was none. */
  readonly lastError?: {
    /** The name of the error as it was thrown, before any exception filter. At most 100 characters. */
    readonly name: string;
    /** At most 300 characters, and then `…`. */
    readonly message: string;
    /** What handlers get from `getEventId()`. Absent for requests, and for events that `emit()` refused. */
    readonly eventId?: string;
    /** Milliseconds since the failure. */
    readonly ageMs: number;
  };
}

/**
 * What becomes of a node's events of one pattern for one queue group or service.
 *
 * @publicApi
 */
export interface DeliveryStatistics {
  /** The pattern that was emitted. */
  readonly pattern: string;
  /** Absent for events that wait for their service, and for handlers outside queue groups. */
  readonly queue?: string;
  /** Set for the events of a client for one service. */
  readonly service?: string;
  /** Events that were emitted for the service. Only the entry without a `queue` counts them. */
  readonly addressed: number;
  /** Events that wait for a member, or for their turn at a member of a queue group. */
  readonly waiting: number;
  /** Events that wait for an earlier one of their key. Absent if there are none. */
  readonly waitingForKey?: number;
  /** The key whose events have waited longest in total, with their number and the age of the oldest in milliseconds. */
  readonly busiestKey?: { readonly key: string; readonly waiting: number; readonly oldestMs: number };
  /** Milliseconds since the oldest event was emitted that waits for a member, its turn or its key. 0 if none does. */
  readonly oldestMs: number;
  /** Events that pause before a retry. */
  readonly retrying: number;
  /** Events that were given up since the node's start, by `GwyhUndeliveredReason`. */
  readonly givenUp: Readonly<Record<string, number>>;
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
  /** Has an entry once its events have been seen waiting, or were given up. Absent until there is one. */
  readonly deliveries?: readonly DeliveryStatistics[];
  /** Whether the node may handle events of any pattern, through `onBroadcast()` or a deserializer. */
  readonly takesAnyEvent: boolean;
  /** At most 32. */
  readonly avoided: readonly AvoidedMember[];
}
