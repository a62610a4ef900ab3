import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';

const LARGE_BYTES = 15e9;

/** What the heap and the buffers hold after a collection, bytes. */
export function heldBytes(): number {
  // Dead buffers are freed in the background. The second collection waits for that.
  collectGarbage();
  collectGarbage();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** V8 keeps freed pages while the event loop does not turn. This returns them, which takes a minute on such a heap. */
export function releasePagesIfLarge(): void {
  if (process.memoryUsage.rss() > LARGE_BYTES) globalThis.gc?.({ type: 'major', flavor: 'last-resort' });
}

let collectGarbage = () => {
  collectGarbage = globalThis.gc === undefined ? exposedCollector() : () => void globalThis.gc!();
  collectGarbage();
};

/** For processes that were started without `--expose-gc`. */
function exposedCollector(): () => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc') as () => void;
}
