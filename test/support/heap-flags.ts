/**
 * Flags of Node.js for a process that simulates. Without them, datagram buffers cause frequent full collections.
 * They are specific to the V8 of Node.js 24.
 *
 * @param megabytes how far the heap grows before its first full collection.
 */
export function heapFlags(megabytes: number): string[] {
  if (!process.version.startsWith('v24.')) return [];
  return ['--external-memory-accounted-in-global-limit', `--initial-old-space-size=${megabytes}`];
}
