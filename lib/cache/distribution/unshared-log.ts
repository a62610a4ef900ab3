import type { KeyWarnings, NamedKey } from '../bus/key-warnings.js';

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
    'two providers have this method, and their classes have one name (reason: same-name). Give each its own class name.',
  lazy: 'its class is no provider or controller at startup (reason: lazy). Import its module eagerly, or use wrap().',
  // It concerns all keys, so `Replicas` warns of it.
  zone: undefined,
  home: undefined,
  'slow-load': undefined,
  'too-old': undefined,
  'not-stored': undefined,
} as const;

export type UnsharedReason = keyof typeof ADVICE;

/** Counts the loads whose values stay local, by reason. */
export class UnsharedLog {
  /** @param totals shared by the node's caches. */
  constructor(
    private readonly totals: Record<string, number>,
    private readonly warnings: KeyWarnings,
  ) {}

  record(reason: UnsharedReason, key: NamedKey, obstacle?: string): undefined {
    this.totals[reason] = (this.totals[reason] ?? 0) + 1;
    const advice = ADVICE[reason];
    if (advice === undefined) return;
    const cause = obstacle === undefined ? advice : `${advice} ${obstacle}`;
    this.warnings.warn('GWYH_CACHE_NOT_DISTRIBUTED', key, `is loaded by each replica, because ${cause}`, { reason });
  }
}
