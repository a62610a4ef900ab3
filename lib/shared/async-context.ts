// `enterWith()` in one callback shows in the rest of its batch. With `--no-async-context-frame`, the store is a property of
// the current async resource, and so shows in every later callback of the same socket or timer. A resource per callback
// prevents both, and one shared resource does as long as nothing is stored on it.
import { AsyncResource } from 'node:async_hooks';

type Callback = (a?: unknown, b?: unknown) => unknown;

const { runInAsyncScope } = AsyncResource.prototype;

/** Explicit values halve the cost of a resource. */
const OPTIONS = { triggerAsyncId: 0, requireManualDestroy: true };

class Resource extends AsyncResource {
  /** Tools that list open handles, such as Jest, skip a resource that does not keep the process alive. */
  hasRef(): boolean {
    return false;
  }
}

class SharedResource extends Resource {}

let isSharedClean = true;
let isSharedBusy = false;

let unused = createEmptyResource();
const shared = createSharedResource();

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

/** Returns a function that calls `callback` in the present AsyncLocalStorage context, wherever it is called from. */
export function keepContext<Value>(callback: (value: Value) => void): (value: Value) => void {
  const resource = new Resource('gwyh');
  return value => resource.runInAsyncScope(callback, undefined, value);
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
  unused = new Resource('gwyh', OPTIONS);
  return callback(a, b);
}

/** An empty resource that clears `isSharedClean` when a store is assigned to it. */
function createSharedResource(): AsyncResource {
  let isConstructed = false;
  // These are assigned during construction, and would then no longer reach the prototype.
  for (const key of storesOf(unused)) {
    Object.defineProperty(SharedResource.prototype, key, {
      get: () => undefined,
      set(this: object, value: unknown) {
        if (!isConstructed) return;
        isSharedClean = false;
        Object.defineProperty(this, key, { value, writable: true });
      },
    });
  }
  const resource = new SharedResource('gwyh', OPTIONS);
  isConstructed = true;
  Object.setPrototypeOf(SharedResource.prototype, new Proxy(Resource.prototype, { set: recordStore }));
  return resource;
}

function recordStore(target: object, key: PropertyKey, value: unknown, receiver: unknown): boolean {
  isSharedClean = false;
  return Reflect.set(target, key, value, receiver);
}

/** This module may be loaded within a request, whose context a new resource inherits. */
export function createEmptyResource(): AsyncResource {
  const resource = new Resource('gwyh', OPTIONS);
  for (const key of storesOf(resource)) Reflect.set(resource, key, undefined);
  return resource;
}

/** The symbol keys of a resource besides its two ids: one for all stores, or one each without context frames. */
function storesOf(resource: AsyncResource): symbol[] {
  // Deno lacks `triggerAsyncId()`.
  const ids: unknown[] = [resource.asyncId(), resource.triggerAsyncId?.()];
  return Object.getOwnPropertySymbols(resource).filter(key => !ids.includes(Reflect.get(resource, key)));
}
