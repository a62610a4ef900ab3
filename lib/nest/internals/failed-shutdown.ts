import { type ModuleRef, NestApplication, NestApplicationContext, type NestContainer } from '@nestjs/core';
import { containerOf } from './container.js';

type Step = (this: NestApplicationContext, ...args: unknown[]) => Promise<unknown>;

const listeners = new WeakMap<NestContainer, (() => void)[]>();
let isWrapped = false;

/**
 * Calls the listener if `close()` fails while it closes the servers or runs the `onApplicationShutdown` hooks. Nest 11
 * skips the remaining hooks after one has thrown, and no public API tells that from a hook that is still working.
 */
export function onFailedShutdown(moduleRef: ModuleRef, listener: () => void): void {
  const container = containerOf(moduleRef);
  listeners.set(container, [...(listeners.get(container) ?? []), listener]);
  if (isWrapped) return;
  isWrapped = true;
  reportFailures(NestApplication.prototype, 'dispose');
  reportFailures(NestApplicationContext.prototype, 'callShutdownHook');
}

function reportFailures(prototype: object, name: string): void {
  const steps = prototype as Record<string, Step | undefined>;
  const step = steps[name];
  // An error here would itself abort the shutdown.
  if (step === undefined) return;
  steps[name] = async function (...args) {
    try {
      return await step.apply(this, args);
    } catch (error) {
      for (const listener of listeners.get(this['container']) ?? []) listener();
      throw error;
    }
  };
}
