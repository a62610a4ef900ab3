/**
 * Flags of Node.js for a process that simulates. Without them, datagram buffers cause frequent full collections.
 *
 * @param megabytes how far the heap grows before its first full collection.
 */
export function heapFlags(megabytes: number): string[] {
  return ['--external-memory-accounted-in-global-limit', `--initial-old-space-size=${megabytes}`];
}
