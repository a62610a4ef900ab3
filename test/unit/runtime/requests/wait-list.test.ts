import { expect, it } from 'vitest';
import { Scheduler } from '../../../../lib/runtime/messaging/scheduler.js';
import { WaitList } from '../../../../lib/runtime/requests/wait-list.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

/** A call finds the node still joining at 0 ms, and is added at 10 ms. Returns when it is able to proceed. */
function proceedsAt(joinedAt: number) {
  const network = new VirtualNetwork();
  const list = new WaitList(new Scheduler(network), now => now >= joinedAt);
  let at = Infinity;
  const waiter = {
    retry(now) {
      if (now < joinedAt) return Infinity;
      at = now;
      list.delete('all', waiter);
      return undefined;
    },
  };
  network.advance(10);
  list.add('all', waiter, Infinity, 0);
  network.advance(1_000);
  return at;
}

it('retries a call at the first poll after the phase has changed', () => {
  expect(proceedsAt(120)).toBe(135);
});

it('retries a call if the phase changed between its check and add()', () => {
  expect(proceedsAt(5)).toBe(35);
});

it('retries no call while the phase stays the same', () => {
  const network = new VirtualNetwork();
  let retries = 0;
  new WaitList(new Scheduler(network), () => 'joining').add('all', { retry: () => (retries++, Infinity) }, Infinity, 0);
  network.advance(1_000);
  expect(retries).toBe(0);
});
