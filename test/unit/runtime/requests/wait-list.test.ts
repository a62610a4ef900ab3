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

/** A waiter records its retries, and leaves the list once `until` has come. */
function createList() {
  const network = new VirtualNetwork();
  const polls = [];
  const list = new WaitList(new Scheduler(network), now => void polls.push(now));
  const retries = [];
  function add(queueId, name, until, { retryAt = until, onLeave = () => {} } = {}) {
    const waiter = {
      retry(now) {
        retries.push(`${name} at ${now}`);
        if (now < until) return until;
        list.delete(queueId, waiter);
        return void onLeave();
      },
    };
    list.add(queueId, waiter, retryAt, network.now());
    return waiter;
  }
  return { network, list, polls, retries, add };
}

it('retries only the oldest call of a queue, and then at the time that it names', () => {
  const { network, list, retries, add } = createList();
  add('x', 'a', 10);
  add('x', 'b', 40, { retryAt: Infinity });
  add('x', 'c', 40, { retryAt: Infinity });
  expect([list.count('x'), list.count('y')]).toEqual([3, 0]);
  network.advance(1_000);
  expect([retries, list.count('x')]).toEqual([['a at 10', 'b at 10', 'b at 40', 'c at 40'], 0]);
});

it('a wake-up retries every queue, and the polling ends with the last call', () => {
  const { network, list, polls, retries, add } = createList();
  const waiters = ['x', 'y'].map(queueId => [queueId, add(queueId, queueId, Infinity)]);
  list.wake();
  network.advance(60);
  for (const each of waiters) list.delete(...each);
  network.advance(1_000);
  expect(retries).toEqual(['x at 0', 'y at 0']);
  expect(polls).toEqual([0, 25, 50]);
});
