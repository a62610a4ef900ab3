import { Injectable, Module, type OnApplicationShutdown, type OnModuleInit } from '@nestjs/common';
import { ModuleRef } from '@nestjs/core';
import { setHookOrder } from '../internals/container.js';

/** Runs callbacks after the shutdown hooks of all other modules. At startup, its hook is the first. */
@Injectable()
export class LastShutdownHook implements OnModuleInit, OnApplicationShutdown {
  hasStartupBegun = false;
  readonly shutdownCallbacks: (() => Promise<void>)[] = [];
  readonly startupCallbacks: (() => void)[] = [];

  constructor(moduleRef: ModuleRef) {
    setHookOrder(moduleRef, 'stop-last');
  }

  onModuleInit(): void {
    this.hasStartupBegun = true;
    for (const callback of this.startupCallbacks.splice(0)) callback();
  }

  async onApplicationShutdown(): Promise<void> {
    await Promise.all(this.shutdownCallbacks.map(callback => callback()));
  }
}

/** Nest orders hooks by module, and `GwyhModule` itself stops first. */
@Module({ providers: [LastShutdownHook], exports: [LastShutdownHook] })
export class GwyhShutdownModule {}
