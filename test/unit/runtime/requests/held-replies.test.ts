import { expect, it } from 'vitest';
import { HeldReplies } from '../../../../lib/runtime/requests/held-replies.js';
import { VirtualNetwork } from '../../../../lib/testing/virtual-network.js';

/** It is 5,000 ms, and by default the sender's earlier events wait. */
function setUp({ mustFollow = true, awaitsHandlers = false, waitingSince = undefined, ...query } = {}) {
  const network = new VirtualNetwork();
  network.advance(5_000);
  const [places, told] = [[], []];
  const events = { mustFollow };
  const replies = new HeldReplies({
    scheduler: network,
    handlerScheduler: {
      mustFollow: () => events.mustFollow,
      waitingSince: () => waitingSince,
      slice: { awaitEventHandlers: () => awaitsHandlers },
    },
    backlogs: { hold: (sender, bytes, place) => places.push({ sender, bytes, ...place }) },
  });
  const call = { query: { runsApplicationCode: true, startedAt: 4_000, timeoutMs: 30_000, ...query } };
  const tell = (value, sender) => replies.tell(call, sender, 100, () => told.push([value, network.now()]));
  return { network, places, told, events, tell, cancel: () => replies.discard(call) };
}

it.each([
  ['for 2 s at most behind waiting events', {}, 7_000],
  ['as long behind event handlers that have yet to be called', { mustFollow: false, awaitsHandlers: true }, 7_000],
  ['only until its timeout', { timeoutMs: 1_500 }, 5_500],
  ['for 2 s in a stream that has outlasted its timeout', { timeoutMs: 1_000 }, 7_000],
  ['behind events that have waited for less than 2 s', { waitingSince: 3_001 }, 7_000],
  ['not behind events that have waited for 2 s', { waitingSince: 3_000 }, 5_000],
  ['not if nothing precedes it', { mustFollow: false }, 5_000],
  ["not if it answers one of the library's own requests", { runsApplicationCode: false }, 5_000],
])('a reply waits %s', (_, options, at) => {
  const { network, told, tell } = setUp(options);
  for (const value of [1, 2]) tell(value, 'a');
  network.advance(10_000);
  expect(told).toEqual([1, 2].map(value => [value, at]));
});

it("each held reply takes a place in its sender's backlog, and a local error follows them", () => {
  const { network, places, told, events, tell } = setUp();
  tell('first error', undefined);
  tell('reply', 'a');
  tell('error', undefined);
  expect(places).toMatchObject([1, 2].map(() => ({ sender: 'a', bytes: 1_124, isReply: true })));
  expect(places.map(({ start }) => (start(), told.length))).toEqual([2, 3]);
  events.mustFollow = false;
  tell('next', 'a');
  network.advance(10_000);
  expect(told).toEqual(['first error', 'reply', 'error', 'next'].map(value => [value, 5_000]));
});

it('a caller that has cancelled hears nothing of its held replies', () => {
  const { network, places, told, tell, cancel } = setUp();
  tell(1, 'a');
  cancel();
  places[0].start();
  network.advance(10_000);
  expect(told).toEqual([]);
});
