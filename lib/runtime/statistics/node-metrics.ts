import { DROP_REASONS, HANDSHAKE_DROPS } from '../../engine/index.js';

const NAMES = [
  'broadcastsSent',
  'broadcastsDelivered',
  'missed',
  'broadcastsUndelivered',
  'broadcastsUnheard',
  'broadcastsRefused',
  'broadcastsElsewhere',
  'datagramsSent',
  'datagramsReceived',
  'bytesSent',
  'bytesReceived',
  'segmentsSent',
  'segmentsReceived',
  'segmentsDuplicate',
  'segmentsRetracted',
  'repairsRequested',
  'segmentsRepaired',
  'backfillsRequested',
  'positionsSent',
  'refutations',
  'overloads',
  'sizeProbes',
  'sizeProbesLost',
  'blackHoles',
  'sendErrors',
  'listenerErrors',
  'requestsSent',
  'requestsFailed',
  'requestsTimedOut',
  'requestsRerouted',
  'requestsServed',
  'requestsRefused',
  'unicastRetransmissions',
  'members',
  'suspects',
  'tombstones',
  'peers',
  'sessions',
  'unconfirmedSessions',
  'links',
  'feeds',
  'subscribers',
  'keyFileInvalid',
  'broadcastsWaiting',
  'broadcastsWaitingBytes',
  'broadcastsHeld',
  'broadcastsUnconfirmed',
  'streamPositions',
  'outboxBytes',
  'fullestOutboxBytes',
  'socketQueueBytes',
  'backlogBytes',
  'bytesUnderWay',
  'datagramsLost',
  'slowestBytesPerSecond',
  'longestPathQueueMs',
  'worstLossShare',
  'receiveWindowShare',
  'origins',
  'streamsWithGaps',
  'cachedSegments',
  'cachedBytes',
  'incompleteMessages',
  'incompleteBytes',
  'inquiries',
  'favours',
  'timers',
  'requestsPending',
  'requestsRunning',
  'unicastQueueBytes',
  'drop.backlog_full',
  ...DROP_REASONS.map(reason => `drop.${reason}` as const),
  ...HANDSHAKE_DROPS.map(reason => `drop.handshake.${reason}` as const),
] as const;

/** Kept out of `GwyhNodeMetricName`, so that tables that users have keyed by it still compile. */
const LATER_NAMES = [
  'bytesSentWithinZone',
  'bytesSentAcrossZones',
  'eventsTooLate',
  'eventsHeldBytes',
  'listenersLeftBehind',
  'groupEventsSent',
  'groupEventsRerouted',
  'groupEventsLost',
  'groupEventsReceived',
  'groupEventsPending',
  'groupEventsRetried',
  'groupEventsFailed',
  'groupEventsInBackoff',
  'socketOffload',
  'backpressureMs',
  'eventsUnhandled',
] as const;

export type AnyNodeMetricName = GwyhNodeMetricName | (typeof LATER_NAMES)[number];

/**
 * The metrics of a node, described in docs/reference/metrics.md.
 *
 * @publicApi
 */
export type GwyhNodeMetricName = (typeof NAMES)[number];

/**
 * The result of `metrics()`. The given names are always present, and any string can be used as an index.
 *
 * @publicApi
 */
export type GwyhMetrics<Name extends string = GwyhNodeMetricName> = Record<Name, number> & Record<string, number>;

/** The values of a node that has not started. */
export const ZERO_METRICS = Object.fromEntries([...NAMES, ...LATER_NAMES].map(name => [name, 0])) as GwyhMetrics;
