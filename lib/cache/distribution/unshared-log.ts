import type { BusClient } from '../bus/bus-client.js';
import type { NamedKey } from '../bus/key-warnings.js';

/** Why a replica loads for itself despite `distribute`. A reason without advice passes by itself. */
const ADVICE = {
  class: 'it would not survive serialization (reason: class).',
  size: 'it is over 256 KiB or "maxMessageBytes" (reason: size). Cache smaller parts, or set "distribute: false".',
  'second-cache':
    'an older cache of this node has the same keys (reason: second-cache). Give each cache its own "namespace".',
  'no-service':
    'the service has no name of its own, and two applications can have the same default (reason: no-service). Set ' +
    '"service" or GWYH_SERVICE.',
  'same-name':
    'its provider, or a consumer of it, has a namesake in a module of the same name (reason: same-name). Rename one.',
  lazy: 'its class is no provider or controller at startup (reason: lazy). Import its module eagerly, or use wrap().',
  // It concerns all keys, so `Distribution` warns of it.
  zone: undefined,
  home: undefined,
  'slow-load': undefined,
  'too-old': undefined,
  'not-stored': undefined,
} as const;

export type UnsharedReason = keyof typeof ADVICE;

/** Counts a load whose value stays local, and warns if that needs a remedy. */
export function recordUnshared(client: BusClient, reason: UnsharedReason, key: NamedKey, obstacle?: string): undefined {
  const { unshared } = client.bus.totals.cache;
  unshared[reason] = (unshared[reason] ?? 0) + 1;
  const advice = ADVICE[reason];
  if (advice === undefined) return;
  const cause = obstacle === undefined ? advice : `${advice} ${obstacle}`;
  client.keyWarnings.warn('GWYH_CACHE_NOT_DISTRIBUTED', key, `is loaded by each replica, because ${cause}`, { reason });
}
