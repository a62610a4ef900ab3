import { expect, it } from 'vitest';
import { GwyhMemberLostError, GwyhTimeoutError } from '../../../../../lib/runtime/index.js';
import { StatusService } from '../../../../../lib/runtime/requests/status/status-service.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

/** Pings of `failing` bytes fail with the error. The engine's own check of the size takes 90 ms once a ping has woken it. */
async function check({ failing, error, relayedUntil = 0, narrowFrom = Infinity, timeoutMs = 600 }) {
  const network = new VirtualNetwork();
  const handlers = {};
  const datagramSize = {
    isChecking: false,
    checkBase: () => (datagramSize.isDue = true),
    isKnownToFail: () => network.now() >= narrowFrom,
  };
  async function request(_name, { length }) {
    if (length === failing) throw new error('ping', 'b', '');
    datagramSize.isChecking = datagramSize.isDue;
    if (datagramSize.isDue) network.schedule(network.now() + 90, () => (datagramSize.isChecking = false));
  }
  const engine = { unicast: { isBypassed: () => network.now() < relayedUntil }, peer: () => ({ datagramSize }) };
  const internals = { serveReserved: (name, handler) => (handlers[name] = handler) };
  void new StatusService(
    { request, on() {}, channel: () => ({ onBroadcast() {} }) },
    internals,
    { network },
    () => engine,
  );
  let state;
  const payload = Buffer.from(JSON.stringify({ to: 'b', timeoutMs }));
  await network.until(handlers.path({ payload, write: json => (state = JSON.parse(json)), end() {} }));
  return [state, network.now()];
}

it.each([
  ['a small ping times out', 'unreachable', 0, { failing: 0, error: GwyhTimeoutError }],
  ['a large ping times out', 'narrow', 0, { failing: 1_024, error: GwyhTimeoutError }],
  ['its member is lost meanwhile', 'unreachable', 0, { failing: 1_024, error: GwyhMemberLostError }],
  ['only a relay carries the pings', 'unreachable', 600, { relayedUntil: Infinity }],
  ['the relay is soon needless', 'ok', 150, { relayedUntil: 60 }],
  ['the full size is known to fail', 'narrow', 0, { narrowFrom: 0 }],
  ['the full size fails now', 'narrow', 30, { narrowFrom: 30 }],
])('if %s, a path is %s after %i ms', async (_, state, ms, options) => {
  expect(await check(options)).toEqual([state, ms]);
});
