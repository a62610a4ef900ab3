import { SetMetadata } from '@nestjs/common';

/** A string, so that the ESM and CommonJS builds recognize each other's decorator. */
const ON_MISSED_METADATA = 'gwyh:on-missed';

/**
 * Calls a method of a singleton provider or controller with a `MissedInfo` after this instance has missed events, at most
 * once a second. Flush or reload whatever depends on events. The method may be async; its errors are logged.
 * Requires `GwyhModule`.
 *
 * @publicApi
 */
export function OnGwyhMissed(): MethodDecorator {
  // Stored by method name, so that it survives decorators that replace the function.
  return (prototype, name) => {
    if (typeof prototype === 'function') {
      throw new TypeError(
        `@OnGwyhMissed() needs an instance method, but ${prototype.name}.${String(name)}() is static.`,
      );
    }
    SetMetadata(ON_MISSED_METADATA, [...new Set([...missedMethodsOf(prototype.constructor), name])])(
      prototype.constructor,
    );
  };
}

/** The decorated methods of a class, including inherited ones. */
export function missedMethodsOf(type: unknown): readonly (string | symbol)[] {
  return (typeof type === 'function' && Reflect.getMetadata(ON_MISSED_METADATA, type)) || [];
}
