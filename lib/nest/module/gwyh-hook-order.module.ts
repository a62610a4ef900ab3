import { Module, type OnApplicationBootstrap, type OnModuleInit } from '@nestjs/common';
import type { Log } from '../../shared/index.js';

/** Stands for the application's own modules, to show whether Nest has followed `setHookOrder()`. */
@Module({})
export class GwyhHookOrderModule implements OnModuleInit, OnApplicationBootstrap {
  /** It stays `created` where Nest runs no hooks, as in a lazy module. */
  private state: 'created' | 'initialized' | 'bootstrapped' | 'reported' = 'created';

  onModuleInit(): void {
    if (this.state === 'created') this.state = 'initialized';
  }

  onApplicationBootstrap(): void {
    if (this.state === 'initialized') this.state = 'bootstrapped';
  }

  /** Call from a bootstrap hook that should be the last. Throws if the order is wrong, and matters to handlers. */
  expectBootstrapped(logger: Log, hasHandlers: boolean): void {
    if (this.state !== 'initialized') return;
    this.state = 'reported';
    logger[hasHandlers ? 'refuse' : 'error'](
      'GWYH_MODULE_HOOK_ORDER',
      'This version of Nest runs lifecycle hooks in an order that nestjs-gwyh does not expect. Handlers can start before ' +
        'your startup hooks have run, and run on providers that have been destroyed. Upgrade nestjs-gwyh, or go back to ' +
        'your previous version of @nestjs/core.',
    );
  }
}
