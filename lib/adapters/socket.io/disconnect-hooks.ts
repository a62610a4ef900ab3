import type { INestApplicationContext } from '@nestjs/common';
import { ModulesContainer } from '@nestjs/core';

type Hook = (this: unknown, client?: { readonly server?: object }, ...rest: unknown[]) => unknown;

/** What `@WebSocketGateway()` marks a class with. */
const GATEWAY_METADATA = 'websockets:is_gateway';

const wrappers = new WeakSet<Hook>();
const runningByServer = new WeakMap<object, Set<Promise<unknown>>>();

/** Nest does not wait for an async `handleDisconnect()`, nor expose its promise. This wraps the hooks to get it. */
export function trackDisconnectHooks(app: INestApplicationContext): void {
  // With the `node` option, `app` may be an HTTP server or a mock.
  const modules: unknown = app?.get?.(ModulesContainer);
  if (!(modules instanceof ModulesContainer)) return;
  for (const { metatype, instance } of [...modules.values()].flatMap(({ providers }) => [...providers.values()])) {
    if (!metatype || !Reflect.hasMetadata(GATEWAY_METADATA, metatype)) continue;
    // A request-scoped gateway has an instance per client.
    const owner = Object.hasOwn(instance ?? {}, 'handleDisconnect') ? instance : metatype.prototype;
    const hook: Hook | undefined = owner.handleDisconnect;
    if (hook === undefined || wrappers.has(hook)) continue;
    const wrapper: Hook = function (...args) {
      return track(args[0]?.server, hook.apply(this, args));
    };
    // With this prototype, the hook's metadata, such as its filters, is found on the wrapper.
    wrappers.add(Object.setPrototypeOf(wrapper, hook));
    Object.defineProperty(owner, 'handleDisconnect', { value: wrapper, writable: true, configurable: true });
  }
}

/** The hooks that are running for the server's clients. The promises never reject. */
export function runningDisconnectHooks(server: object): Set<Promise<unknown>> {
  return runningByServer.getOrInsertComputed(server, () => new Set());
}

function track(server: object | undefined, result: unknown): unknown {
  if (server === undefined || !(result instanceof Promise)) return result;
  const running = runningDisconnectHooks(server);
  const settled: Promise<unknown> = Promise.allSettled([result]).then(() => running.delete(settled));
  running.add(settled);
  // A new promise, so that a rejection stays unhandled if Nest does not handle it.
  return result.then();
}
