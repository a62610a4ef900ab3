import { ClientProxy, Server } from '@nestjs/microservices';
import { lastValueFrom } from 'rxjs';
import { expect, it, vi } from 'vitest';
import { GwyhClientProxy, GwyhServer } from '../../../lib/index.js';
import { VirtualNetwork } from '../../../lib/testing/index.js';

const createOptions = () => ({
  network: new VirtualNetwork(),
  logger: { log() {}, warn: vi.fn<(line: string) => void>(), error() {} },
});

function overriding(Base, method) {
  return class extends Base {
    calls = 0;

    [method](...args) {
      this.calls++;
      return super[method](...args);
    }
  };
}

it.each([
  ['dispatchEvent', 0, [[expect.stringMatching(/dispatchEvent\(\).*Override emit\(\)/)]]],
  ['emit', 1, []],
])('a client warns of an override that it skips: %s', (method, calls, warnings) => {
  const options = createOptions();
  const client = new (overriding(GwyhClientProxy, method))(options);
  client.emit('order.paid', 1);
  expect([client.calls, options.logger.warn.mock.calls]).toEqual([calls, warnings]);
});

it.each([
  { method: 'handleEvent', isSkipped: true },
  { method: 'handleEvent', hasHooks: true, isSkipped: false },
  { method: 'handleEvent', hasHooks: true, queue: 'mail', isSkipped: true },
  { method: 'addHandler', isSkipped: false },
])('a server warns of an override that it skips: %j', async ({ method, hasHooks, queue, isSkipped }) => {
  const options = createOptions();
  const server = new (overriding(GwyhServer, method))(options);
  const handler = vi.fn<() => Promise<void>>(async () => {});
  if (hasHooks) server.setOnProcessingEndHook(() => {});
  server.addHandler('order.paid', handler, true, { queue });
  await options.network.until(new Promise(resolve => server.listen(resolve)));
  new GwyhClientProxy(options).emit('order.paid', 1);
  await options.network.run(3_000);
  expect([handler.mock.calls.length, server.calls]).toEqual([1, isSkipped ? 0 : 1]);
  const warning = [expect.stringMatching(/handleEvent\(\).*Override addHandler\(\)/)];
  expect(options.logger.warn.mock.calls).toEqual(isSkipped ? [warning] : []);
});

/** Overrides every method of Nest's class, and records which of them run. */
function overridingAll(Base, NestClass, abstractMethods) {
  const inherited = Object.entries(Object.getOwnPropertyDescriptors(NestClass.prototype))
    .filter(([name, { value }]) => typeof value === 'function' && name !== 'constructor')
    .map(([name]) => name);
  const methods = [...inherited, ...abstractMethods];
  const called = new Set();
  class Subclass extends Base {}
  for (const method of methods) {
    Subclass.prototype[method] = function (...args) {
      called.add(method);
      return Base.prototype[method].apply(this, args);
    };
  }
  return { Subclass, listUncalled: () => methods.filter(method => !called.has(method)) };
}

// The other methods are for the application to call.
const isInternal = method => !/^(set[A-Z].*|on|getHandlers)$/.test(method);
const namedBy = ({ logger }) => /overrides (.*?)\(\), which/.exec(logger.warn.mock.calls[0][0])[1].split('(), ');

it("the warnings name exactly those of Nest's methods that no event or request runs", async () => {
  const clientOptions = { ...createOptions(), requests: true };
  const { network } = clientOptions;
  const serverOptions = { ...createOptions(), requests: true, network };
  const ofClient = overridingAll(GwyhClientProxy, ClientProxy, ['dispatchEvent', 'publish', 'connect']);
  const ofServer = overridingAll(GwyhServer, Server, ['listen']);
  const [client, server] = [new ofClient.Subclass(clientOptions), new ofServer.Subclass(serverOptions)];
  server.addHandler('paid', async () => {}, true);
  server.addHandler('price', async id => id ?? Promise.reject(new Error('No id.')));
  await network.until(new Promise(resolve => server.listen(resolve)));
  client.emit('paid', 1);
  await network.run(3_000);
  await network.until(Promise.allSettled([1, undefined].map(id => lastValueFrom(client.send('price', id)))));

  expect(namedBy(clientOptions)).toEqual(ofClient.listUncalled().filter(isInternal));
  expect(namedBy(serverOptions)).toEqual(ofServer.listUncalled().filter(isInternal));
  expect(namedBy(clientOptions)).toContain('initializeSerializer');
});

it('a method that the subclass adds, or calls itself, draws no warning', () => {
  class Client extends GwyhClientProxy {
    announce(pattern) {
      return this.dispatchEvent({ pattern });
    }

    override dispatchEvent(packet) {
      return super.dispatchEvent({ ...packet, data: 'tenant' });
    }
  }
  const options = createOptions();
  expect(new Client(options)).toBeInstanceOf(GwyhClientProxy);
  expect(options.logger.warn).not.toHaveBeenCalled();
});

it("an override in a subclass's base class draws the warning too", () => {
  class Base extends GwyhClientProxy {
    override assignPacketId(packet) {
      return super.assignPacketId(packet);
    }
  }
  const options = createOptions();
  expect(new (class extends Base {})(options)).toBeInstanceOf(Base);
  expect(options.logger.warn.mock.calls).toEqual([[expect.stringContaining('overrides assignPacketId(), which')]]);
});
