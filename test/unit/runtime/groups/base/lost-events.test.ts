import { beforeEach, expect, it } from 'vitest';
import { explainLoss, isReason } from '../../../../../lib/runtime/groups/base/lost-events.js';
import { times } from '../../node-lab.js';
import { GroupLab } from '../group-lab.js';

let lab, lost;
beforeEach(() => {
  lab = new GroupLab();
  ({ lost } = lab.delivery);
});

function lose(more) {
  lost.add({ group: 'g', pattern: 'a', reason: 'full', ...more });
  lab.pass(0);
}

it.each([
  [{}, 'Queue group "g": 1 event ("a") did not run'],
  [{ reason: 'closed', explanation: 'why' }, 'did not run: why'],
  [{ service: 's' }, 'Queue group "g" of service "s":'],
  [{ service: 's', group: undefined }, 'Service "s":'],
  ...[{ mayHaveRun: true }, { reason: 'closed' }, { reason: 'memberLost' }].map(each => [each, 'may not have run']),
])('a loss with %j is logged as %s', (loss, text) => {
  lose(loss);
  expect(lab.logs).toEqual([expect.stringContaining(text)]);
});

it('further losses are summed up after 10 s, in at most 32 lines', () => {
  times(3, () => lose());
  times(40, i => lose({ group: `g${i}` }));
  lab.pass(10_000);
  expect([lab.logs.length, lab.logs[1], lost.counters.groupEventsLost]).toEqual([
    33,
    expect.stringContaining('2 events (first "a")'),
    43,
  ]);
});

it('a loss is not logged if the member or the caller has the error', () => {
  lose({ reason: 'failed' });
  lose({ confirm: true });
  expect([lab.logs, lost.counters]).toEqual([[], { groupEventsLost: 0, groupEventsFailed: 1 }]);
});

const error = { name: 'Error', message: 'declined' };

it.each([
  [{ reason: 'failed', attempts: 1 }, /^a handler failed\. See the log/],
  [
    { reason: 'failed', attempts: 1, error },
    /^a handler failed, after 1 attempt\. The last error was "Error: declined"/,
  ],
  [{ reason: 'timeout', attempts: 2 }, /^"timeoutMs" ended after 2 attempts without success\. See the members' logs/],
  [{ reason: 'closed', attempts: 3, error }, /^this node shut down.* Delivery stopped after 3 attempts\. The last/],
])('the loss %j is explained with its attempts', (loss, text) => {
  expect(explainLoss(loss)).toMatch(text);
});

it('only the name of a known reason is one', () => {
  expect(['full', ['full'], 'toString'].map(isReason)).toEqual([true, false, false]);
});
