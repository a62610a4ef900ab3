import type { Entries } from './entry.js';

export const ADAPTER_WARNINGS: Entries<'SOCKETIO' | 'THROTTLER'> = {
  GWYH_SOCKETIO_RECOVERY_FAILED: {
    cause:
      "A client's connection state was not recovered, or cannot be recovered on another instance. The message gives " +
      'the reason.',
    remedy:
      "Reload the client's state when `socket.recovered` is false. Keep only plain data in `socket.data`, and raise " +
      'any limit that the message names.',
    see: '../guides/websockets.md#connection-state-recovery',
  },
  GWYH_THROTTLER_FULL: {
    cause:
      "The throttler's counts have outgrown `maxBytes`. The least recently seen callers were forgotten, and can " +
      'exceed their limit.',
    remedy: 'Raise `maxBytes` of `GwyhThrottlerStorage`, or shorten the `ttl` of the throttlers.',
    see: '../guides/rate-limits.md',
  },
};
