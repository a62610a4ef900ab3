import { SetMetadata } from '@nestjs/common';
import type { ModulesContainer } from '@nestjs/core';
import { type Log, runInCleanContext } from '../../shared/index.js';
import { requestScoped, singletons } from '../internals/container.js';
import { describeHandlerError } from '../server/errors/handler-errors.js';

type Instance = Record<string | symbol, (value: unknown) => unknown>;

/** A decorator for methods of singletons that the module calls. */
export class MethodHook {
  /** @param key A string, so that the ESM and CommonJS builds recognize each other's decorator. */
  constructor(
    private readonly name: string,
    private readonly key: string,
  ) {}

  /** Stores the method's name, which survives decorators that replace the function. */
  readonly decorate: MethodDecorator = (prototype, name) => {
    if (typeof prototype === 'function')
      throw new TypeError(`${this.name} needs an instance method, but ${prototype.name}.${String(name)}() is static.`);
    SetMetadata(this.key, [...new Set([...this.methodsOf(prototype.constructor), name])])(prototype.constructor);
  };

  /** Throws if a method belongs to a request-scoped class. */
  checkScopes(modules: ModulesContainer): void {
    const type = requestScoped(modules).find(each => this.methodsOf(each).length > 0);
    if (type === undefined) return;
    throw new Error(
      `${this.name} cannot be used in ${type.name}: it is request-scoped, or depends on a ` +
        'request-scoped provider, so there is no instance to call. Move the method to a singleton provider.',
    );
  }

  /** Returns a function for each method, which logs its errors. Lazily loaded modules may add more later. */
  find(modules: ModulesContainer, logger: Log): ((value: unknown) => Promise<void>)[] {
    // Reads the prototype, because a provider may be a proxy that throws on property access.
    const hasHooks = (value: unknown): value is Instance =>
      typeof value === 'object' &&
      value !== null &&
      this.methodsOf(Object.getPrototypeOf(value)?.constructor).length > 0;
    return singletons(modules, hasHooks).flatMap(instance =>
      this.methodsOf(instance.constructor).map(method => async (value: unknown) => {
        try {
          await runInCleanContext(() => instance[method]!(value));
        } catch (error) {
          const name = `${instance.constructor.name}.${String(method)}()`;
          logger.error(
            'GWYH_EVENT_LISTENER_FAILED',
            `${this.name} method ${name} failed: ${describeHandlerError(error)}`,
            error,
          );
        }
      }),
    );
  }

  /** Includes inherited ones. */
  private methodsOf(type: unknown): readonly (string | symbol)[] {
    return (typeof type === 'function' && Reflect.getMetadata(this.key, type)) || [];
  }
}
