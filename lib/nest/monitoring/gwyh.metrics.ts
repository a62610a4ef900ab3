/**
 * The keys of `GwyhClientProxy.metrics()`.
 *
 * @publicApi
 */
export type GwyhClientMetricName = 'emitsAccepted' | 'emitsFailed' | 'emitsLost';

/**
 * The keys of `GwyhServer.metrics()`.
 *
 * @publicApi
 */
export type GwyhServerMetricName =
  | 'eventsHandled'
  | 'eventsWithoutHandler'
  | 'eventsUndecodable'
  | 'eventsDropped'
  | 'handlerErrors'
  | 'eventsInFlight'
  | 'eventsWaiting'
  | 'eventsWaitingBytes';
