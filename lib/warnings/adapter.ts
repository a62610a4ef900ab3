import type { Entries } from './entry.js';

export const ADAPTER_WARNINGS: Entries<'GRAPHQL' | 'SOCKETIO'> = {
  GWYH_GRAPHQL_PAYLOAD_LOSSY: {
    cause:
      'A published payload contains a value that cannot be serialized. It was sent as `JSON.stringify()` would ' +
      'send it.',
    remedy: 'Publish plain data.',
    see: 'payloads.md',
  },
  GWYH_GRAPHQL_PUBLISH_FAILED: {
    cause: 'A GraphQL event could not be sent to the other instances. The message contains the reason.',
    remedy: 'Await `publish()`, and handle the error.',
    see: 'errors.md',
  },
  GWYH_GRAPHQL_SUBSCRIBER_FAILED: {
    cause: 'A callback that was passed to `subscribe()` threw an error.',
    remedy: 'Fix the error in the stack trace, or catch it in the callback.',
  },
  GWYH_SOCKETIO_SEND_FAILED: {
    cause:
      'A socket.io broadcast, command or reply could not be sent to the other instances. The message contains the ' +
      'reason.',
    remedy:
      'Send plain data that fits `maxMessageBytes`. If the send queue is full, emit more slowly or raise ' +
      '`maxSendQueueBytes`.',
    see: '../guides/websockets.md#socketio',
  },
  GWYH_SOCKETIO_SESSIONS_NOT_SENT: {
    cause:
      "The sessions of this server's clients could not be handed over, so those clients may not recover their " +
      'state on another instance.',
    remedy: 'Check that other instances are running and reachable when this one shuts down.',
    see: '../guides/websockets.md#connection-state-recovery',
  },
  GWYH_SOCKETIO_DATA_INVALID: {
    cause:
      'The `socket.data` of a client cannot be serialized, so the client cannot recover its state on another ' +
      'instance.',
    remedy: 'Keep only plain data in `socket.data`.',
  },
  GWYH_SOCKETIO_RECOVERY_FAILED: {
    cause: 'A client reconnected, but its connection state could not be recovered. The message gives the reason.',
    remedy:
      "Reload the client's state when `socket.recovered` is false. If this is frequent, raise the limit that the " +
      'message names.',
    see: '../guides/websockets.md#connection-state-recovery',
  },
  GWYH_SOCKETIO_DISCONNECT_RUNNING: {
    cause:
      'Calls to `handleDisconnect()` were still running after `requestsTimeout`. The shutdown continues without ' +
      'them.',
    remedy: 'Raise `requestsTimeout`, or make the calls finish sooner.',
  },
};
