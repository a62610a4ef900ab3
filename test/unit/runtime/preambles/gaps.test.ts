import { expect, it, vi } from 'vitest';
import { Gaps } from '../../../../lib/runtime/preambles/gaps.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

function expectJoin() {
  const clock = new VirtualNetwork();
  const listener = { opened: vi.fn<() => void>(), closed: vi.fn<() => void>(), expired: vi.fn<() => void>() };
  const gaps = new Gaps(clock, listener);
  gaps.expectJoin();
  return { clock, listener, gaps };
}

it('expires the gap before a join after 30 s without that join', () => {
  const { clock, listener, gaps } = expectJoin();
  clock.advance(29_999);
  gaps.expectJoin();
  expect(listener.expired).not.toHaveBeenCalled();
  clock.advance(1);
  expect(listener.expired).toHaveBeenCalledOnce();
  expect(listener.expired.mock.lastCall[0][0]).toBe(listener.opened.mock.lastCall[0]);
  clock.advance(60_000);
  expect(listener.expired).toHaveBeenCalledOnce();
});

it.each(['settleAll', 'stop'])('does not expire it after %s()', method => {
  const { clock, listener, gaps } = expectJoin();
  gaps[method]();
  clock.advance(60_000);
  expect(listener.expired).not.toHaveBeenCalled();
});
