import type { Entries } from './entry.js';

export const HANDLER_WARNINGS: Entries<'HANDLER'> = {
  GWYH_HANDLER_FAILED: {
    cause: 'A handler or a processing hook threw an error, or its Promise or Observable failed.',
    remedy:
      'Fix the error in the message. In a queue group, retry transient errors with `attempts`, and skip permanent ' +
      'ones with `retryIf`.',
    see: '../guides/queue-groups.md#retries',
  },
  GWYH_HANDLER_ON_PROVIDER: {
    cause:
      'A provider has `@EventPattern()` or `@MessagePattern()` methods. Nest registers handlers only on controllers.',
    remedy: 'Move the methods to a `@Controller()` class that is listed in `controllers`.',
  },
  GWYH_HANDLER_IN_TWO_APPLICATIONS: {
    cause:
      'One process has created two applications with the same handlers. Both join the cluster, so events run ' +
      'twice, and requests can bypass the global guards of `main.ts`. This fails the start if one root module ' +
      'is started in two ways, for example as an HTTP application and as a context. In tests, or if every handler ' +
      'is in a queue group, it is only a warning.',
    remedy:
      'Create only one application: an HTTP application runs the handlers too. If the first only reads the ' +
      'configuration, await its `close()`, or create it from a module without `GwyhModule`. In tests, use `createTestCluster()`.',
  },
  GWYH_HANDLER_PATTERN_UNSUPPORTED: {
    cause:
      'A pattern is a regular expression, or has a wildcard of Redis (`user:*`), RabbitMQ (`user.#`) or MQTT ' +
      '(`user/+`, `user/#`). This transport matches none of them. A regular expression fails the start if its handler names this transport.',
    remedy:
      'List the patterns in an array, or use names such as `user.created` with wildcards such as `user.*`. If the ' +
      'handler belongs to another transport, pass that to its decorator.',
    see: '../guides/events.md#wildcards',
  },
  GWYH_HANDLER_PATTERN_UNDEFINED: {
    cause: "A pattern contains `undefined`. A value was not yet set when the controller's file was imported.",
    remedy: 'Remove the circular import, or load the environment first, for example with `node --env-file`.',
  },
  GWYH_HANDLER_OPTION_MISSPELLED: {
    cause:
      "A handler has an option whose name resembles one of this transport's, such as `queue`. This fails the " +
      'start, unless the handler may belong to another transport, as in a script.',
    remedy: 'Correct the name.',
  },
  GWYH_HANDLER_OPTION_INVALID: {
    cause:
      'A handler has an invalid value for `concurrency` or a retry option. This fails the start, unless the handler ' +
      'may belong to another transport, as in a script.',
    remedy: 'Use a value that the message allows.',
  },
  GWYH_HANDLER_RETRIES_IGNORED: {
    cause:
      'Retry options are set, but have no effect. Only handlers in a queue group with more than one attempt are retried.',
    remedy:
      "Give the handler both `queue` and `attempts`. To confirm that the module's retry options should not apply " +
      'to a handler, give it `queue: false`.',
    see: '../guides/queue-groups.md#retries',
  },
  GWYH_HANDLER_ATTEMPTS_DIFFER: {
    cause:
      'Handlers for the same pattern and queue group have different `attempts`. This can fail the start, because ' +
      'the lowest value would apply to all.',
    remedy: 'Give each handler its own queue group, or use the same value.',
  },
  GWYH_HANDLER_STUCK: {
    cause:
      'Handlers of a queue group or of a request have run much longer than usual, and other messages are waiting for ' +
      'their `concurrency` slots. A request counts only once its caller has given up.',
    remedy: 'Add a timeout, such as `AbortSignal.timeout()`, to the calls that the handlers await.',
  },
  GWYH_HANDLER_SERVER_CLOSED: {
    cause:
      'A `GwyhServer` cannot be started again after it has been closed, because its node no longer accepts requests ' +
      'or queue group events.',
    remedy: 'Create a new node and a new server.',
  },
};
