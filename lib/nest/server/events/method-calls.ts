import type { CallHandler } from '../../internals/enclosed-call.js';
import { type HandlerObserver, installHandlerObservers, observeHandler } from '../../internals/handler-calls.js';

const byContext = new WeakMap<object, MethodCalls>();
let isInstalled = false;

/** The calls of controller methods for one event. A method can outlast its handler if an interceptor times out. */
export class MethodCalls implements HandlerObserver {
  private readonly calls: Promise<unknown>[] = [];
  private runningHandlers = 0;

  /** Call before a handler runs. The handlers of one event share their context, and so the result. */
  static beginHandler(context: object): MethodCalls {
    if (!isInstalled) installHandlerObservers();
    isInstalled = true;
    const calls = byContext.getOrInsertComputed(context, () => new MethodCalls());
    observeHandler(context, calls);
    calls.runningHandlers++;
    return calls;
  }

  enter(hasInterceptors: boolean, call: CallHandler, intercept: (call: CallHandler) => Promise<unknown>) {
    if (!hasInterceptors) return intercept(call);
    return intercept(() => {
      const result = call();
      this.calls.push(result);
      return result;
    });
  }

  /** For the event's last handler, returns a promise that resolves when all methods have ended. */
  endHandler(): Promise<unknown> | undefined {
    this.runningHandlers--;
    return this.runningHandlers === 0 && this.calls.length > 0 ? Promise.allSettled(this.calls) : undefined;
  }
}
