import { expect, it } from 'vitest';
import { replyJson, requestJson } from '../../../../../lib/runtime/requests/status/json-requests.js';
import { VirtualNetwork } from '../../../../../lib/testing/virtual-network.js';

function ask(handler) {
  const clock = new VirtualNetwork();
  const state = { signal: undefined, sizes: [] };
  function requestStream(_name, _payload, observer, { signal }) {
    state.signal = signal;
    signal.addEventListener('abort', () => observer.error(signal.reason));
    handler({ write: chunk => (state.sizes.push(chunk.length), observer.next(chunk)), end: observer.complete });
  }
  return { clock, state, reply: requestJson({ clock, requestStream }, 'status', {}, { member: 'a', timeoutMs: 500 }) };
}

it('a value travels in chunks of 1,024 bytes, and its timer ends with it', async () => {
  const value = 'é'.repeat(1_100);
  const { clock, state, reply } = ask(request => replyJson(request, value));
  expect(await reply).toBe(value);
  clock.advance(1_000);
  expect([state.sizes, state.signal.aborted]).toEqual([[1_024, 1_024, 154], false]);
});

it('the timeout also covers the chunks after the first', async () => {
  const { clock, state, reply } = ask(request => request.write(Buffer.from('[')));
  expect([499, 1].map(ms => (clock.advance(ms), state.signal.aborted))).toEqual([false, true]);
  await expect(reply).rejects.toThrow('no reply within 500 ms.');
});
