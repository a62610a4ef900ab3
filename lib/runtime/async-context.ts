// Up to Node.js 22, an AsyncLocalStorage keeps its store as a property of the current async resource, so `enterWith()` in
// one callback shows in every later callback of the same socket or timer. From Node.js 24 on, it shows in the rest of
// the batch. A resource per callback prevents both, and one shared resource does as long as nothing is stored on it.
import { AsyncResource } from 'node:async_hooks';

type Callback = (a?: unknown, b?: unknown) => unknown;

const { runInAsyncScope } = AsyncResource.prototype;

/** Explicit values halve the cost of a resource. */
const OPTIONS = { triggerAsyncId: 0, requireManualDestroy: true };

let isSharedClean = true;
let isSharedBusy = false;

/** A store is a new property, so its assignment reaches the prototype. */
const shared: AsyncResource = Object.setPrototypeOf(
  new AsyncResource('gwyh', OPTIONS),
  new Proxy(AsyncResource.prototype, {
    set(...args) {
      isSharedClean = false;
      return Reflect.set(...args);
    },
  }),
);

let unused = new AsyncResource('gwyh', OPTIONS);

/** Calls application code in an empty AsyncLocalStorage context. What the callback stores reaches only its own async work. */
export function runInCleanContext<Result>(callback: () => Result): Result;
export function runInCleanContext<A, Result>(callback: (a: A) => Result, a: A): Result;
export function runInCleanContext<A, B, Result>(callback: (a: A, b: B) => Result, a: A, b: B): Result;
export function runInCleanContext(callback: Callback, a?: unknown, b?: unknown): unknown {
  if (!isSharedClean || isSharedBusy) return runInUnused(callback, a, b);
  isSharedBusy = true;
  try {
    return runInAsyncScope.call(shared, callback, undefined, a, b);
  } finally {
    isSharedBusy = false;
  }
}

function runInUnused(callback: Callback, a: unknown, b: unknown): unknown {
  const resource = unused;
  try {
    return resource.runInAsyncScope(replaceUnusedAndCall, undefined, callback, a, b);
  } finally {
    resource.emitDestroy();
  }
}

/** A new resource inherits the current context, which is empty only until the callback runs. */
function replaceUnusedAndCall(callback: Callback, a: unknown, b: unknown): unknown {
  unused = new AsyncResource('gwyh', OPTIONS);
  return callback(a, b);
}
