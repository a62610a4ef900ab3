import { InterceptorsConsumer } from '@nestjs/core/interceptors/interceptors-consumer.js';
import type { BeginEnclosure } from '../../shared/index.js';
import { expectMethods, expectOfNest } from './expect-of-nest.js';
import { type CallHandler, EnclosedCall } from './enclosed-call.js';

export interface HandlerObserver {
  /** Called after the guards. `intercept` wraps a call in the interceptors, and its result must be returned. */
  enter(
    hasInterceptors: boolean,
    call: CallHandler,
    intercept: (call: CallHandler) => Promise<unknown>,
  ): Promise<unknown>;
}

type Intercept = InterceptorsConsumer['intercept'];

const observers = new WeakMap<object, HandlerObserver>();
const enclosures: BeginEnclosure[] = [];
let isInstalled = false;

/**
 * Encloses the handlers of every kind, outside their interceptors. A global interceptor would miss gateways and most
 * microservices, and would turn each reply into an Observable.
 */
export function encloseHandlers(begin: BeginEnclosure): void {
  installHandlerObservers();
  if (!enclosures.includes(begin)) enclosures.push(begin);
}

/** Lets the observer stand between the interceptors and the handler that get this `@Ctx()`. */
export function observeHandler(context: object, observer: HandlerObserver): void {
  observers.set(context, observer);
}

/**
 * Enables {@link observeHandler}. With interceptors, Nest gives a server one Observable, in which a pending promise
 * looks like an idle stream.
 */
export function installHandlerObservers(): void {
  const { prototype } = InterceptorsConsumer;
  expectMethods(prototype, 'InterceptorsConsumer', ['intercept']);
  if (!isInstalled) {
    isInstalled = true;
    const original = prototype.intercept;
    prototype.intercept = function (this: unknown, ...all: Parameters<Intercept>) {
      const observer = observers.get(all[1]?.[1] as object);
      if (observer === undefined) return enclose(original, this, all);
      const [interceptors, , , , call] = all;
      return observer.enter(interceptors.length > 0, call, observed => {
        all[4] = observed;
        return enclose(original, this, all);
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

function enclose(intercept: Intercept, consumer: unknown, all: Parameters<Intercept>, depth = 0): Promise<unknown> {
  if (depth === enclosures.length) return intercept.apply(consumer, all);
  const call = new EnclosedCall(enclosures[depth]!());
  const { 0: interceptors, 4: method } = all;
  if (interceptors?.length > 0) all[4] = call.watch(method);
  return call.run(() => enclose(intercept, consumer, all, depth + 1));
}
