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
