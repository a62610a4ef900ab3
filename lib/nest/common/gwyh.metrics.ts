/** @publicApi */
export type GwyhClientMetricName = 'emitsAccepted' | 'emitsFailed' | 'emitsLost';

/** @publicApi */
export type GwyhServerMetricName =
  | 'eventsHandled'
  | 'eventsWithoutHandler'
  | 'eventsUndecodable'
  | 'eventsDropped'
  | 'handlerErrors'
  | 'eventsInFlight'
  | 'eventsWaiting'
  | 'eventsWaitingBytes';
