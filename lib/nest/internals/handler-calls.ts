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
    const original = withEnclosures(prototype.intercept);
    prototype.intercept = function (this: unknown, ...all: Parameters<Intercept>) {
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

function withEnclosures(intercept: Intercept): Intercept {
  function enclose(consumer: unknown, all: Parameters<Intercept>, depth: number): ReturnType<Intercept> {
    const enclosure = enclosures[depth]?.();
    if (enclosure === undefined) return intercept.apply(consumer, all);
    const [interceptors, , , , method] = all;
    const call = new EnclosedCall(enclosure);
    if (interceptors?.length > 0) all[4] = call.watch(method);
    return call.run(() => enclose(consumer, all, depth + 1));
  }
  return function (this: unknown, ...all: Parameters<Intercept>) {
    return enclose(this, all, 0);
  };
}
