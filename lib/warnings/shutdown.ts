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
      'The process exited during its shutdown, while handlers were running. This warning goes to stderr instead of ' +
      'the logger.',
    remedy: 'Remove `process.exit()` from other SIGTERM listeners. Flush traces in `onApplicationShutdown()`.',
  },
  GWYH_SHUTDOWN_HANDLERS_RUNNING: {
    cause:
      'Handlers or `@OnGwyhUndelivered()` methods were still running when the grace period ended. The shutdown ' +
      'continues without them.',
    remedy: 'Raise `gracePeriodMs`, or make them finish sooner.',
  },
  GWYH_SHUTDOWN_BACKLOG_DROPPED: {
    cause:
      '`gracePeriodMs` is set, and handlers that keep the CPU busy did not finish their backlog within half of it. The ' +
      'remaining events or one-way messages were dropped.',
    remedy: 'Raise or remove `gracePeriodMs`, and give the process enough time to stop.',
  },
  GWYH_SHUTDOWN_HANDOVER_PENDING: {
    cause:
      'The instance is shutting down with unfinished queue group events that it emitted, and no other instance has ' +
      'taken them over yet.',
    remedy: 'Give the process more time to stop, for example with `terminationGracePeriodSeconds`.',
    see: '../how-it-works.md#graceful-shutdown',
  },
  GWYH_SHUTDOWN_SERVICE_ABSENT: {
    cause: 'The instance is shutting down with events for a service that has no running replica.',
    remedy: 'Start that service, and check the spelling of its name.',
  },
  GWYH_SHUTDOWN_HANDLERS_UNKNOWN: {
    cause:
      'The instance shut down before some members had reported their current handlers. A queue group that has just ' +
      'started may have missed its last events.',
    remedy: 'Check the network and the CPU load, or raise `closeTimeoutMs`.',
  },
  GWYH_SHUTDOWN_SKIPPED: {
    cause:
      'The process exited without leaving the cluster, typically through `process.exit()` or an uncaught error. The ' +
      'caches of the other instances take that for a crash. This warning goes to stderr instead of the logger.',
    remedy: 'Await `app.close()` or `node.close()` before the process exits.',
    see: '../guarantees.md#crashes',
  },
  GWYH_SHUTDOWN_UNSENT_MESSAGES: {
    cause:
      'The process exited before its events or cache invalidations were sent, typically through `process.exit()` ' +
      'or an uncaught error. This warning goes to stderr instead of the logger.',
    remedy: 'Await `app.close()` or `node.close()` before the process exits.',
    see: '../guarantees.md#when-an-event-is-sent',
  },
};
