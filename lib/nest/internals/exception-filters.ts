import { RpcExceptionsHandler } from '@nestjs/microservices/exceptions/rpc-exceptions-handler.js';
import { from, isObservable, type Observable, of } from 'rxjs';
import { mergeMap, tap } from 'rxjs/operators';
import { isPromise } from '../../runtime/base/is-promise.js';
import { expectMethods } from './expect-of-nest.js';

interface FilteredError {
  /** What the guard, pipe, interceptor or handler threw. */
  readonly thrown: unknown;
  /** What the filter made of it. */
  readonly filtered: unknown;
}

/** By `@Ctx()`, which the handlers of one event share. */
const errorsByContext = new WeakMap<object, FilteredError[]>();
let isInstalled = false;

/** Given the error with which a handler failed, returns it as it was before the exception filters. */
export function takeThrownError(context: object, filtered: unknown): unknown {
  const errors = errorsByContext.get(context) ?? [];
  const index = errors.findIndex(error => Object.is(error.filtered, filtered));
  return index === -1 ? filtered : errors.splice(index, 1)[0]!.thrown;
}

/**
 * Enables {@link takeThrownError}, and makes an async filter mean what the same synchronous one means. Nest takes any
 * promise that resolves for a result, even if it holds nothing or a failing Observable. The first caller stays.
 *
 * @param isOwn Tells the `@Ctx()` of this transport. Calls of other transports pass unchanged.
 */
export function observeExceptionFilters(isOwn: (context: unknown) => context is object): void {
  const { prototype } = RpcExceptionsHandler;
  expectMethods(prototype, 'RpcExceptionsHandler', ['handle']);
  if (isInstalled) return;
  isInstalled = true;
  const { handle } = prototype;
  prototype.handle = function (this: RpcExceptionsHandler, ...args: Parameters<typeof handle>) {
    const [thrown, host] = args;
    const context: unknown = host.getArgByIndex(1);
    if (!isOwn(context)) return handle.apply(this, args);
    const remember = (filtered: unknown): void => {
      errorsByContext.set(context, [...(errorsByContext.get(context) ?? []), { thrown, filtered }]);
    };
    const runDefaultFilter = (): unknown => handle.apply(new RpcExceptionsHandler(), args);
    return runFilter(() => handle.apply(this, args), runDefaultFilter, remember) as Observable<unknown>;
  };
}

function runFilter(filter: () => unknown, runDefaultFilter: () => unknown, onError: (error: unknown) => void): unknown {
  const watch = (result: unknown): unknown => (isObservable(result) ? result.pipe(tap({ error: onError })) : result);
  const rethrow = (error: unknown): never => {
    onError(error);
    throw error;
  };
  try {
    const result = filter();
    if (!isPromise(result)) return watch(result);
    return withFlatStream(Promise.resolve(result).then(value => watch(value ?? runDefaultFilter()), rethrow));
  } catch (error) {
    return rethrow(error);
  }
}

/** Nest awaits a filter's promise, except within a stream. There RxJS would emit the Observable in it as a value. */
function withFlatStream(result: Promise<unknown>): Promise<unknown> {
  const stream = from(result).pipe(mergeMap(value => (isObservable(value) ? value : of(value))));
  // RxJS looks for the symbol only if a polyfill had defined it when RxJS was loaded.
  const keys = ['@@observable', Symbol.observable ?? '@@observable'];
  return Object.assign(result, Object.fromEntries(keys.map(key => [key, () => stream])));
}
