import type { Entries } from './entry.js';

export const ADAPTER_WARNINGS: Entries<'GRAPHQL' | 'SOCKETIO'> = {
  GWYH_GRAPHQL_PAYLOAD_LOSSY: {
    cause:
      'A published payload contains a value that cannot be serialized. It was sent as `JSON.stringify()` would ' +
      'send it.',
    remedy: 'Publish plain data.',
    see: 'payloads.md',
  },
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
