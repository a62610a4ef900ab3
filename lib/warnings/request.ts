import type { Entries } from './entry.js';

export const REQUEST_WARNINGS: Entries<'REQUEST'> = {
  GWYH_REQUEST_HANDLERS_OFF: {
    cause:
      'The application has `@MessagePattern()` handlers, but `requests` is off, so this transport does not serve ' +
      'them.',
    remedy: 'Set `requests: true`. If the handlers belong to another transport, name it in their decorators.',
    see: '../guides/requests.md',
  },
  GWYH_REQUEST_OVERLOADED: {
    cause:
      'Requests arrive faster than their handler answers them. Either their queue has kept growing for several ' +
      'seconds, or callers give up before the handler starts. Large requests queue up at the caller, which then logs ' +
      'this, also if its connection is saturated. Or the requests wait behind a burst of events from their caller, and ' +
      'the message says so.',
    remedy:
      "Pass a `timeoutMs` that is as short as your users' patience, or return the Observable from the route. Give batch " +
      'work a pattern of its own. Add replicas, or raise the `concurrency` of a handler that waits for I/O. If ' +
      'events are the cause, set `concurrency: 1` on their handler.',
    see: '../guides/requests.md#overload-and-load-shedding',
  },
  GWYH_REQUEST_PATTERN_SHARED: {
    cause: 'Several services handle the same request pattern, so `send()` may reach any of them.',
    remedy: 'Address one service with `GwyhModule.registerClients()` or `client.forService()`.',
    see: '../guides/queue-groups.md#service-clients',
  },
};
