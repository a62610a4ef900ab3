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
      'Requests arrive faster than their handler answers them, and callers time out or cancel before the handler ' +
      'starts. The instance sheds those requests, and answers the newest ones first.',
    remedy: 'Add replicas, or make the handler faster. If it has a `concurrency` and waits for I/O, raise that.',
    see: '../guides/requests.md#overload-and-load-shedding',
  },
  GWYH_REQUEST_PATTERN_SHARED: {
    cause: 'Several services handle the same request pattern, so `send()` may reach any of them.',
    remedy: 'Address one service with `GwyhModule.registerClients()` or `client.forService()`.',
    see: '../guides/queue-groups.md#service-clients',
  },
};
