import type { GwyhDeliveryFailure } from '../../runtime/internal.js';
import type { EventMetadata } from '../codec/event-codec.js';
import { MethodHook } from './method-hook.js';

export const ON_UNDELIVERED = new MethodHook('@OnGwyhUndelivered()', 'gwyh:on-undelivered');

/**
 * An event that was given up for one queue group, replica or service.
 *
 * @publicApi
 */
export interface GwyhUndeliveredEvent<Data = unknown> extends GwyhDeliveryFailure {
  /** An object pattern is given as JSON. For the reason `discarded`, it can be the group's own pattern. */
  readonly pattern: string;
  /** As it was sent, after any serializer. Undefined for the reason `discarded`. */
  readonly data: Data;
  /** Empty if there are none. */
  readonly headers: EventMetadata;
  /** What handlers get from `getEventId()`. Undefined for the reason `discarded`. */
  readonly eventId: string | undefined;
  /** The attempts that were made, including one that was cut short. Always set. */
  readonly attempts?: number;
  /** What the last failed attempt threw, before any exception filter. */
  readonly error?: { readonly name: string; readonly message: string } | undefined;
  /** From `GwyhRecordBuilder.setKey()`, a number as its text. */
  readonly key?: string | undefined;
  /** Set if the event was for one service. */
  readonly service: string | undefined;
  /** Whether the client has `confirm`, so that its `emit()` fails too. */
  readonly confirm: boolean;
  /** 1, or for the reason `discarded` an estimate of how many events this stands for. */
  readonly count: number;
}

/**
 * Calls a method of a singleton provider or controller with a {@link GwyhUndeliveredEvent} whenever this instance gives up
 * one of its events for a queue group or a service. It also gets the events that a departed instance of this service has
 * left to a member without such a method, if that member gives them up. The method may be async; its errors are logged, and
 * shutdown waits for it within `gracePeriodMs`. Requires `GwyhModule`.
 *
 * @publicApi
 */
export function OnGwyhUndelivered(): MethodDecorator {
  return ON_UNDELIVERED.decorate;
}
