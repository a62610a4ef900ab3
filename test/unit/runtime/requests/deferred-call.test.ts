import { getEventListeners } from 'node:events';
import { expect, it, vi } from 'vitest';
import { deferCall } from '../../../../lib/runtime/requests/deferred-call.js';

function defer(starting = undefined, start = () => {}) {
  const controller = new AbortController();
  const heard = [];
  const observer = {
    next: value => heard.push(value),
    error: error => heard.push(error),
    complete: by => heard.push(by),
  };
  const cancelCall = vi.fn<() => void>();
  const call = vi.fn<() => unknown>(() => (start(), cancelCall));
  const cancel = deferCall(starting, controller.signal, observer, call);
  const listeners = () => getEventListeners(controller.signal, 'abort').length;
  return { controller, heard, call, cancelCall, cancel, listeners, inner: call.mock.calls[0]?.[0] };
}

it.each([
  ['completes', ({ inner }) => inner.complete('member'), ['member']],
  ['fails', ({ inner }) => inner.error('failure'), ['failure']],
  ['is aborted', ({ controller }) => controller.abort('reason'), ['reason']],
  ['is cancelled', ({ cancel }) => cancel(), []],
])('a call that %s ends once, and leaves no listener on its signal', (_, end, ends) => {
  const lab = defer();
  lab.inner.next('reply');
  end(lab);
  lab.inner.complete('late');
  lab.inner.error('late');
  expect([lab.heard, lab.listeners(), lab.cancelCall.mock.calls.length]).toEqual([['reply', ...ends], 0, 1]);
});

it('a call is made once the node has started, unless it was cancelled before', async () => {
  const starting = Promise.resolve();
  const labs = [defer(starting), defer(starting)];
  labs[1].cancel();
  expect(labs[0].call).not.toHaveBeenCalled();
  await starting;
  expect(labs.map(({ call }) => call.mock.calls.length)).toEqual([1, 0]);
});

it("a call fails with the error of the node's start, or with what it throws", async () => {
  const error = new Error('no');
  const throwing = () => {
    throw error;
  };
  const labs = [defer(Promise.reject(error)), defer(undefined, throwing)];
  await Promise.resolve();
  expect(labs.map(({ heard }) => heard)).toEqual([[error], [error]]);
});
