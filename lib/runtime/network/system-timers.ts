import { runInThisContext } from 'node:vm';

// Sockets and peers run in real time, so a test's fake timers must not stop the node. Jest installs its fakes in a
// sandbox, possibly before this module loads: the main context has the originals. Other runners replace them later.
const main = runInThisContext('globalThis') as typeof globalThis;

// One by one, because the bundler of declarations rejects destructuring.
export const setTimeout: typeof globalThis.setTimeout = main.setTimeout;
export const clearTimeout: typeof globalThis.clearTimeout = main.clearTimeout;
export const setImmediate: typeof globalThis.setImmediate = main.setImmediate;
export const queueMicrotask: typeof globalThis.queueMicrotask = main.queueMicrotask;
export const nextTick: typeof process.nextTick = main.process.nextTick;
export const wallClock: () => number = main.Date.now;
