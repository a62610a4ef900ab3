import type { Entries } from './entry.js';

export const MODULE_WARNINGS: Entries<'MODULE'> = {
  GWYH_MODULE_IMPORTED_TWICE: {
    cause:
      '`GwyhModule` is configured more than once for the same cluster. Each import creates a node, so handlers run ' +
      'once for each import. This fails the start if events would run twice.',
    remedy: 'Call `forRoot()` or `forRootAsync()` once, in the root module. The module is global.',
  },
  GWYH_MODULE_CLUSTERS_UNNAMED: {
    cause: '`GwyhModule` is imported for several clusters without names, so each cluster runs all handlers.',
    remedy: 'Give each import a `name`, and bind its handlers with `gwyhTransport(name)`.',
  },
  GWYH_MODULE_NOT_INITIALIZED: {
    cause: 'The process is exiting, and the application was never initialized, so its handlers never ran.',
    remedy: 'Call `app.init()` or `app.listen()` in `main.ts`.',
  },
  GWYH_MODULE_INIT_LATE: {
    cause:
      '`startAllMicroservices()` was called, but the lifecycle hooks did not follow. Handlers now run on providers ' +
      'that may not be initialized.',
    remedy: 'Call `app.init()` before `app.startAllMicroservices()`.',
  },
  GWYH_MODULE_NOT_LISTENING: {
    cause: 'The transport was connected as a microservice, but never started, so its handlers do not run.',
    remedy:
      'Call `app.startAllMicroservices()` after `app.connectMicroservice()`, or remove both calls. In a pure ' +
      'microservice, call `app.listen()`.',
  },
  GWYH_MODULE_HOOK_ORDER: {
    cause:
      'The installed version of Nest runs lifecycle hooks in an unexpected order. Handlers can run before startup ' +
      'has finished, or after providers have been destroyed. This fails the start of an application with handlers.',
    remedy: 'Upgrade `nestjs-gwyh`, or return to your previous version of `@nestjs/core`.',
  },
  GWYH_MODULE_ENHANCERS_SKIPPED: {
    cause:
      'The application has global guards, pipes, interceptors or filters that do not run for the handlers of this ' +
      'transport.',
    remedy:
      'Set `inheritAppConfig` to `true` to run them, or to `false` to confirm that they should not run. If you ' +
      'call `connectMicroservice()`, register them before that call.',
  },
  GWYH_MODULE_OVERRIDE_UNUSED: {
    cause: 'A subclass of `GwyhClientProxy` or `GwyhServer` overrides a method that this transport does not call.',
    remedy: 'Move the code to the method that the message suggests, or to an interceptor.',
  },
};
