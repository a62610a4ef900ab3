import type { Entries } from './entry.js';

export const ADAPTER_WARNINGS: Entries<'SOCKETIO'> = {
  GWYH_SOCKETIO_RECOVERY_FAILED: {
    cause:
      "A client's connection state was not recovered, or cannot be recovered on another instance. The message gives " +
      'the reason.',
    remedy:
      "Reload the client's state when `socket.recovered` is false. Keep only plain data in `socket.data`, and raise " +
      'any limit that the message names.',
    see: '../guides/websockets.md#connection-state-recovery',
  },
};
