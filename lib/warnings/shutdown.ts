import type { Entries } from './entry.js';

export const SHUTDOWN_WARNINGS: Entries<'SHUTDOWN'> = {
  GWYH_SHUTDOWN_HOOKS_DISABLED: {
    cause:
      'An HTTP application or a microservice has a cluster key, but nothing listens for SIGTERM. Each deploy looks ' +
      'like a crash: the caches of the other instances expire their entries early, and loads roughly double for some ' +
      'minutes.',
    remedy: 'Call `app.enableShutdownHooks()` in `main.ts`, or call `app.close()` in your own signal handler.',
  },
  GWYH_SHUTDOWN_INTERRUPTED: {
    cause:
      'The process exited before `close()` had ended, typically through `process.exit()` or an uncaught error. The ' +
      'caches of the other instances take that for a crash. The message says if handlers were running, or if events ' +
      'or invalidations were unsent. This warning goes to stderr instead of the logger.',
    remedy:
      'Await `app.close()` or `node.close()` before the process exits. Remove `process.exit()` from other SIGTERM ' +
      'listeners, and flush traces in `onApplicationShutdown()`.',
    see: '../guarantees.md#crashes',
  },
  GWYH_SHUTDOWN_HANDLERS_RUNNING: {
    cause:
      'Handlers, `@OnGwyhUndelivered()` methods or calls of `handleDisconnect()` were still running at their ' +
      'deadline. The shutdown continues without them.',
    remedy: 'Raise `gracePeriodMs`, or `requestsTimeout` for socket.io, or make them finish sooner.',
  },
  GWYH_SHUTDOWN_BACKLOG_DROPPED: {
    cause:
      '`gracePeriodMs` is set, and handlers that keep the CPU busy did not finish their backlog within half of it. The ' +
      'remaining events or one-way messages were dropped.',
    remedy: 'Raise or remove `gracePeriodMs`, and give the process enough time to stop.',
  },
  GWYH_SHUTDOWN_HANDOVER_PENDING: {
    cause:
      'The instance is shutting down with events that it emitted for a queue group or a service, and no other ' +
      'instance has taken them over yet.',
    remedy:
      'Give the process more time to stop, for example with `terminationGracePeriodSeconds`. If the service has no ' +
      'running replica, start it, and check the spelling of its name.',
    see: '../how-it-works.md#graceful-shutdown',
  },
};
