/**
 * Flags of Node.js for a process that simulates. Without them, each 64 MB of datagrams makes V8 mark the whole heap.
 * They are specific to the V8 of Node.js 24.
 *
 * @param megabytes how far the heap grows before its first full collection.
 */
export function heapFlags(megabytes: number): string[] {
  if (!process.version.startsWith('v24.')) return [];
  return ['--external-memory-accounted-in-global-limit', `--initial-old-space-size=${megabytes}`];
}
