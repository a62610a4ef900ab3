import { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import { expectMethods, expectOfNest } from './expect-of-nest.js';

/** Runs the pipes and the controller's method. */
export type CallHandler = () => Promise<unknown>;

export interface HandlerObserver {
  /** Called after the guards. `intercept` wraps a call in the interceptors, and its result must be returned. */
  enter(
    hasInterceptors: boolean,
    call: CallHandler,
    intercept: (call: CallHandler) => Promise<unknown>,
  ): Promise<unknown>;
}

const observers = new WeakMap<object, HandlerObserver>();
let isInstalled = false;

/** Lets the observer stand between the interceptors and the handler that get this `@Ctx()`. */
export function observeHandler(context: object, observer: HandlerObserver): void {
  observers.set(context, observer);
}

/**
 * Enables {@link observeHandler}. With interceptors, Nest gives a server one Observable, in which a pending promise
 * looks like an idle stream. Calls of other transports and of HTTP pass unchanged.
 */
export function installHandlerObservers(): void {
  const { prototype } = InterceptorsConsumer;
  expectMethods(prototype, 'InterceptorsConsumer', ['intercept']);
  if (!isInstalled) {
    isInstalled = true;
    const original = prototype.intercept as (...args: unknown[]) => Promise<unknown>;
    prototype.intercept = function (this: unknown, ...all: Parameters<typeof prototype.intercept>) {
      const [interceptors, args, , , call] = all;
      const observer = observers.get(args?.[1] as object);
      if (observer === undefined) return original.apply(this, all);
      return observer.enter(interceptors.length > 0, call, observed => {
        all[4] = observed;
        return original.apply(this, all);
      });
    };
  }
  let isCalled = false;
  const probe: CallHandler = async () => {
    isCalled = true;
  };
  new InterceptorsConsumer().intercept([], [], {}, () => undefined, probe).catch(() => undefined);
  expectOfNest(isCalled, 'InterceptorsConsumer.intercept()');
}
