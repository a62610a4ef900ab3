import type { AcceptedCost } from './findings.js';

const PARTITION_WARNING = {
  reason: 'Each cache warns when "partitionTtlMs" begins to apply.',
  releases: ['0.8.0'],
};
const REPEATED_INVALIDATION = {
  reason: 'A handler that waits after an invalidation repeats it, because it may have committed only then.',
  releases: ['0.8.0'],
};
const OVERDUE_EVENTS = {
  reason:
    'A listener raises "missed" for overdue events, which were silently late before. Jobs take as long as in 0.9.0.',
  releases: ['0.8.0'],
};
const STALE_VALUE_WARNING = {
  reason: 'After a failed recheck, "staleMs" serves the old value with a warning, where the read would fail.',
  releases: ['0.8.0', '0.9.0'],
};
const KILL_WARNING = {
  reason: 'A closing emitter warns of the events that a kill would lose.',
  releases: ['0.8.0', '0.9.0'],
};
const LATE_CALLS = {
  reason: 'The calls of a slow shutdown hook are sent instead of rejected, and draw the warning of a kill.',
  releases: ['0.8.0', '0.9.0'],
};

/** By scenario, what a deliberate change costs beside the named releases. Add an entry in a commit of its own. */
export const ACCEPTED_COSTS: Readonly<Record<number, AcceptedCost>> = {
  10023: { ...PARTITION_WARNING, limits: { warnings: 7 } },
  10055: { ...PARTITION_WARNING, limits: { warnings: 10 } },
  10061: { ...REPEATED_INVALIDATION, limits: { bytes: 1_500_000, zoneBytes: 1_100_000, datagrams: 18_000 } },
  10115: { ...STALE_VALUE_WARNING, limits: { warnings: 2 } },
  10139: { ...OVERDUE_EVENTS, limits: { warnings: 11, missed: 19, jobP99Ms: 14_000 } },
  10148: { ...LATE_CALLS, limits: { warnings: 13, bytes: 1_000_000, datagrams: 4_500 } },
  10156: { ...KILL_WARNING, limits: { warnings: 3 } },
  10163: { ...KILL_WARNING, limits: { warnings: 4 } },
  10190: { ...PARTITION_WARNING, limits: { warnings: 11 } },
};
