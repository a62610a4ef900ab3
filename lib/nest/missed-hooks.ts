import type { ModulesContainer } from '@nestjs/core';
import { STATIC_CONTEXT } from '@nestjs/core/injector/constants.js';
import { runInCleanContext } from '../runtime/async-context.js';
import type { GwyhLogger, GwyhNode, MissedInfo } from '../runtime/index.js';
import { mergeMissed } from '../runtime/missed-notifier.js';
import { describeHandlerError } from './handler-errors.js';
import { missedMethodsOf } from './on-gwyh-missed.decorator.js';

type Instance = Record<string | symbol, (info: MissedInfo) => unknown>;

/** Calls the application's `@OnGwyhMissed()` methods. Holds notifications until the application has started. */
export class MissedHooks {
  private isAttached = false;
  private held: MissedInfo | undefined;

  /** @param node Partial, because a test may replace it with a mock. */
  constructor(
    node: Partial<GwyhNode>,
    private readonly modules: ModulesContainer,
    private readonly logger: GwyhLogger,
  ) {
    node.on?.('missed', info => this.notify(info));
  }

  /** Throws if a method belongs to a request-scoped class. */
  attach(): void {
    for (const wrapper of this.wrappers()) {
      if (wrapper.isDependencyTreeStatic() || missedMethodsOf(wrapper.metatype).length === 0) continue;
      throw new Error(
        `@OnGwyhMissed() cannot be used in ${wrapper.metatype!.name}: it is request-scoped, or depends on a ` +
          'request-scoped provider, so there is no instance to call. Move the method to a singleton provider.',
      );
    }
    this.isAttached = true;
    if (this.held !== undefined) this.notify(this.held);
    this.held = undefined;
  }

  private notify(info: MissedInfo): void {
    if (!this.isAttached) return void (this.held = mergeMissed(this.held, info));
    for (const instance of this.instances()) {
      for (const method of missedMethodsOf(instance.constructor)) void this.call(instance, method, info);
    }
  }

  /** Searched each time, because modules can be loaded lazily. A set, because `useExisting` lists an instance twice. */
  private instances(): Set<Instance> {
    const instances = new Set<Instance>();
    for (const wrapper of this.wrappers()) {
      const hosts = wrapper.isTransient
        ? wrapper.getStaticTransientInstances()
        : [wrapper.getInstanceByContextId(STATIC_CONTEXT)];
      for (const host of hosts) {
        // Nest caches the scope, so it must not be asked while the provider's dependencies are being resolved.
        if (host?.isResolved && hasHooks(host.instance) && wrapper.isDependencyTreeStatic())
          instances.add(host.instance);
      }
    }
    return instances;
  }

  private wrappers() {
    return [...this.modules.values()].flatMap(module => [...module.providers.values(), ...module.controllers.values()]);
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
