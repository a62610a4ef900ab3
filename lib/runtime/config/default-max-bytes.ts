import { getHeapStatistics } from 'node:v8';

/** The share of the process's memory that one cache, or the throttler, may take by default. */
const DEFAULT_MEMORY_SHARE = 1 / 8;

export function defaultMaxBytes(): number {
  // Without a container's limit, this is 0, undefined or huge, depending on the runtime.
  const containerLimit = process.constrainedMemory() || Infinity;
  return Math.floor(DEFAULT_MEMORY_SHARE * Math.min(getHeapStatistics().heap_size_limit, containerLimit));
}
