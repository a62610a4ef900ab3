/** Emitted after a product has changed. */
export const CACHE_INVALIDATE = 'cache.invalidate';

export const labelKey = (id: string): string => `label:${id}`;

export interface CacheInvalidation {
  /** A key of `PriceLabels`, such as `label:lamp`. */
  readonly key: string;
  readonly revision: number;
}

/**
 * Header with the emit time, in nanoseconds of `process.hrtime`. Processes on one Linux machine share that clock, so it
 * measures latency between them, but not between machines.
 */
export const EMITTED_AT = 'emitted-at-ns';
