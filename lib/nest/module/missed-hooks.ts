import type { ModulesContainer } from '@nestjs/core';
import { runInCleanContext } from '../../runtime/base/async-context.js';
import type { GwyhLogger, GwyhNode, MissedInfo } from '../../runtime/index.js';
import { mergeMissed } from '../../runtime/events/missed-notifier.js';
import { describeHandlerError } from '../server/errors/handler-errors.js';
import { Instances } from '../internals/container.js';
import { missedMethodsOf } from './on-gwyh-missed.decorator.js';

type Instance = Record<string | symbol, (info: MissedInfo) => unknown>;

/** Calls the application's `@OnGwyhMissed()` methods. Holds notifications until the application has started. */
export class MissedHooks {
  private readonly instances: Instances;
  private isAttached = false;
  private held: MissedInfo | undefined;

  /** @param node Partial, because a test may replace it with a mock. */
  constructor(
    node: Partial<GwyhNode>,
    modules: ModulesContainer,
    private readonly logger: GwyhLogger,
  ) {
    this.instances = new Instances(modules);
    node.on?.('missed', info => this.notify(info));
  }

  /** Throws if a method belongs to a request-scoped class. */
  attach(): void {
    for (const type of this.instances.requestScoped()) {
      if (missedMethodsOf(type).length === 0) continue;
      throw new Error(
        `@OnGwyhMissed() cannot be used in ${type.name}: it is request-scoped, or depends on a ` +
          'request-scoped provider, so there is no instance to call. Move the method to a singleton provider.',
      );
    }
    this.isAttached = true;
    if (this.held !== undefined) this.notify(this.held);
    this.held = undefined;
  }

  private notify(info: MissedInfo): void {
    if (!this.isAttached) return void (this.held = mergeMissed(this.held, info));
    // Searched each time, because modules can be loaded lazily.
    for (const instance of this.instances.singletons(hasHooks)) {
      for (const method of missedMethodsOf(instance.constructor)) void this.call(instance, method, info);
    }
  }

  private async call(instance: Instance, method: string | symbol, info: MissedInfo): Promise<void> {
    try {
      await runInCleanContext(() => instance[method]!(info));
    } catch (error) {
      const name = `${instance.constructor.name}.${String(method)}()`;
      this.logger.error(`@OnGwyhMissed() method ${name} failed: ${describeHandlerError(error)}`);
    }
  }
}

/** Reads the prototype, because a provider may be a proxy that throws on property access. */
function hasHooks(value: unknown): value is Instance {
  return (
    typeof value === 'object' && value !== null && missedMethodsOf(Object.getPrototypeOf(value)?.constructor).length > 0
  );
}
