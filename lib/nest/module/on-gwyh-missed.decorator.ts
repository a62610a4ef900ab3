import { MethodHook } from './method-hook.js';

export const ON_MISSED = new MethodHook('@OnGwyhMissed()', 'gwyh:on-missed');

/**
 * Calls a method of a singleton provider or controller with a `MissedInfo` after this instance has missed events, at most
 * once a second. Flush or reload whatever depends on events. The method may be async; its errors are logged.
 * Requires `GwyhModule`.
 *
 * @publicApi
 */
export function OnGwyhMissed(): MethodDecorator {
  return ON_MISSED.decorate;
}
