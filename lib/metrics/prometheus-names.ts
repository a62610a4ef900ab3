import type { GwyhCacheStats } from '../cache/index.js';
import type { GwyhClientMetricName, GwyhServerMetricName } from '../index.js';
import { type Definition, NODE_METRICS } from '../runtime/internal.js';

export const NODE: Record<string, Definition> = {
  ready: ['gwyh_ready', '1 while the node can exchange broadcasts with the cluster.', 'min'],
  ...NODE_METRICS,
};

export const CLIENT: Record<GwyhClientMetricName, Definition> = {
  emitsAccepted: ['gwyh_emits_accepted_total', 'Emits that the node accepted.'],
  emitsFailed: ['gwyh_emits_failed_total', 'Emits that failed.'],
  emitsLost: ['gwyh_emits_lost_total', 'Emits that failed without a subscriber.'],
};

export const SERVER: Record<GwyhServerMetricName, Definition> = {
  eventsHandled: ['gwyh_events_handled_total', 'Events passed to a handler.'],
  eventsWithoutHandler: ['gwyh_events_without_handler_total', 'Events that matched no pattern.'],
  eventsUndecodable: ['gwyh_events_undecodable_total', 'Events that could not be decoded.'],
  eventsDropped: ['gwyh_events_dropped_total', 'Events dropped from the handler backlog.'],
  handlerErrors: ['gwyh_handler_errors_total', 'Failures of event handlers.'],
  eventsInFlight: ['gwyh_events_in_flight', 'Running event handlers.'],
  eventsWaiting: ['gwyh_events_waiting', 'Events in the handler backlog.'],
  eventsWaitingBytes: ['gwyh_events_waiting_bytes', 'Size of the handler backlog.'],
};

export const CACHE: Record<keyof GwyhCacheStats, Definition> = {
  entries: ['gwyh_cache_entries', 'Stored values.'],
  bytes: ['gwyh_cache_bytes', 'Estimated size of the stored values.'],
  hits: ['gwyh_cache_hits_total', 'Reads answered from the cache.'],
  staleHits: ['gwyh_cache_stale_hits_total', 'Hits after the TTL, within staleMs.'],
  misses: ['gwyh_cache_misses_total', 'Reads not answered from the cache.'],
  loads: ['gwyh_cache_loads_total', 'Loader calls.'],
  fetches: ['gwyh_cache_fetches_total', 'Values that came from another replica instead of the loader.'],
  discardedLoads: ['gwyh_cache_discarded_loads_total', 'Loads that were not stored.'],
  loadTimeouts: ['gwyh_cache_load_timeouts_total', 'Loads that took longer than loadTimeoutMs.'],
  invalidated: ['gwyh_cache_invalidated_total', 'Entries dropped by an invalidation or flush.'],
  evictions: ['gwyh_cache_evictions_total', 'Entries dropped from the full cache.'],
  flushes: ['gwyh_cache_flushes_total', 'Flushes after possibly missed invalidations.'],
  crashExpiries: ['gwyh_cache_crash_expiries_total', 'Entries that expired early because a writer crashed.'],
  sendErrors: ['gwyh_cache_send_errors_total', 'Invalidations that could not be sent.'],
  checks: ['gwyh_cache_checks_total', 'Hits that verify compared with the source.'],
  findings: ['gwyh_cache_findings_total', 'Entries that verify found to be wrong.'],
  matchedChecks: ['gwyh_cache_matched_checks_total', 'Checks whose two values were equal.'],
  explainedChecks: ['gwyh_cache_explained_checks_total', 'Checks that differed for a known reason.'],
  wrongChecks: ['gwyh_cache_wrong_checks_total', 'Checks whose entry became a finding.'],
  uncomparedChecks: ['gwyh_cache_uncompared_checks_total', 'Checks that prove nothing.'],
};
