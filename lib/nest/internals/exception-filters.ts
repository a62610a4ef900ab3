import { RpcExceptionsHandler } from '@nestjs/microservices/exceptions/rpc-exceptions-handler.js';
import { from, isObservable, type Observable, of } from 'rxjs';
import { mergeMap, tap } from 'rxjs/operators';
import { expectMethods } from './expect-of-nest.js';

export interface FilteredError {
  /** What the guard, pipe, interceptor or handler threw. */
  readonly thrown: unknown;
  /** What the filter made of it. */
  readonly filtered: unknown;
  /** Whether the filter returned that as a failing Observable. Otherwise the filter threw it. */
  readonly isReply: boolean;
}

/** By `@Ctx()`, which the handlers of one event share. */
const errorsByContext = new WeakMap<object, FilteredError[]>();
let isInstalled = false;

/** Given the error with which a handler failed, tells what the exception filters did. Undefined if none ran. */
export function takeFilteredError(context: object, filtered: unknown): FilteredError | undefined {
  const errors = errorsByContext.get(context) ?? [];
  const index = errors.findIndex(error => Object.is(error.filtered, filtered));
  return index === -1 ? undefined : errors.splice(index, 1)[0];
}

/**
 * Enables {@link takeFilteredError}, and makes an async filter mean what the same synchronous one means. Releases of Nest
 * differ in what they make of a filter's promise and of a filter that throws, so they get neither. The first caller stays.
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
    const remember = (filtered: unknown, isReply: boolean): void => {
      errorsByContext.set(context, [...(errorsByContext.get(context) ?? []), { thrown, filtered, isReply }]);
    };
    const runDefaultFilter = (): unknown => handle.apply(new RpcExceptionsHandler(), args);
    return runFilter(() => handle.apply(this, args), runDefaultFilter, remember);
  };
}

function runFilter(
  filter: () => unknown,
  runDefaultFilter: () => unknown,
  onError: (error: unknown, isReply: boolean) => void,
): Observable<unknown> {
  const onReply = (error: unknown): void => onError(error, true);
  const watch = <T>(result: T): T => (isObservable(result) ? (result.pipe(tap({ error: onReply })) as T) : result);
  const rethrow = (error: unknown): never => {
    onError(error, false);
    throw error;
  };
  let result: unknown;
  try {
    result = filter();
  } catch (error) {
    result = Promise.reject(error);
  }
  if (isObservable(result)) return watch(result);
  return toAwaitableStream(Promise.resolve(result).then(value => watch(value ?? runDefaultFilter()), rethrow));
}

/**
 * If the handler's stream failed, Nest subscribes to the filter's result. Otherwise Nest returns that result from an async
 * function, and `then` lets the server wait for the filter and tell its failure from an error reply.
 */
function toAwaitableStream(result: Promise<unknown>): Observable<unknown> & PromiseLike<unknown> {
  const stream = from(result).pipe(mergeMap(value => (isObservable(value) ? value : of(value))));
  // oxlint-disable-next-line unicorn/no-thenable
  return Object.assign(stream, { then: result.then.bind(result) });
}
